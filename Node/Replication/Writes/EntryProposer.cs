using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Writes;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Consensus;
using DistDb.Node.Replication.Members;

namespace DistDb.Node.Replication.Writes;

/// <summary>Creates the leader's log entries, with their time and seed, and proposes them to the Raft loop. Thread safe.</summary>
/// <param name="applied">The state as of the last applied entry.</param>
/// <param name="clock">The time of new entries.</param>
/// <param name="disks">Scales the limits that an entry records to the size of the disk.</param>
internal sealed class EntryProposer(
    DatabaseSet databases,
    RaftLoop raft,
    WriteScheduler scheduler,
    AppliedState applied,
    MemberDirectory directory,
    EntryClock clock,
    DiskMonitor disks,
    ReplicationOptions options
)
{
    /// <summary>Statements may run on top of an entry that took at most this long.</summary>
    private static readonly TimeSpan _repeatableMax = TimeSpan.FromMilliseconds(100);

    private readonly TimeProvider _time = options.Runtime.Time;
    private readonly EntrySeeds _seeds = new(options.Runtime);

    /// <summary>Proposes a configuration.</summary>
    /// <param name="worker">Has the cluster's lane.</param>
    /// <param name="term">The term in which this node leads.</param>
    /// <param name="proposal">The configuration. It is dropped if it lacks a node that has become the master in the meantime.</param>
    public void Configure(Worker worker, Term term, ProposedMembership proposal)
    {
        if (proposal.Membership.Find(applied.Rules.Master) is not null)
        {
            raft.Propose(term, proposal.Membership, proposal.Basis, Open(worker, new(EntryScope.Cluster, term, _time.GetTimestamp())));
        }
    }

    /// <summary>
    /// Proposes the cluster's id. If it starts from a backup, the entry before marks it as restoring, so no client writes.
    /// </summary>
    /// <param name="worker">Has all lanes.</param>
    /// <param name="term">The term in which this node leads.</param>
    public void Form(Worker worker, Term term)
    {
        LogCommand command = new BootstrapCommand(options.Runtime.NewGuid(), databases.Library.Fingerprint)
        {
            SchemaPolicy = options.SchemaPolicy,
            Protocol = directory.FindFirstProtocol(),
        };
        var scope = EntryScope.All;
        if (options.StartsFromBackup && applied.Rules.Phase == ClusterPhase.Unformed)
        {
            var create = new WriteCommand
            {
                Id = new(directory.Self.Value, 0, 0),
                Operation = new CreateDatabaseOperation(DatabaseName.RestoreMarker, IfNotExists: true),
            };
            command = new WriteBatch(clock.Next(databases.LastTimeMs), 0, [new(create, default)])
            {
                Scope = scope = EntryScope.Of(create, databases.Names),
                Previous = databases.PositionOf(DatabaseName.Cluster),
                ChangesBytesMax = options.Writes.ChangesBytesMax,
            };
        }

        raft.Propose(term, LogCommandCodec.Encode(command), Open(worker, new(scope, term, _time.GetTimestamp())));
    }

    /// <summary>The context in which the writes of a new entry run.</summary>
    /// <remarks>
    /// Time and seed are part of the entry. If each node used its own, CURRENT_TIMESTAMP and random() would give every replica other rows.
    /// The index is only a guess, which is right unless other lanes write too; the commit corrects it.
    /// </remarks>
    public EntryContext NewContext() =>
        new(
            raft.CommitIndex.Next.Value,
            clock.Next(databases.LastTimeMs),
            _seeds.Next(),
            disks.Scale(options.Writes.ChangesBytesMax),
            disks.RememberedBytesMax,
            applied.Rules.Protocol
        );

    /// <summary>Proposes the writes of a batch that have succeeded.</summary>
    public void Propose(Worker worker, ExecutedBatch batch, EntryContext context)
    {
        var transaction = batch.Transaction!;
        var content = new WriteBatch(
            transaction.Context.TimeMs,
            transaction.Context.Seed,
            [.. batch.Succeeded.Select(s => new LoggedWrite(s.Write.Command, s.Outcome.Effect) { Summary = s.Outcome.Summary })]
        )
        {
            Scope = batch.Scope,
            Previous = transaction.Previous,
            History = HistorySettingsOf(batch),
            ChangesBytesMax = context.ChangesBytesMax!.Value,
            RememberedBytesMax = context.RememberedBytesMax,
            Protocol = context.Protocol,
        };
        if (batch.Scope.Lane == DatabaseName.Cluster)
        {
            // An operation stores its entry's index, for example as the identity of a new database, and the index is not known yet. So this
            // was only a trial. The leader executes it again from the log, or its file would differ from the followers'.
            transaction.Rollback();
            batch.Transaction = null;
        }

        batch.AllowsStatements =
            batch.Transaction is { Writer.MayShareCommit: true } && _time.GetElapsedTime(batch.BegunAt) <= _repeatableMax;
        raft.Propose(batch.Term, LogCommandCodec.Encode(content), Open(worker, batch));
    }

    /// <summary>Reports an executed batch to the scheduler. Returns what the Raft loop calls with the result of the proposal.</summary>
    private Action<LogIndex?> Open(Worker worker, ExecutedBatch batch)
    {
        var entry = batch.ToEntry(directory.Self, batch.Transaction?.MayRejectCommit != false);
        batch.ProposedAt = _time.GetTimestamp();
        scheduler.Opened(worker, entry);
        return index => scheduler.Proposed(entry, index);
    }

    private HistorySettings? HistorySettingsOf(ExecutedBatch batch) =>
        options.Writes.HistoryRowsMax == 0
            ? null
            : new(
                Math.Min(options.Writes.HistoryRowsMax, disks.HistoryRowsMax),
                (long)options.Writes.HistoryAgeMax.TotalMilliseconds,
                batch.Succeeded.Select(s => s.Write.Command.Id.Node).Distinct().ToDictionary(n => n, n => directory.AddressOf(new(n)))
            );
}
