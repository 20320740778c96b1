using System.Diagnostics;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Raft;
using DistDb.Node.Storage;
using DistDb.Node.Transport;

namespace DistDb.Node.Cluster.Consensus;

/// <summary>
/// Drives the Raft core, and writes its log to disk. The loop works in passes, and only one pass runs at a time, either on the loop's own
/// thread or on the thread that delivers an input.
/// <para>Each pass first processes all waiting inputs, so that one disk sync covers all of them. It then does the following for each
/// <see cref="Ready"/>. Raft's safety depends on this order, because a node must never promise anything that it could forget in a
/// crash:</para>
/// <list type="number">
/// <item>Announce leadership changes within this node, and the commit index for those entries that are already on its disk.</item>
/// <item>Send the leader's new entries. These messages promise nothing, so they can travel while this node is writing to its disk.</item>
/// <item>Write the term, the vote and the entries, and sync the disk.</item>
/// <item>Send the messages that depend on what was written.</item>
/// <item>Report the completed write to the core, and the rest of the commit index to the scheduler.</item>
/// </list>
/// <para>Entries are given to the core only if the log has room for them, because they cannot be refused afterwards.</para>
/// <para>If the disk fails, the loop ends and the node stops. Retrying would not be safe, because the content of a file is unknown after a
/// failed sync until the file is read again.</para>
/// </summary>
internal sealed class RaftLoop : IDisposable
{
    // After a suspension (a stopped process, a long pause), at most this many ticks are caught up, so that the node reads its peers'
    // messages before it concludes that they are dead.
    private const int LateTicksMax = 3;

    // Larger entries take so long to write that waking a thread does not matter.
    private const int SmallEntryBytes = 32 << 10;

    private static readonly TimeSpan _fastSyncMax = TimeSpan.FromMilliseconds(1);

    /// <summary>A follower that is silent for this long, many heartbeats, does not count for <see cref="LacksMajority"/>.</summary>
    private static readonly TimeSpan _absentAfter = TimeSpan.FromSeconds(2);

    /// <summary>
    /// How long leased reads wait for a leader while most voters cannot be reached. That is longer than a failover with the default
    /// timeouts, and than the time in which a restarted node reconnects.
    /// </summary>
    private static readonly TimeSpan _isolationMax = TimeSpan.FromSeconds(2);

    // If the next entry arrives sooner after a sync, it was probably waiting in the socket.
    private static readonly TimeSpan _idleDiskMin = TimeSpan.FromMicroseconds(100);

    // After the log has run out of room, it accepts no entries for this long. The leader then sends them again.
    private const long FullMs = 1000;

    // The databases are not synced with each write, so after a power failure, only the stored commit index tells a node without a majority
    // which entries it may apply again. It is stored this often, which costs one sync.
    private const long CommitIndexIntervalMs = 1000;

    private readonly RaftNode _core;
    private readonly RaftStorage _storage;
    private readonly IPeerTransport _transport;
    private readonly LeaderPreference _preference;
    private readonly IRaftEvents _events;
    private readonly ReplicationOptions _options;
    private readonly TimeProvider _time;
    private readonly Inbox<Input> _inbox;
    private readonly SerialExecutor _executor;
    private readonly ReadIndexBatcher _reads;
    private readonly HeartbeatRepeater _heartbeats;
    private readonly List<TaskCompletionSource> _transfers = [];
    private readonly List<TaskCompletionSource> _awaitingCommitIndex = [];
    private readonly LogThrottle _throttle;
    private readonly StartupCommitPoint _start = new();
    private readonly FollowerPulse _pulse = new();
    private Leadership _leadership;
    private ClusterView _view;
    private long _commitIndex;
    private long _commitIndexDueMs;
    private long _probedSyncCount = -1;
    private Truncation? _truncation;
    private long _fullUntilMs = long.MinValue;

    // The bytes of the entries that were given to the core in this pass.
    private long _unwrittenBytes;

