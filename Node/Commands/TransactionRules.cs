namespace DistDb.Node.Commands;

/// <summary>
/// The rules of an interactive transaction, which its client chooses when it begins. The client's node sends them to the leader, so that
/// both execute its statements in the same way.
/// </summary>
internal readonly record struct TransactionRules
{
    /// <summary>Whether foreign keys are not enforced.</summary>
    public bool WithoutForeignKeys { get; init; }

    /// <summary>Whether only the time between its statements counts towards its time limit.</summary>
    public bool MayTakeLong { get; init; }

    /// <summary>Whether it begins without the write lock, so that its client expects conflicts.</summary>
    public bool IsConcurrent { get; init; }

    /// <summary>
    /// Whether its first write takes the write lock although it <see cref="IsConcurrent"/>, so that only its reads conflict.
    /// </summary>
    public bool LocksAtFirstWrite { get; init; }

    /// <summary>Whether its client does not learn the ids of inserted rows unless it selects them. Then they may change.</summary>
    public bool HidesIds { get; init; }

    /// <summary>Whether the same applies at least to rowids that are no INTEGER PRIMARY KEY.</summary>
    public bool HidesRowids { get; init; }
}
