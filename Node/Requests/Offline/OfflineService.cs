using System.Globalization;
using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Engine;
using DistDb.Node.Lanes;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Requests.Reads;
using DistDb.Node.Requests.Writes;

namespace DistDb.Node.Requests.Offline;

/// <summary>
/// Connects the parts for offline writes with each other and with the replica (docs/design/feed-outbox-moves.md). Thread safe.
/// </summary>
internal sealed class OfflineService
{
    private readonly DatabaseSet _databases;
    private readonly RaftLoop _raft;
    private readonly AppliedState _applied;
    private readonly Authority _authority;
    private readonly NodeAvailability _availability;
    private readonly ReadBarrier _barrier;
    private readonly WriteService _writes;
    private readonly CancellationToken _stopping;
    private readonly TimeProvider _time;
    private readonly OutboxSubmitter _submitter;
    private readonly EntrySeeds _seeds;
    private volatile bool _isUpToDate;

    public OfflineService(
        Outbox outbox,
        TentativeCopies copies,
        DatabaseSet databases,
        RaftLoop raft,
        AppliedState applied,
        Authority authority,
        NodeAvailability availability,
        ReadBarrier barrier,
        WriteService writes,
        ReplicationOptions options,
        ILogger logger,
        CancellationToken stopping
    )
    {
        (Outbox, Copies, _databases, _raft, _applied, _authority) = (outbox, copies, databases, raft, applied, authority);
        (_availability, _barrier, _writes, _stopping) = (availability, barrier, writes, stopping);
        (_time, Options, _seeds) = (options.Runtime.Time, options.Offline, new(options.Runtime));
        Outbox.Rearranged += Copies.Invalidate;
        Writer = new(Outbox, this, Options, options.Runtime);
        _submitter = new(Outbox, this, Options, options.RequestTimeout, options.Runtime, logger);
        Outbox.Orphaned += _submitter.ReportOrphan;
        Outbox.FindLoss = FindLoss;
    }

    public OfflineOptions Options { get; }

    /// <inheritdoc cref="Outbox"/>
    public Outbox Outbox { get; }

    /// <inheritdoc cref="OfflineWriter"/>
    public OfflineWriter Writer { get; }

    /// <inheritdoc cref="TentativeCopies"/>
    public TentativeCopies Copies { get; }

    /// <summary>Whether this node knows a leader, and is not itself a leader that lacks a majority.</summary>
    public bool HasLeader => _raft is { Leadership.Leader: not null, LacksMajority: false };

    /// <summary>Whether this node knows a leader and has caught up, so that it knows the current tokens.</summary>
    public bool IsUpToDate => _isUpToDate;

    /// <summary>Why this node serves no clients, or null.</summary>
    public Failure? Refusal => _availability.Refusal(DatabaseName.Cluster);

    /// <summary>
    /// Distinguishes a database from earlier ones with its name, and from those of other clusters. It describes this node's replica, so the
    /// id also changes when the replica first receives the database.
    /// </summary>
    public string IdOf(string database) => $"{_applied.ClusterId:N}/{_databases.CreationOf(database) ?? 0}";

    /// <summary>Called every few dozen milliseconds.</summary>
    /// <param name="isUpToDate">Whether this node knows a leader, and has nearly caught up.</param>
    /// <param name="mayCopy">Whether a database's file and the disk allow a tentative copy.</param>
    /// <exception cref="StorageFailedException">The outbox cannot be written: the node must stop.</exception>
    public void Sweep(bool isUpToDate, Func<string, bool> mayCopy)
    {
        _isUpToDate = isUpToDate;
        Outbox.ForgetDropped(_databases.Names);
        Writer.Sweep();
        _submitter.Sweep();
        Copies.Sweep(Writer.IsCutOff, mayCopy);
    }

    /// <summary>Returns a seed for the random numbers of a write.</summary>
    public ulong CreateSeed() => _seeds.Next();