    // The timestamp at which the last append ended, if it was fast; otherwise 0.
    private long _fastSyncEndedAt;

    // Received parts of the leader's entries, at the last tick.
    private (NodeId? Leader, long Count) _partsReceived;

    // The commit index when the view was last updated; lower than the index of a snapshot that was installed since.
    private LogIndex _viewedAt;
    private List<Input> _inputs = [];

    // The timestamp of the last tick, and the number of ticks after it at which the next pass is due.
    private long _tickedAt;
    private int _dueTicks = 1;

    // The timestamp of the last pass with a known leader, or of the start.
    private long _hadLeaderAt;

    /// <param name="events">Receives the loop's events while it runs.</param>
    public RaftLoop(
        RaftNode core,
        RaftStorage storage,
        IPeerTransport transport,
        ReplicationOptions options,
        LeaderPreference preference,
        IRaftEvents events
    )
    {
        _core = core;
        _storage = storage;
        _transport = transport;
        _preference = preference;
        _events = events;
        _options = options;
        _time = options.Runtime.Time;
        _inbox = new(options.InboxMessagesMax);
        _executor = new(RunPass, options.Runtime);
        _throttle = new(_time);
        _heartbeats = new(
            (to, message) => transport.Send(to, new RaftPeerMessage(message)),
            options.Raft.HeartbeatTicks * options.TickInterval,
            _time
        );
        _leadership = new(core.Term, null, Role.Follower, LogIndex.Zero, IsTransferring: false);
        _commitIndex = core.CommitIndex.Value;
        _view = BuildView(isNew: false);
        Lease = new(options.Runtime);
        _reads = new(
            core,
            Lease,
            roundTicksMax: 2 * options.Raft.HeartbeatTicks,
            firstContext: options.Runtime.NextRandom(long.MaxValue / 2)
        );
    }

    public Leadership Leadership => Volatile.Read(ref _leadership);

    /// <inheritdoc cref="ReadLease"/>
    public ReadLease Lease { get; }

    /// <summary>Whether the log has recently run out of disk space, and accepts no entries for now.</summary>
    public bool IsFull => _time.GetTickMs() < Interlocked.Read(ref _fullUntilMs);

    /// <summary>The last committed entry.</summary>
    public LogIndex CommitIndex => new(Interlocked.Read(ref _commitIndex));

    /// <summary>
    /// The members and, at the leader, the progress of each follower. Updated at every change, and at least at every heartbeat.
    /// </summary>
    public ClusterView View => Volatile.Read(ref _view);

    /// <summary>At the leader, the time since a follower's last response.</summary>
    public TimeSpan SilenceOf(NodeId follower) => _pulse.TicksSilent(follower) * _options.TickInterval;

    /// <summary>
    /// Whether this node leads, but cannot commit. Followers that wait for a snapshot still respond, so it does not step down.
    /// </summary>
    public bool LacksMajority =>
        Leadership.IsLeader
        && View is var view
        && 1 + view.Followers.Count(f => f.IsVoter && f.MatchIndex >= _storage.BaseIndex && SilenceOf(f.Id) < _absentAfter)
            < Quorum.Size(view.Membership.Voters.Count());

    /// <summary>
    /// Whether the disk is fast and idle, so that a peer's thread may wait for it. Otherwise that thread must read the next entries, so
    /// that they can share a sync.
    /// </summary>
    private bool IsDiskAhead =>
        Interlocked.Read(ref _fastSyncEndedAt) is > 0 and var endedAt && _time.GetElapsedTime(endedAt) > _idleDiskMin;

    /// <summary>Handles or queues a peer's message. If the queue is full, the message is dropped, as it could be by a network.</summary>
    public void Receive(Message message)
    {
        _inbox.TryPost(new PeerInput(message));

        if (
            message is AppendEntries { Entries.Count: 0 } or AppendEntriesAccepted or ReadIndexRequest or ReadIndexResponse
            || (message is AppendEntries { Entries: [{ Data.Length: <= SmallEntryBytes }] } && IsDiskAhead)
        )
        {
            _executor.Execute();
        }
        else
        {
            _executor.Signal();
        }
    }

