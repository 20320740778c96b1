namespace DistDb.Tests.Checkers.Linearizability.Models;

/// <summary>A call to a list, with its result.</summary>
internal abstract record ListCall
{
    /// <param name="Element">The element; each one is appended only once in the history.</param>
    public sealed record Append(long Element) : ListCall;

    public sealed record Read(IReadOnlyList<long> Elements) : ListCall
    {
        public override string ToString() => $"Read [{string.Join(' ', Elements)}]";
    }
}
