using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Cluster.Members;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Raft;

namespace DistDb.Node.Lanes;

/// <summary>Decides at the leader whether a write may run, and with which rights. Thread safe.</summary>
/// <param name="applied">The state as of the last applied entry.</param>
/// <param name="disks">Knows how much disk space a majority of the nodes has left.</param>
/// <param name="archive">Null if this node does not archive its log.</param>
internal sealed class WriteAdmission(
    NodeId self,
    DatabaseSet databases,
    RaftLoop raft,
    AppliedState applied,
    Authority authority,
    IDamagePolicy damage,
    DiskMonitor disks,
    IArchiveRoom? archive,
    EntryClock clock
)
{
    /// <summary>A node that has not responded for this long, which is many heartbeats, cannot become the master.</summary>
    private static readonly TimeSpan _candidateSilenceMax = TimeSpan.FromSeconds(2);

    private readonly Func<DiskRoom?> _followerRoom = () => disks.FollowerRoom;

    /// <summary>Why no write of a batch may open its database, or null.</summary>
    public Failure? RefusalOfBatch(List<QueuedWrite> candidates, string lane)
    {
        // A duplicate write or a commit may need no disk space. However, no write may open a database on a full disk, because that uses up
        // the ballast, and a node without ballast cannot restart.
        return candidates[0].Command.Operation is null
            ? databases.RefusalToWrite(lane) ?? (disks.RefusalOfAll() is { } full && !MayNeedNoRoom() ? full : null)
            : null;
        bool MayNeedNoRoom() => candidates.Exists(w => w.Command is not { IsPlain: true, IdempotencyKey: null }) && databases.HasOpen(lane);
    }

    /// <inheritdoc cref="IDamagePolicy.KeepsDamaged"/>
    public bool KeepsDamaged(StorageFailedException error) => damage.KeepsDamaged(error);

    /// <summary>What a write may do while it runs.</summary>
    public WriteRights RightsOf(QueuedWrite write, BatchRun run) =>
        new(MayChangeSchema: run.Rules.MayChangeSchema(write.SchemaNode, write.Command.Client), write.Command.Role, write.ResultBytesMax)
        {
            KeepsDamaged = damage.KeepsDamaged,
            FollowerRoom = _followerRoom,
            TakeArchiveRoom = archive is null ? null : (bytes, use) => archive.Take(write.Command.Database, bytes, use, disks.FollowerRoom),
            LogTimeMs = databases.LastTimeMs,
            DiscardsRows = write.IsDetached,
            RefusesLocalTime = write.Command.RefusesLocalTime,
            Interruption = run.Interruption,
        };

    /// <summary>Why the state of the cluster does not allow a write, or null.</summary>
    public Failure? RefusalOf(WriteCommand command, WriteRules rules) =>
        authority.Check(command)
        ?? command switch
        {
            { Operation: not null } when raft.IsFull => SqliteErrors.DiskFull(disks.Room.Refuse(DiskUse.Log, 0)),
            { Operation: CreateDatabaseOperation } when disks.FindFull() is { } room => SqliteErrors.DiskFull(
                room.Refuse(DiskUse.Write, 0)
            ),
            { Operation: RepairOperation { Keeper: null } repair } when MayLoseLaterWrite(repair) => new(
                FailureCode.Conflict,
                $"The database \"{repair.Name}\" was modified after it was compared. Nothing was changed; compare it again."
            ),
            { Operation: ResetTimeOperation } when clock.LeadMs <= LogTime.LeadMaxMs => new(
                FailureCode.Conflict,
                "The log's time is not more than a minute ahead of the voters' clocks, so it needs no reset. Nothing was changed. If the "
                    + "clocks are still ahead, correct them first."
            ),
            { Operation: PromoteOperation { Node: var candidate } } => RefusalToPromote(new(candidate)),
            { Client: not null, Operation: null or CreateDatabaseOperation or DropDatabaseOperation or LoadDatabaseOperation }
                when rules.Phase == ClusterPhase.Restoring => NodeAvailability.Restoring,

            { Client: not null, Operation: null } when rules.Lineage.LacksMain && command.Database == DatabaseName.Main.Value => new(
                FailureCode.Conflict,
                $"{Lineage.LackOfMain} Nothing was changed."
            ),

            // A late step of the first restore would overwrite the writes of clients.
            _ when command.Database == DatabaseName.RestoreMarker && rules.Phase != ClusterPhase.Restoring => new(
                FailureCode.Conflict,
                "The cluster is no longer new. Nothing was changed."
            ),
            _ => null,
        };

    /// <summary>
    /// Whether a token became invalid or the master changed while a write that depends on it was running. Such a write fails at once when
    /// it is executed again.
    /// </summary>
    public bool HasLostRights(BatchRun run) =>
        applied.Rules is var rules
        && run.Batch.Succeeded.Select(s => s.Write)
            .Any(write =>
                authority.Check(write.Command) is not null
                || (
                    run.Batch.Transaction!.Writer.HasChangedSchema
                    && run.Rules.MayChangeSchema(write.SchemaNode, write.Command.Client)
                    && !rules.MayChangeSchema(write.SchemaNode, write.Command.Client)
                )
            );

    /// <summary>
    /// Whether a repair could discard the only file that contains the acknowledged result of a write made after the repair's comparison.
    /// The leader's own file contains all such results, unless it is marked or missing. In that case writes have to wait anyway, so the
    /// next comparison includes them all.
    /// </summary>
    private bool MayLoseLaterWrite(RepairOperation repair) =>
        VerdictOperation.IsOfClients(repair.Name)
        && databases.PositionOf(repair.Name) > repair.ComparedAt
        && (repair.Replaced.Contains(self.Value) || databases.Marks.Of(repair.Name) is not null || databases.Missing.Contains(repair.Name));

    private Failure? RefusalToPromote(NodeId candidate)
    {
        var membership = raft.View.Membership;
        return membership.Find(candidate) is null ? MembershipPolicy.NoSuchNode(candidate, membership)
            : candidate != self && raft.SilenceOf(candidate) > _candidateSilenceMax
                ? new(
                    FailureCode.Conflict,
                    $"Node {candidate} cannot become the master because the leader cannot reach it. Nothing was done; start it first, or "
                        + "choose another node."
                )
            : membership.IsVoter(candidate) ? null
            : new(
                FailureCode.Conflict,
                $"Node {candidate} cannot become the master because it is not a voter ({membership}). Nothing was done. A new node becomes "
                    + "a voter when it has caught up; a read replica never does."
            );
    }
}