    /// <summary>
    /// Proposes a command in a term. The calling thread may have to write the entry to the disk, and must hold no lock.
    /// </summary>
    /// <param name="placed">Called within this loop: with the entry's index before it can be committed, or with null if it is
    /// rejected.</param>
    public void Propose(Term term, ReadOnlyMemory<byte> data, Action<LogIndex?> placed)
    {
        _inbox.Post(new ProposeInput(term, data, null, null, placed));
        // The second round counts the acknowledgements that arrived during the sync.
        _executor.Execute(roundsMax: 2);
    }

    /// <summary>Proposes a configuration. It is rejected if <paramref name="basis"/> is no longer the newest one.</summary>
    public void Propose(Term term, Membership membership, Membership basis, Action<LogIndex?> placed) =>
        Post(new ProposeInput(term, default, membership, basis, placed));

    /// <summary>Allows a node with a new log to vote; see <see cref="RaftNode.AllowVoting"/>.</summary>
    public void AllowVoting() => Post(new AllowVotingInput());

    /// <summary>Allows a node on a copied directory to vote; see <see cref="RaftNode.VoteAsIf"/>.</summary>
    public void VoteAsIf(LogPosition newest) => Post(new VoteAsIfInput(newest));

    /// <summary>Continues without the other of two voters; see <see cref="RaftNode.GiveUp"/>.</summary>
    public void GiveUp(Member voter) => Post(new GiveUpInput(voter));

    /// <summary>
    /// Writes the log file again if it was deleted; see <see cref="RaftStorage.RestoreFile"/>. Must not be called within this loop.
    /// </summary>
    public Task RestoreFileAsync() => PostAsync(done => new RestoreFileInput(done));

    /// <summary>
    /// Stores the <see cref="CommitIndex"/> now, so that this node can apply its committed entries again after a power failure, even
    /// without a majority. Concurrent calls share a sync. The task never completes if the loop ends first.
    /// </summary>
    public Task StoreCommitIndexAsync() => PostAsync(done => new StoreCommitIndexInput(done));

    /// <summary>
    /// Requests a sync of the log, unless the log is synced anyway before the loop handles the request; see <see cref="DiskProbe"/>.
    /// </summary>
    public void ProbeDisk()
    {
        Interlocked.Exchange(ref _probedSyncCount, _storage.SyncCount);
        _executor.Signal();
    }

    /// <summary>Lets the log return its unused space; see <see cref="RaftStorage.Shrink"/>.</summary>
    public void Shrink() => Post(new ShrinkInput());

    /// <summary>Stores the id of the log's cluster.</summary>
    public void SetClusterId(Guid id) => Post(new ClusterIdInput(id));

    /// <summary>Makes the previous release refuse the log, because the cluster has moved to a newer protocol.</summary>
    public void RaiseLogFormat() => Post(new RaiseFormatInput());

    /// <summary>Allows the log to be truncated up to an index, because the database has stored its effects durably.</summary>
    /// <param name="tailBytes">The bytes of entries to keep regardless.</param>
    public void AllowTrim(LogIndex durable, long tailBytes) => Volatile.Write(ref _truncation, new(durable, tailBytes));

    /// <summary>
    /// Whether a snapshot can be installed; see <see cref="RaftNode.MayInstall"/>. Must not be called within this loop.
    /// </summary>
    /// <param name="lacking">An entry that must not be in this node's log, or null.</param>
    public Task<bool> MayInstallAsync(ReceivedSnapshot snapshot, (LogIndex Index, Term Term)? lacking)
    {
        var answer = _options.Runtime.NewCompletion<bool>();
        Post(new SnapshotCheckInput(snapshot, lacking, answer));
        return answer.Task;
    }

