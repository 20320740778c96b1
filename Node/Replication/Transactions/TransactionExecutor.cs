using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Writes;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Replication.Writes;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Transactions;

/// <summary>
/// Executes a statement of an interactive transaction with its permissions and limits, on the leader and with a delegated lock alike. It
/// has no state. The caller has the database's lane.
/// </summary>
internal sealed class TransactionExecutor(
    DatabaseSet databases,
    AppliedState applied,
    Authority authority,
    DamagePolicy damage,
    DiskMonitor disks,
    TransactionLimits limits
)
{
    public static Failure Interrupted { get; } =
        new(
            FailureCode.TransactionLost,
            "The statement was interrupted, because its database is being dropped or replaced, or because the leader changes. The "
                + "transaction was rolled back; run it again from the beginning."
        );

    /// <summary>The error for a transaction whose database was dropped or restored.</summary>
    public static Failure Replaced(string database) =>
        new(
            FailureCode.TransactionLost,
            $"The database \"{database}\" was dropped or replaced in the meantime. The transaction was rolled back; begin it again."
        );

    /// <summary>The journal of a transaction of which this node has executed no write yet.</summary>
    /// <param name="isOnOrigin">Whether this is the client's node, which has answered those reads.</param>
    /// <param name="resumed">What it has done before it was resumed, or null.</param>
    /// <param name="predecessor">See <see cref="TransactionJournal.Predecessor"/>.</param>
    public static TransactionJournal NewJournal(
        TransactionStart start,
        TransactionContext context,
        bool isOnOrigin,
        Resumption? resumed = null,
        TransactionJournal? predecessor = null
    )
    {
        var content = new TransactionJournal(context, start.Rules)
        {
            BasisIndex = start.BasisIndex,
            IsBasisLocal = isOnOrigin,
            ResumptionFailure =
                resumed is null ? null
                : resumed.Point.FollowsGroup ? TransactionJournal.PredecessorLost
                : TransactionJournal.Overtaken,
            Unchecked = new(resumed?.Work.Statements ?? []),
            Master = resumed?.Work.Master,
            Predecessor = predecessor,
        };
        foreach (var read in start.Reads)
        {
            content.AddRead(read);
        }

        return content;
    }

    /// <summary>Executes or describes the statement of a request. Without one, only checks that the transaction may go on.</summary>
    /// <param name="origin">The client's node.</param>
    /// <param name="interruption">Stops the statement, and ends its transaction.</param>
    public StepOutcome Execute(
        TransactionStart start,
        NodeId origin,
        TransactionJournal content,
        TransactionRequest request,
        TimeSpan limit,
        CancellationToken interruption
    )
    {
        if (authority.CheckWriter(start.Caller, start.Database, start.AsOf) is { } refusal)
        {
            return new(null, refusal, IsOver: true);
        }

        if (!databases.Names.Contains(start.Database))
        {
            return new(null, DatabaseSet.NoSuchDatabase(start.Database), IsOver: true);
        }

        if (request.Resumption is { Point.Position: var position } && databases.MayBeReplacedAfter(start.Database, position.Value))
        {
            // The results could be equal by chance, but the transaction belongs to other data.
            var isKnown = databases.IsReplacedAfter(start.Database, position.Value);
            return new(null, isKnown ? Replaced(start.Database) : TransactionJournal.Overtaken, IsOver: true);
        }

        if (request.Resumption is { Point: var point } && HasLostLock(start, point))
        {
            return new(null, TransactionJournal.Overtaken, IsOver: true);
        }

        if (request.Statement is null && !content.HasUnchecked)
        {
            return new(null, null);
        }

        content.Protocol = applied.Rules.Protocol;
        content.Master = request.Via == applied.Rules.Master ? request.Via.Value.Value : content.Master;
        using var rows = limits.Memory.Open(start.Caller.Share);
        var rights = new WriteRights(
            applied.Rules.MayChangeSchema(content.Master ?? origin.Value, start.Caller.Client),
            start.Caller.Role,
            limits.ResultBytesMax
        )
        {
            ResultMemory = rows,
            KeepsDamaged = damage.KeepsDamaged,
            FollowerRoom = () => disks.FollowerRoom,
            Interruption = interruption,
        };

        // The statements of a delegated lock come first, because they count towards the size.
        using var lease = databases.LeaseForWriting(start.Database);
        var outcome =
            content.HasUnchecked && lease.Writer.Check(content, rights, limit) is { IsOver: true } lost ? lost
            : request.Statement is not { } statement ? new(null, null)
            : FindExcess(content, statement) is { } excess ? new(null, excess)
            : request.Describes ? lease.Writer.Describe(content, statement, rights, limit)
            : lease.Writer.Step(content, statement, rights, limit);
        return interruption.IsCancellationRequested ? new(null, Interrupted, IsOver: true) : outcome;
    }

    /// <summary>
    /// Whether another client has written although a resumed transaction's client was promised the write lock. Equal results do not make
    /// up for that, because the client may also have read on other connections (docs/adr/0058). The heir of a group expects one more entry,
    /// so its own node checks it.
    /// </summary>
    private bool HasLostLock(TransactionStart start, ResumePoint point) =>
        point is { HasWriteLock: true, FollowsGroup: false }
        && start.Rules is { IsConcurrent: false } or { LocksAtFirstWrite: true }
        && databases.PositionOf(start.Database) > point.Position.Value;

    private Failure? FindExcess(TransactionJournal content, Statement statement) =>
        content.Statements.Count >= limits.StatementsMax || content.Bytes + WriteSize.Of([statement]) > limits.BytesMax
            ? new(
                FailureCode.TooLarge,
                $"A transaction can have at most {limits.StatementsMax} writing statements and {limits.BytesMax} bytes of SQL and "
                    + "parameters. This statement was not executed; commit or roll back the transaction."
            )
            : null;
}
