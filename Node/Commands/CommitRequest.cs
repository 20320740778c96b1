namespace DistDb.Node.Commands;

/// <summary>The journal of an interactive transaction, as its commit carries it to the leader (docs/design/transactions.md).</summary>
/// <param name="Context">The time and seed with which its statements ran.</param>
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
    /// <summary>The error for a commit with <see cref="HasSeenUncommitted"/>.</summary>
    public static Failure GroupRefusal { get; } =
        new(
            FailureCode.TransactionLost,
            "The transaction's node uses group commit, which the leader does not support. The transaction was rolled back; run it again, "
                + "and upgrade that node or restart it with --group-commit 0ms."
        );

    /// <summary>The approximate size of the statements.</summary>
    public long Bytes { get; } = Steps.Sum(step => WriteSize.Of([step.Statement]));

    /// <summary>The master if the client has sent one of the statements to it; otherwise null.</summary>
    public int? Master { get; init; }

    /// <summary>The write lock with which it ran, or null. With one, it can be committed only at exactly its place.</summary>
    public Guid? Lock { get; init; }

    /// <summary>Whether a node of release 0.7 has run it on top of uncommitted rows, as a member of a commit group.</summary>
    public bool HasSeenUncommitted { get; init; }
}