    /// <summary>
    /// Continues after an installed snapshot's entry. The change is on disk when the task completes. Must not be called within this loop.
    /// </summary>
    /// <param name="replaceLog">Extends or replaces the log so that it reaches that entry. Called within this loop.</param>
    public Task InstallSnapshotAsync(LogIndex index, Action<RaftStorage> replaceLog) =>
        PostAsync(done => new SnapshotInput(index, replaceLog, done));

    /// <summary>
    /// Returns an index: once this node has applied it, a local read is linearizable. Waits for a leader and a majority until cancelled.
    /// </summary>
    public Task<LogIndex> ReadIndexAsync(CancellationToken cancellationToken) => WaitForReadAsync(mayUseLease: false, cancellationToken);

    /// <summary>
    /// Like <see cref="ReadIndexAsync"/>, but skips the quorum round while this node holds a lease, which relies on clocks, or while
    /// it <see cref="RaftNode.KnowsAllCommits"/>.
    /// </summary>
    /// <exception cref="OperationCanceledException">Cancelled, or this node has had no leader for longer than a failover takes.</exception>
    public Task<LogIndex> LeasedIndexAsync(CancellationToken cancellationToken) =>
        FindLeasedIndex() is { } index ? Task.FromResult(index) : WaitForReadAsync(mayUseLease: true, cancellationToken);

    /// <summary>The result of <see cref="LeasedIndexAsync"/> if that need not wait; otherwise null. Thread safe.</summary>
    public LogIndex? FindLeasedIndex()
    {
        Lease.Want();
        return Lease.FindIndex() <= CommitIndex ? CommitIndex : null;
    }

    private async Task<LogIndex> WaitForReadAsync(bool mayUseLease, CancellationToken cancellationToken)
    {
        var waiter = _options.Runtime.NewCompletion<LogIndex>();
        using var registration = cancellationToken.Register(() => waiter.TrySetCanceled(cancellationToken));
        Post(new ReadInput(waiter, mayUseLease ? Lease.FindIndex() : null, mayUseLease));
        return await waiter.Task;
    }

    /// <summary>Runs until <see cref="Stop"/>.</summary>
    /// <exception cref="RaftStorageException">The disk failed.</exception>
    public void Run()
    {
        _tickedAt = _hadLeaderAt = _time.GetTimestamp();
        _executor.Run();
    }

    /// <summary>Splits the ticks since the loop went to sleep.</summary>
    /// <param name="elapsed">The number of ticks.</param>
    /// <param name="due">The tick at which the loop had to wake up, from 1.</param>
    /// <returns>The ticks that had no effect and passed before any input arrived, and the ticks that may have an effect.</returns>
    internal static (int Idle, int Due) CountTicks(int elapsed, int due)
    {
        var idle = Math.Min(elapsed, due - 1);
        return (idle, Math.Min(LateTicksMax, elapsed - idle));
    }

    public void Stop() => _executor.Stop();

    public void Dispose() => _heartbeats.Dispose();

    /// <summary>
    /// Transfers leadership to the connected follower with the most complete log, preferably one that is fit to lead. Completes when this
    /// node is not the leader, or if there is no such follower.
    /// </summary>
    /// <param name="to">The only follower to consider, or null.</param>
    public Task TransferLeadershipAsync(NodeId? to = null) => PostAsync(done => new TransferInput(done, to));

    private void Post(Input input)
    {
        _inbox.Post(input);
        _executor.Signal();
    }

    private Task PostAsync(Func<TaskCompletionSource, Input> create)
    {
        var done = _options.Runtime.NewCompletion();
        Post(create(done));
        return done.Task;
    }

