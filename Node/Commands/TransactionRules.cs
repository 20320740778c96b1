namespace DistDb.Node.Commands;

/// <summary>
/// The rules of an interactive transaction, which its client chooses when it begins. Its commit carries them to the leader, so that
/// both nodes execute its statements in the same way.
/// </summary>
internal readonly record struct TransactionRules
{
    public bool WithoutForeignKeys { get; init; }

    /// <summary>Whether its client does not learn the ids of inserted rows unless it selects them. Then they may change.</summary>
    public bool HidesIds { get; init; }

    /// <summary>Whether the same applies at least to rowids that are no INTEGER PRIMARY KEY.</summary>
    public bool HidesRowids { get; init; }
}
