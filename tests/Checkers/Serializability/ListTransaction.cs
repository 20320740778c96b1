namespace DistDb.Tests.Checkers.Serializability;

/// <summary>A transaction as its client saw it.</summary>
/// <param name="Steps">In order: the appends that were sent, and the reads whose results were received.</param>
internal sealed record ListTransaction(params IReadOnlyList<ListStep> Steps)
{
    /// <summary>Whether it must follow real-time order. False for a transaction that may read an old snapshot.</summary>
    public bool IsStrict { get; init; } = true;

    /// <summary>The elements that it appends to a list, in order.</summary>
    public IEnumerable<long> AppendsTo(long key) => Steps.OfType<ListStep.Append>().Where(a => a.Key == key).Select(a => a.Element);

    public override string ToString() => string.Join(", ", Steps);
}