    /// <summary>Processes the waiting inputs and the elapsed time. Returns the timestamp at which the next pass is due.</summary>
    private long RunPass()
    {
        _inputs = _inbox.Drain(_inputs);
        _core.Now = _options.Runtime.Uptime;
        var tickLength = (long)(_options.TickInterval.TotalSeconds * _time.TimestampFrequency);
        var elapsed = (int)Math.Min((_time.GetTimestamp() - _tickedAt) / tickLength, int.MaxValue);
        _tickedAt += elapsed * tickLength;
        var (idle, dueCount) = CountTicks(elapsed, _dueTicks);
        Tick(idle);
        (_core.IsFull, _unwrittenBytes) = (_core.IsFull && IsFull, 0);
        _core.IsLeaderDisconnected = _core is { Role: Role.Follower, Leader: { } leader } && !_transport.StateOf(leader).IsConnected;
        foreach (var input in _inputs)
        {
            Handle(input);
        }

        _inputs.Clear();
        if (elapsed > 0)
        {
            ReceiveParts();
            _core.HasLowPriority = _preference.HasLowPriority;
            Tick(dueCount);
        }

        ProcessAllReady();
        PublishLeadership();
        PublishView(isTick: elapsed > 0);
        EndReadsWithoutLeader();
        Trim();
        StoreCommitIndex();

        // Ticks without any effect do not wake an idle node.
        _dueTicks = _reads.Renews ? 1 : Math.Min(_core.TicksUntilDue, _options.Raft.HeartbeatTicks);
        return _tickedAt + (_dueTicks * tickLength);
    }

    /// <summary>
    /// Answers or refuses the leased reads if no leader can confirm them. During an outage, they fail at once, so that an application does
    /// not spend its time limit on each read. While an election is possible, they wait for it, so that a failover stays invisible.
    /// </summary>
    private void EndReadsWithoutLeader()
    {
        if (_core.Leader is not null)
        {
            _hadLeaderAt = _time.GetTimestamp();
        }
        else if (_core.KnowsAllCommits && _events.AreChangesAnnounced)
        {
            _reads.EndLeased(CommitIndex);
        }
        else if (_time.GetElapsedTime(_hadLeaderAt) >= (ReachesMajority() ? _options.RequestTimeout : _isolationMax))
        {
            _reads.EndLeased(index: null);
        }

        bool ReachesMajority() =>
            _core.Membership.Voters.Count(voter => voter == _core.Id || _transport.StateOf(voter).IsReachable)
            >= Quorum.Size(_core.Membership.Voters.Count());
    }

    private void Tick(int count)
    {
        _pulse.Tick(count);
        for (var i = 0; i < count; i++)
        {
            _core.Tick();
            _reads.Tick();
        }
    }

    /// <summary>
    /// While parts of the leader's entries arrive, reports that to the core and to the leader, which waits for a response.
    /// </summary>
    private void ReceiveParts()
    {
        if (_core.Role == Role.Leader)
        {
            foreach (var follower in _view.Followers)
            {
                _pulse.ReceiveParts(follower.Id, _transport.PartsOf(follower.Id).Ordinary);
            }
        }

        var leader = _core.Role == Role.Follower ? _core.Leader : null;
        var parts = leader is { } id ? _transport.PartsOf(id) : PartCounts.None;
        if (
            leader is { } sender
            && sender == _partsReceived.Leader
            && parts.Entries != _partsReceived.Count
            && _core.ReceivePart(sender, parts.EntriesTerm)
        )
        {
            _heartbeats.Repeat(sender);
        }

        _partsReceived = (leader, parts.Entries);
    }

    /// <summary>Truncates the log only once for each <see cref="AllowTrim"/>, because it costs a sync.</summary>
    private void Trim()
    {
        if (_truncation is not null && Interlocked.Exchange(ref _truncation, null) is var (durable, tailBytes))
        {
            using var writing = _heartbeats.During(bytes: 0);
            _storage.Trim(durable, _options.Log.TailEntriesMax, tailBytes);
        }
    }

