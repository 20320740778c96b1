namespace DistDb.Tests.Checkers.Serializability;

/// <summary>A step of a transaction on lists that only grow. All lists are empty at first.</summary>
/// <param name="Key">The list.</param>
internal abstract record ListStep(long Key)
{
    /// <summary>Appends an element. No other step of the history may append the same element to this list.</summary>
    public sealed record Append(long Key, long Element) : ListStep(Key)
    {
        public override string ToString() => $"append {Element} to {Key}";
    }

    /// <summary>Reads a whole list.</summary>
    public sealed record Read(long Key, IReadOnlyList<long> Elements) : ListStep(Key)
    {
        public override string ToString() => $"read {Key}: [{string.Join(' ', Elements)}]";
    }
}
