namespace DistDb.Node.Commands;

/// <summary>The journal of an interactive transaction, as its commit carries it to the leader (docs/adr/0061).</summary>
/// <param name="Context">The time and seed with which its statements ran.</param>
/// <param name="Rules">The rules with which they ran.</param>
/// <param name="Steps">The statements.</param>
/// <param name="Effect">Their combined row count, and their last id.</param>
/// <param name="Position">The entry up to which its node had applied the database when they last ran.</param>
/// <param name="Protocol">The <see cref="ProtocolVersion"/> at that time.</param>
internal sealed record CommitRequest(
    TransactionContext Context,
    TransactionRules Rules,
    IReadOnlyList<JournalStep> Steps,
    WriteEffect Effect,
    long Position,
    int Protocol
)
{
    /// <summary>The approximate size of the statements.</summary>
    public long Bytes { get; } = Steps.Sum(step => WriteSize.Of([step.Statement]));

    /// <summary>The master if the client has sent one of the statements to it; otherwise null.</summary>
    public int? Master { get; init; }

    /// <summary>The write lock with which it ran, or null. With one, it can be committed only at exactly its place.</summary>
    public Guid? Lock { get; init; }

    /// <summary>Whether its node keeps the lock, because a member of its group is still open.</summary>
    public bool KeepsLock { get; init; }

    /// <summary>For a member of a group, the transaction that it must directly follow in the same entry; otherwise null.</summary>
    public Guid? Predecessor { get; init; }
}