    private void StoreCommitIndex()
    {
        var now = _time.GetTickMs();
        var isProbed = Interlocked.Read(ref _probedSyncCount) == _storage.SyncCount;
        if (!isProbed && CommitIndex <= _storage.CommitIndex)
        {
            _commitIndexDueMs = now + CommitIndexIntervalMs;
        }
        else if (isProbed || _awaitingCommitIndex.Count > 0 || now >= _commitIndexDueMs)
        {
            using var writing = _heartbeats.During(bytes: 0);
            _storage.SetCommitIndex(CommitIndex);
            _commitIndexDueMs = _time.GetTickMs() + CommitIndexIntervalMs;
        }

        _awaitingCommitIndex.ForEach(done => done.SetResult());
        _awaitingCommitIndex.Clear();
    }

    /// <summary>Makes room in the log for the core's next entries. If there is none, the core takes no entries for a while.</summary>
    private bool TryMakeRoom(int entryCount, long dataBytes)
    {
        if (_core.IsFull)
        {
            return false;
        }

        _unwrittenBytes += ((long)entryCount * LogRecord.EntryHeaderBytes) + dataBytes;
        using var writing = _heartbeats.During(dataBytes);
        if (!_storage.TryMakeRoom(_unwrittenBytes))
        {
            _core.IsFull = true;
            Interlocked.Exchange(ref _fullUntilMs, _time.GetTickMs() + FullMs);
            _storage.Disk.NoteStall();
        }

        return !_core.IsFull;
    }

    private void Send(Message message)
    {
        _transport.Send(message.To, new RaftPeerMessage(message));
        _heartbeats.Sent(message);
    }

    private void Handle(Input input)
    {
        switch (input)
        {
            case PeerInput { Message: var message }:
                if (message is AppendEntries { Term: var term, LeaderCommit: var committed } && term >= _core.Term)
                {
                    _start.Receive(term, committed);
                }

                if (message is AppendEntriesAccepted or AppendEntriesRejected && message.Term == _core.Term)
                {
                    _pulse.Receive(message.From);
                }

                if (message is AppendEntries { Entries: { Count: > 0 } entries })
                {
                    _ = TryMakeRoom(entries.Count, entries.Sum(e => (long)e.Data.Length));
                }

                _core.Step(message);
                if (_core.Conflict is { } conflict)
                {
                    _events.ConflictFound(conflict);
                }

                break;
            case ProposeInput p:
                var index = _core.LastIndex.Next;
                var isAppended = p.Membership is { } membership
                    ? _core.Membership.Equals(p.Basis) && _core.TryProposeMembership(p.Term, index, membership)
                    : TryMakeRoom(entryCount: 1, p.Data.Length) && _core.TryPropose(p.Term, index, p.Data);

                // The scheduler learns the index before the entry leaves this loop. Otherwise the commit could arrive first, and the lane
                // would mistake its own entry for another leader's.
                p.Placed(isAppended ? index : null);
                break;
            case AllowVotingInput when _storage.IsVotingSuspended:
                _storage.AllowVoting();
                _core.AllowVoting();
                break;
            case VoteAsIfInput { Newest: var newest }:
                _core.VoteAsIf(newest);
                break;
            case GiveUpInput { Voter: var lost }:
                _core.GiveUp(lost.Id, lost.LogId);
                break;
            case ClusterIdInput { Id: var id } when _storage.ClusterId != id:
                _storage.SetClusterId(id);
                break;
            case RaiseFormatInput:
                _storage.RaiseFormat();
                break;
            case RestoreFileInput { Done: var restored }:
                using (_heartbeats.During(_storage.EntryBytes))
                {
                    _storage.RestoreFile();
                }

                restored.SetResult();
                break;
            case StoreCommitIndexInput { Done: var stored }:
                _awaitingCommitIndex.Add(stored);
                break;
            case ShrinkInput:
                // Write this pass's entries first, because their space is reserved in the old file.
                ProcessAllReady();
                using (_heartbeats.During(_storage.EntryBytes))
                {
                    _storage.Shrink();
                }

                break;
            case AllowVotingInput or ClusterIdInput:
                break;
            case ReadInput(var waiter, var leased, _) when leased <= CommitIndex:
                waiter.TrySetResult(CommitIndex);
                break;
            case ReadInput(var waiter, var leased, var mayUseLease):
                _reads.Add(waiter, leased, mayUseLease);
                break;
            case TransferInput(var done, var to):
                FollowerState[] successors =
                [
                    .. _core.FollowerProgress.Where(f =>
                        f.Id == (to ?? f.Id) && f.IsVoter && f.MayVote && _transport.StateOf(f.Id).IsConnected
                    ),
                ];
                if (
                    successors.Length > 0
                    && _core.TransferLeadership(successors.MaxBy(f => (_preference.RankOf(f.Id), f.MatchIndex.Value)).Id)
                )
                {
                    _transfers.Add(done);
                }
                else
                {
                    done.SetResult();
                }

                break;
            case SnapshotCheckInput({ Index: var last, Term: var lastTerm }, var lacking, var answer):
                var hasIt = lacking is { } entry && (entry.Index <= _core.CommitIndex || _core.Holds(entry.Index, entry.Term));
                answer.SetResult(_core.MayInstall(last, lastTerm) && !hasIt);
                break;
            case SnapshotInput(var reached, var replaceLog, var installed):
                ProcessAllReady();
                replaceLog(_storage);
                _core.SnapshotInstalled(reached);
                Interlocked.Exchange(ref _commitIndex, LogIndex.Max(CommitIndex, reached).Value);
                installed.SetResult();
                break;
            default:
                throw new UnreachableException(input.GetType().Name);
        }
    }