    /// <summary>
    /// Replicates a write. If the write succeeds, this node keeps it even if the node restarts alone after a power failure.
    /// </summary>
    /// <param name="memory">Memory reservation for the result rows; null for no limit.</param>
    /// <param name="abandoned">Ends the wait with what is known about the write.</param>
    public async Task<WriteResult> WriteAsync(WriteCommand write, TimeSpan timeout, MemoryReservation? memory, CancellationToken abandoned)
    {
        var result = await KeepLocallyAsync(_writes.WriteUntilAsync(write, timeout, memory, abandoned));
        if (result is WriteResult.Done)
        {
            // A tentative copy may lack other clients' writes for a while, but not a write that was confirmed to an offline client.
            Copies.Invalidate(write.Database);
        }

        return result;
    }

    /// <summary>Like <see cref="WriteAsync"/>, with the ordering guarantee of <see cref="WriteService.QueueAsync"/>.</summary>
    public Task<WriteResult> QueueAsync(WriteCommand write, TimeSpan timeout) => KeepLocallyAsync(_writes.QueueAsync(write, timeout));

    /// <summary>Executes a write on the committed data and the waiting writes. Writes to one database take turns.</summary>
    /// <param name="keep">Called under the lock of the copy if the write has succeeded and is not read-only. Returns the answer for the
    /// client. If that is not tentative, the write is undone.</param>
    /// <returns>The result of <paramref name="keep"/>, or another answer for the client.</returns>
    public async Task<WriteResult> ExecuteTentativelyAsync(
        WriteCommand write,
        TimeSpan timeout,
        Func<WriteResult.Tentative, WriteResult> keep
    )
    {
        var deadline = _time.DeadlineAfter(timeout);
        var refusal = await _barrier.WaitAsync(write.Database, default, deadline, CancellationToken.None);
        var asOf = _authority.CreationOf(write.Database);
        if ((refusal ?? Refuse()?.Failure) is { } failure)
        {
            return new WriteResult.NotDone(failure);
        }

        var result = await Copies.ExecuteAsync(write, deadline, tentative => Refuse() ?? keep(tentative));
        return result is WriteResult.Tentative { Id: not null } or WriteResult.NotDone { Failure.Code: FailureCode.OutcomeUnknown }
            ? result
            : Refuse() ?? result;

        WriteResult.NotDone? Refuse() => _authority.Check(write.Caller, write.Database, asOf) is { } ended ? new(ended) : null;
    }

    /// <summary>
    /// Waits until a committed write would be in this node's replica after a power failure too. Otherwise a node that then starts alone
    /// would find the write neither in its replica nor in its outbox, and would give out the same keys again.
    /// </summary>
    private async Task<WriteResult> KeepLocallyAsync(Task<WriteResult> write)
    {
        var result = await write;
        if (result is not WriteResult.Done)
        {
            return result;
        }

        var stored = _raft.StoreCommitIndexAsync().WaitAsync(_stopping);
        await stored.SuppressThrowing();
        return stored.IsCompletedSuccessfully
            ? result
            : new WriteResult.NotDone(
                new(
                    FailureCode.OutcomeUnknown,
                    "The write is committed, but this node is stopping. Send it again with the same id to get its result."
                )
            );
    }

    /// <summary>See <see cref="Outbox.FindLoss"/>. A replica that lacks a database may also be behind, or wait for a copy.</summary>
    private OfflineConflict? FindLoss(string database, string id)
    {
        var (databases, cluster) = (_databases, _applied.ClusterId);
        if (id.Split('/') is not [var ownCluster, var number] || !long.TryParse(number, CultureInfo.InvariantCulture, out var creation))
        {
            return null;
        }

        var isGone = databases.CreationOf(database) switch
        {
            _ when creation == 0 || cluster == Guid.Empty => false,

            // The writes to a moved database become conflicts that report the new address, and that their own tokens can still see.
            _ when _authority.CheckMove(database) is { Code: FailureCode.Moved } => false,
            { } current when ownCluster != cluster.ToString("N") => current != creation,
            _ => databases.IsDroppedAfter(database, creation),
        };
        return isGone ? new(Outbox.Dropped, _time.GetUtcNow()) : null;
    }
}
