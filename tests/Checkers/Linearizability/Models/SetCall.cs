namespace DistDb.Tests.Checkers.Linearizability.Models;

/// <summary>A call to a set, with its result.</summary>
internal abstract record SetCall
{
    /// <param name="Item">The item; each one is inserted only once in the history.</param>
    public sealed record Insert(long Item) : SetCall;

    /// <param name="Items">The items in any order. A duplicate means that the item was inserted twice.</param>
    public sealed record Read(IReadOnlyList<long> Items) : SetCall
    {
        public override string ToString() => $"Read {{{string.Join(' ', Items)}}}";
    }
}