    private void ProcessAllReady()
    {
        _reads.BeginRound();
        while (_core.HasReady)
        {
            ProcessReady(_core.TakeReady());
            _reads.BeginRound();
        }
    }

    private void ProcessReady(Ready ready)
    {
        // This must be first: followers send their writes as soon as they know the leader, and the leader would ignore those writes if it
        // did not yet know that it leads.
        PublishLeadership();

        // Committed entries that are already on disk need not wait for the messages and the sync.
        PublishCommit(ready.Entries is [var first, ..] ? LogIndex.Min(ready.CommitIndex, first.Index.Previous) : ready.CommitIndex);
        foreach (var message in ready.MessagesBeforeSync)
        {
            Send(message);
        }

        if (!_leadership.IsLeader && ready.Entries.Count > 0)
        {
            _events.EntriesReceived(ready.Entries);
        }

        if (ready.MustSync)
        {
            using var writing = _heartbeats.During(ready.Entries.Sum(e => (long)e.Data.Length));
            var started = _time.GetTimestamp();
            _storage.Append(ready.HardState, ready.Entries);
            var ended = _time.GetTimestamp();
            Interlocked.Exchange(ref _fastSyncEndedAt, _time.GetElapsedTime(started, ended) < _fastSyncMax ? ended : 0);
        }

        Lease.Confirming(_core.LastReceived);

        // Votes and acknowledgements are sent only after the sync. A node that sent them first and then lost power would come back without
        // them: it could vote for a second leader in the same term, or lack an entry that was committed because of its acknowledgement.
        foreach (var message in ready.Messages)
        {
            Send(message);
        }

        _core.Advance();
        PublishCommit(ready.CommitIndex);
        if (ready.SnapshotWanted is { } minIndex && _leadership.Leader is { } leader)
        {
            _events.SnapshotWanted(leader, minIndex);
        }

        foreach (var refusal in ready.Refusals.Where(r => _throttle.IsDue(r.ToString())))
        {
            _events.MessageRefused(refusal);
        }

        foreach (var read in ready.Reads)
        {
            _reads.Confirm(read);
        }
    }

    private void PublishCommit(LogIndex index)
    {
        if (index > CommitIndex)
        {
            Interlocked.Exchange(ref _commitIndex, index.Value);
            _events.Committed(index);
            _reads.Committed(index);
        }
    }

    private ClusterView BuildView(bool isNew) =>
        new(_core.Membership, _core.MembershipIndex, _core.MembershipIndex <= CommitIndex, isNew, [.. _core.FollowerProgress]);

    /// <summary>
    /// Whether the newest configuration was created while this process ran. A configuration from a snapshot has no entry to check.
    /// </summary>
    private bool IsNew() =>
        _core.MembershipIndex > _storage.BaseIndex
            ? _start.IsBefore(_storage.TermAt(_core.MembershipIndex), _core.MembershipIndex)
            : _start.IsReached(_viewedAt);

    private void PublishView(bool isTick)
    {
        var known = _view;
        if (!isTick && ReferenceEquals(_core.Membership, known.Membership) && _core.MembershipIndex <= CommitIndex == known.IsCommitted)
        {
            return;
        }

        // Measure a new member's silence from now, not from the start of the leader's term.
        foreach (var added in _core.Membership.Members.Where(m => known.Membership.Find(m.Id) is null))
        {
            _pulse.Receive(added.Id);
        }

        var now = BuildView(ReferenceEquals(_core.Membership, known.Membership) ? known.IsNew : IsNew());
        Volatile.Write(ref _view, now);
        _viewedAt = CommitIndex;
        if (
            now.MembershipIndex != known.MembershipIndex
            || now.IsCommitted != known.IsCommitted
            || !ReferenceEquals(now.Membership, known.Membership)
        )
        {
            _events.MembershipChanged(now);
        }
    }

    private void PublishLeadership()
    {
        var known = _leadership;
        var now = new Leadership(_core.Term, _core.Leader, _core.Role, _core.TermStart, _core.IsTransferring)
        {
            LeadsByTransfer = _core.LeadsByTransfer,
        };
        if (now == known)
        {
            return;
        }

        Volatile.Write(ref _leadership, now);
        _heartbeats.Forget();
        if (now.IsLeader)
        {
            _start.Receive(now.Term, now.TermStart);
            if (!known.Leads(now.Term))
            {
                _pulse.Begin();
            }
        }

        if (!now.IsLeader || !now.IsTransferring)
        {
            // Another node leads now, or the transfer timed out.
            _transfers.ForEach(done => done.TrySetResult());
            _transfers.Clear();
        }

        _events.LeadershipChanged(now);
    }

    private sealed record Truncation(LogIndex Durable, long TailBytes);

    private abstract record Input;

    private sealed record PeerInput(Message Message) : Input;

    private sealed record ProposeInput(
        Term Term,
        ReadOnlyMemory<byte> Data,
        Membership? Membership,
        Membership? Basis,
        Action<LogIndex?> Placed
    ) : Input;

    private sealed record AllowVotingInput : Input;

    private sealed record VoteAsIfInput(LogPosition Newest) : Input;

    private sealed record GiveUpInput(Member Voter) : Input;

    private sealed record ShrinkInput : Input;

    private sealed record RestoreFileInput(TaskCompletionSource Done) : Input;

    private sealed record StoreCommitIndexInput(TaskCompletionSource Done) : Input;

    private sealed record ClusterIdInput(Guid Id) : Input;

    private sealed record RaiseFormatInput : Input;

    private sealed record ReadInput(TaskCompletionSource<LogIndex> Waiter, LogIndex? Leased, bool MayUseLease) : Input;

    private sealed record TransferInput(TaskCompletionSource Done, NodeId? To) : Input;

    private sealed record SnapshotCheckInput(
        ReceivedSnapshot Snapshot,
        (LogIndex Index, Term Term)? Lacking,
        TaskCompletionSource<bool> Answer
    ) : Input;

    private sealed record SnapshotInput(LogIndex Index, Action<RaftStorage> ReplaceLog, TaskCompletionSource Done) : Input;
}
