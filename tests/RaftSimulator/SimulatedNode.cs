using System.Buffers.Binary;
using DistDb.Node.Raft;

namespace DistDb.Tests.RaftSimulator;

/// <summary>
/// A node with a core, a disk and a state machine. It drives the core like the real server, in the order that <see cref="Ready"/> requires.
/// Each step takes time, and between two steps the node can crash or pause.
/// </summary>
internal sealed class SimulatedNode(
    NodeId id,
    Membership initial,
    SimulatedWorld world,
    IReadOnlyList<SimulatedNode> cluster,
    Action<SimulatedNode> elected,
    Action<SimulatedNode> vulnerable,
    Sabotage sabotage
)
{
    private const int PendingMax = 64;
    private const long HealthyDiskDelayMax = 200;

    private readonly Queue<Input> _inbox = new();
    private readonly Queue<long> _pending = new();
    private readonly Dictionary<long, LogIndex> _reads = [];

    // The initial configuration given at startup.
    private Membership _initial = initial;
    private SimulatedManager? _manager;
    private Phase _phase;
    private Ready? _ready;
    private bool _isAwake;
    private bool _isPaused;

    private LogIndex _commitHandedOut;
    private Snapshot? _kept;
    private Snapshot? _arrived;

    // Durable from the first to the last step of an installation; a restart completes it.
    private Snapshot? _installing;
    private bool _isStateReplaced;

    // The earlier state for Revert.
    private (MemoryLogStore Disk, LogIndex Applied, ulong State, IReadOnlyList<ulong> Chain)? _copy;

    private enum Phase
    {
        Idle,

        /// <summary>Messages that need no sync have been sent; the write is in progress.</summary>
        Writing,

        /// <summary>The write is complete; the messages that depend on it have not been sent yet.</summary>
        Written,
    }

    public NodeId Id => id;

    public IReadOnlyList<SimulatedNode> Cluster => cluster;

    public MemoryLogStore Disk { get; private set; } = new();

    /// <summary>A real file with the same content as <see cref="Disk"/>, or null. It decides whether a write survives a crash.</summary>
    public SimulatedLogFile? LogFile { get; init; }

    /// <summary>Until this time, its log has no room for the leader's entries.</summary>
    public long FullUntil { get; set; }

    /// <summary>The identity of the log on <see cref="Disk"/>.</summary>
    public ulong LogId { get; private set; } = NewLogId(world.Random);

    /// <summary>The identity that the node reports to others.</summary>
    public ulong ShownLogId { get; private set; }

    /// <summary>Whether the node must not vote yet. Stored on disk.</summary>
    public bool IsVotingSuspended { get; private set; } = world.Parameters.BeginsHeldBack || !initial.IsVoter(id);

    /// <summary>Whether the node was started as a founding member of the cluster.</summary>
    public bool IsFounder => _initial.IsVoter(id);

    public bool HasHistory => Disk.HardState.Term > Term.Zero || Disk.LastIndex > LogIndex.Zero;

    /// <summary>The latest configuration known to this node, even if it is down.</summary>
    public Membership Membership => Core?.Membership ?? Disk.LatestMembership ?? _initial;

    /// <summary>Null while the node is down.</summary>
    public RaftNode? Core { get; private set; }

    /// <summary>Number of crashes. A crash cancels all planned actions.</summary>
    public int Life { get; private set; }

    public SimulatedDatabase Database { get; } = new();

    public LogIndex Applied => Database.Applied;

    /// <summary>Number of installed snapshots.</summary>
    public int SnapshotCount { get; private set; }

    /// <summary>The confirmed reads, for waiting clients.</summary>
    public HashSet<long> ReadsDone { get; } = [];

    public bool IsUp => Core is not null && !_isPaused;

    /// <summary>Whether clients' writes are waiting to be proposed.</summary>
    public bool HasPendingWrites => _pending.Count > 0;

    public void Start()
    {
        if (sabotage == Sabotage.InstallationForgottenAtCrash)
        {
            (_installing, _isStateReplaced) = (null, false);
        }

        if (_installing is { } unfinished)
        {
            ReplaceState(unfinished);
            BeginLogBehind(unfinished);
        }

        ShownLogId = ShownLogId == 0 || sabotage != Sabotage.VoterForgetsAndVotes ? LogId : ShownLogId;
        var isVotingSuspended = IsVotingSuspended && ShownLogId == LogId;
        _manager = world.Parameters.ChangesMembers
            ? new(this, _initial, world.Parameters, world.Random, world.Trace, world.Checker, world.Network, sabotage)
            : null;
        world.Trace.Add("start", id, number: Applied.Value);
        var commit = sabotage == Sabotage.RestartCommitsAll ? Disk.LastIndex : Applied;
        Core = new(
            id,
            ShownLogId,
            _initial,
            isVotingSuspended,
            Disk.HardState,
            Disk,
            commit,
            world.Parameters.Options,
            new(world.Random.Next())
        );
        _commitHandedOut = commit;
        world.Checker.OnStart(this);
        PlanTick(world.Random.NextInt64(SimulationParameters.TickLengthMin, SimulationParameters.TickLengthMax + 1), Life);
    }

    /// <summary>Loses everything that is not on disk. A write in progress is either completed or lost.</summary>
    public void Crash()
    {
        world.Trace.Add(_phase == Phase.Idle ? "crash" : $"crash while {_phase}", id);
        Life++;
        var interrupted = _phase == Phase.Writing ? _ready : null;
        if (LogFile?.CutPower(interrupted, Disk) ?? (interrupted is not null && world.Random.Next(2) == 0))
        {
            Write(interrupted!);
        }

        Core = null;
        _phase = Phase.Idle;
        _ready = null;
        _isAwake = false;
        _isPaused = false;
        _inbox.Clear();
        _pending.Clear();
        _reads.Clear();
        _kept = null;
        _arrived = null;

        // After a crash, the database file may lack applied entries.
        Database.Crash(kept: new(world.Random.NextInt64(Database.Durable.Value, Applied.Value + 1)));
        BreakDisk();
        world.Checker.OnCrash(this);
    }

    /// <summary>
    /// After a crash, the machine returns with a new disk. It may start as a founding member again as long as another one remembers the
    /// cluster. Otherwise, the operator makes it join, because it would create a new cluster.
    /// </summary>
    /// <param name="isReleased">Whether the node wrongly assumes that the cluster is new, and allows itself to vote.</param>
    public void Wipe(bool isReleased)
    {
        world.Trace.Add("loses its disk", id);
        var lost = LogId;
        Disk = new();
        LogFile?.Wipe();
        LogId = NewLogId(world.Random);
        IsVotingSuspended = !isReleased;
        _initial = cluster.Any(n => n.IsFounder && n.HasHistory) ? _initial : Membership.Empty;
        Database.Replace(LogIndex.Zero, state: 0);
        (_installing, _isStateReplaced) = (null, false);
        world.Checker.OnWiped(this, lost);
        world.Network.DeliverLastWords(id);
    }

    /// <summary>After a crash, returns to the state of an earlier crash, or saves the current one for later.</summary>
    public void Revert()
    {
        if (_installing is not null)
        {
            return;
        }

        if (_copy is not { } copy || world.Random.Next(3) == 0)
        {
            _copy = (Disk.Copy(), Applied, Database.State, world.Checker.ChainOf(this, Disk.LastIndex));
            return;
        }

        world.Trace.Add("reverts to", id, number: copy.Disk.LastIndex.Value);
        Disk = copy.Disk.Copy();
        Database.Replace(copy.Applied, copy.State);
        world.Checker.OnReverted(this, copy.Chain);
    }

    /// <summary>Allows the node to vote, because its log is new in a new cluster.</summary>
    public void AllowVoting()
    {
        IsVotingSuspended = false;
        Core!.AllowVoting();
    }

    /// <summary>Pauses the node like SIGSTOP. <see cref="Resume"/> then processes everything at once.</summary>
    public void Pause()
    {
        world.Trace.Add("pause", id);
        _isPaused = true;
    }

    public void Resume()
    {
        if (!_isPaused)
        {
            return;
        }

        world.Trace.Add("resume", id);
        _isPaused = false;
        if (_phase == Phase.Written)
        {
            Finish();
        }

        WakeUp();
    }

    /// <summary>Adds an input to the inbox. It is lost if the node is down.</summary>
    public void Receive(Input input)
    {
        if (Core is not null)
        {
            _inbox.Enqueue(input);
            WakeUp();
        }
    }

    private void PlanTick(long length, int life) => world.Clock.After(length, () =>
        {
            if (life == Life)
            {
                Receive(Input.TimePassed.Instance);
                PlanTick(length, life);
            }
        });

    /// <summary>Schedules an action. A crash cancels it.</summary>
    private void Plan(long delayMax, Action action)
    {
        var life = Life;
        world.Clock.After(world.Random.NextInt64(1, delayMax), () =>
        {
            if (life == Life)
            {
                action();
            }
        });
    }

    private void WakeUp()
    {
        if (!_isAwake && !_isPaused && _phase == Phase.Idle)
        {
            _isAwake = true;
            Plan(100, Work);
        }
    }

    private void Work()
    {
        _isAwake = false;
        if (_isPaused || _phase != Phase.Idle)
        {
            return;
        }

        if (_isStateReplaced)
        {
            if (Core!.HasReady)
            {
                ProcessReady(Core.TakeReady());
                return;
            }

            FinishInstallation(_installing!);
        }

        BeginInstallation();

        // Usually process all waiting inputs, like the real server.
        for (
            var count = world.Random.Next(3) == 0 ? world.Random.Next(1, 4) : _inbox.Count;
            count > 0 && _inbox.TryDequeue(out var input);
            count--
        )
        {
            var role = Core!.Role;
            Take(input);
            world.Checker.OnStep(this);
            if (Core.Conflict is { } conflict)
            {
                world.Trace.Add("conflicts with the cluster", id, number: conflict.Index.Value);
                world.Checker.OnConflict();
                Crash();
                return;
            }

            if (Core.Role == Role.Leader && role != Role.Leader)
            {
                elected(this);
            }
        }

        Apply();
        Propose();
        if (Core!.HasReady)
        {
            ProcessReady(Core.TakeReady());
        }
        else
        {
            CutLog();
            if (HasWork)
            {
                WakeUp();
            }
        }
    }

    private bool HasWork => Core!.HasReady || _inbox.Count > 0 || _isStateReplaced || (_arrived is not null && _installing is null);

    private void Take(Input input)
    {
        switch (input)
        {
            case Input.TimePassed:
                Core!.IsFull = world.Clock.Now < FullUntil;
                Core.IsLeaderDisconnected =
                    world.Parameters.NoticesDisconnects
                    && Core.Leader is { } followed
                    && (cluster[followed.Value].Core is null || !world.Network.IsConnected(id, followed));
                var mayAct = Core.TicksUntilDue == 1 || Core.HasReady;
                Core.Tick();
                world.Checker.OnTick(this, mayAct);
                _manager?.Tick();
                break;
            case Input.Peer m:
                world.Trace.Add("takes", id, m.Message);
                Core!.Step(Receive(m.Message));
                break;
            case Input.Write m when Core!.Role == Role.Leader:
                if (_pending.Count < PendingMax)
                {
                    _pending.Enqueue(m.Command);
                }

                break;
            case Input.Write m:
                if (!m.IsForwarded && Core!.Leader is { } leader)
                {
                    world.Network.Send(id, leader, m with { IsForwarded = true });
                }

                break;
            case Input.Read m:
                BeginRead(m.Context);
                break;
            case Input.Transfer m:
                world.Trace.Add("transfers to", id, number: m.Target.Value);
                Core!.TransferLeadership(m.Target);
                break;
            case Input.Change m:
                _manager!.Request(m.Requested);
                break;
            case Input.SnapshotRequest m when _installing is null:
                world.Network.Send(id, m.From, new Input.SnapshotOffer(SnapshotFor(m.MinIndex)));
                break;
            case Input.SnapshotRequest:
                break;
            case Input.SnapshotOffer m:
                Fetch(m.Snapshot);
                break;
            default:
                throw new InvalidOperationException($"{input} has no rule");
        }
    }

    private void BeginRead(long context)
    {
        if (sabotage == Sabotage.ReadsUnconfirmed && Core!.Role == Role.Leader)
        {
            world.Checker.OnRead(this, Core.CommitIndex, world.Checker.Committed);
            ReadsDone.Add(context);
        }
        else if (Core!.RequestRead(context))
        {
            _reads.Add(context, world.Checker.Committed);
        }
    }

    private void Propose()
    {
        if (Core!.Role != Role.Leader)
        {
            _pending.Clear();
        }

        // The real server executes a command before it proposes it, so there is only one at a time.
        while (_pending.Count > 0 && _installing is null && (world.Parameters.IsPipelined || Core.LastIndex == Applied))
        {
            var command = _pending.Peek();
            var data = new byte[sizeof(long) + world.Random.Next(100)];
            BinaryPrimitives.WriteInt64LittleEndian(data, command);
            if (!Core.TryPropose(Core.Term, Core.LastIndex.Next, data))
            {
                return;
            }

            _pending.Dequeue();
            world.Trace.Add("proposes", id, number: command);
            world.Checker.OnStep(this);
        }
    }

    private void ProcessReady(Ready ready)
    {
        world.Checker.OnReady(this, ready);
        _ready = ready;
        Send(ready.MessagesBeforeSync);
        Send(ready.Messages.Where(LeavesTooEarly));

        if (!ready.MustSync)
        {
            Finish();
            return;
        }

        _phase = Phase.Writing;
        if (ready.HardState is not null)
        {
            vulnerable(this);
        }

        Plan(world.Network.IsHealthy ? HealthyDiskDelayMax : world.Parameters.DiskDelayMax, () =>
        {
            LogFile?.Log.Append(ready.HardState, ready.Entries);
            Write(ready);
            _phase = Phase.Written;
            Plan(50, () =>
            {
                if (_phase == Phase.Written && !_isPaused)
                {
                    Finish();
                }
            });
        });
    }

    private void Write(Ready ready)
    {
        world.Trace.Add("writes", id, number: ready.Entries.Count);
        Disk.Write(ready.HardState, ready.Entries);
        world.Checker.OnWritten(this);
    }

    private void Finish()
    {
        var ready = _ready!;
        _ready = null;
        _phase = Phase.Idle;
        Send(ready.Messages.Where(m => !LeavesTooEarly(m)));
        Core!.Advance();
        world.Checker.OnStep(this);
        _commitHandedOut = sabotage == Sabotage.UncommittedApplied ? Disk.LastIndex : LogIndex.Max(_commitHandedOut, ready.CommitIndex);
        if (ready.SnapshotWanted is { } minIndex && Core.Leader is { } leader)
        {
            // Any node can provide a snapshot, as long as no disk reverts.
            var giver =
                world.Random.Next(3) == 0 && sabotage != Sabotage.DiskReverts ? cluster[world.Random.Next(cluster.Count)].Id : leader;
            world.Network.Send(id, giver, new Input.SnapshotRequest(id, minIndex));
        }

        foreach (var read in ready.Reads)
        {
            if (_reads.Remove(read.Context, out var committed))
            {
                world.Trace.Add("reads at", id, number: read.Index.Value);
                world.Checker.OnRead(this, read.Index, committed);
                ReadsDone.Add(read.Context);
            }
        }

        Apply();
        if (!Core.HasReady)
        {
            CutLog();
        }

        if (HasWork)
        {
            WakeUp();
        }
    }

    private void Apply()
    {
        // Applying may be delayed until the next tick. It is impossible while the database is being replaced.
        if (_installing is not null || world.Random.Next(5) == 0)
        {
            return;
        }

        while (Applied < _commitHandedOut)
        {
            Database.Apply(Disk[Applied.Next]);
            world.Checker.OnApplied(this);
        }

        if (world.Random.Next(10) == 0)
        {
            Database.MarkDurable();
        }
    }

    /// <summary>
    /// Compacts the log up to a random index that the state machine has durably applied. Must not run while a write is in progress.
    /// </summary>
    private void CutLog()
    {
        var limit = sabotage == Sabotage.LogCutBeyondDurable ? Applied : Database.Durable;
        if (_installing is null && limit > Disk.BaseIndex && world.Random.Next(1000) < world.Parameters.CutPermille)
        {
            Disk.CutTo(new(world.Random.NextInt64(Disk.BaseIndex.Value + 1, limit.Value + 1)));
            LogFile?.Log.Trim(Disk.BaseIndex, tailEntriesMax: 0, tailBytesMax: 0);
            world.Trace.Add("cuts its log to", id, number: Disk.BaseIndex.Value);
        }
    }

    /// <summary>Returns an existing snapshot if it is sufficient, like the real server.</summary>
    private Snapshot SnapshotFor(LogIndex minIndex)
    {
        if (_kept is null || _kept.Index < minIndex || world.Random.Next(3) == 0)
        {
            var index = sabotage == Sabotage.SnapshotIndexWrong ? Disk.LastIndex : Applied;
            _kept = new(
                index,
                Disk.TermAt(index),
                Database.State,
                Disk.MembershipAt(index),
                [.. Database.Commands],
                Core!.Term,
                world.Checker.ChainOf(this, index)
            );
        }

        return _kept;
    }

    /// <summary>Fetches a snapshot. This takes time, and the cluster continues in the meantime.</summary>
    private void Fetch(Snapshot snapshot)
    {
        // The snapshot was created in a later term, so it may contain entries that the leader known to this node never had.
        if (snapshot.CreatedIn > Disk.HardState.Term)
        {
            return;
        }

        Plan(world.Network.IsHealthy ? HealthyDiskDelayMax : world.Parameters.SnapshotDelayMax, () =>
        {
            _arrived = snapshot;
            WakeUp();
        });
    }

    private void BeginInstallation()
    {
        if (_arrived is not { } snapshot || _installing is not null)
        {
            return;
        }

        _arrived = null;
        if (snapshot.Index <= Applied || !Core!.MayInstall(snapshot.Index, snapshot.Term))
        {
            world.Trace.Add("discards a snapshot", id, number: snapshot.Index.Value);
            return;
        }

        world.Trace.Add("installs a snapshot", id, number: snapshot.Index.Value);
        _installing = snapshot;
        vulnerable(this);
        var delayMax = world.Network.IsHealthy ? HealthyDiskDelayMax : world.Parameters.DiskDelayMax;
        Plan(delayMax, () =>
        {
            ReplaceState(snapshot);
            Plan(delayMax, () =>
            {
                _isStateReplaced = true;
                WakeUp();
            });
        });
    }

    private void ReplaceState(Snapshot snapshot)
    {
        world.Trace.Add("replaces its state", id, number: snapshot.Index.Value);
        Database.Replace(snapshot.Index, snapshot.State);
        Database.Commands.Clear();
        Database.Commands.UnionWith(snapshot.Commands);
        world.Checker.OnApplied(this);
    }

    private void FinishInstallation(Snapshot snapshot)
    {
        BeginLogBehind(snapshot);
        Core!.SnapshotInstalled(snapshot.Index);
        _commitHandedOut = LogIndex.Max(_commitHandedOut, snapshot.Index);
        world.Checker.OnStep(this);
    }

    private void BeginLogBehind(Snapshot snapshot)
    {
        world.Trace.Add("begins its log behind", id, number: snapshot.Index.Value);
        if (sabotage == Sabotage.ForeignTailKept)
        {
            Disk.InstallBaseBelow(snapshot.Index, snapshot.Term, snapshot.Membership);
        }
        else
        {
            Disk.InstallBase(snapshot.Index, snapshot.Term, snapshot.Membership);
            LogFile?.Log.InstallBase(snapshot.Index, snapshot.Term, snapshot.Membership);
        }

        (_installing, _isStateReplaced) = (null, false);
        SnapshotCount++;
        world.Checker.OnLogBegins(this, snapshot);
    }

    private bool LeavesTooEarly(Message message) =>
        sabotage switch
        {
            Sabotage.MessagesBeforeWrite => true,
            Sabotage.VotesBeforeWrite => message is RequestVote or RequestVoteResponse,
            _ => false,
        };

    private void Send(IEnumerable<Message> messages)
    {
        foreach (var message in messages)
        {
            world.Checker.OnSent(this, message);
            world.Network.Send(id, message.To, new Input.Peer(Claim(message)));
        }
    }

    private Message Claim(Message message) =>
        (sabotage, message) switch
        {
            (Sabotage.AbstainersCounted, AppendEntriesAccepted m) => m with { MayVote = true },
            (Sabotage.AbstainersCounted, AppendEntriesRejected m) => m with { MayVote = true },
            _ => message,
        };

    private Message Receive(Message message) =>
        sabotage == Sabotage.LostLogsCounted
        && message is Answer answer
        && Membership.Find(answer.From) is { LogId: not 0 and var recorded }
            ? answer with
            {
                LogId = recorded,
            }
            : message;

    private static ulong NewLogId(Random random) => (ulong)random.NextInt64() | 1;

    private void BreakDisk()
    {
        if (sabotage == Sabotage.HardStateLostAtCrash)
        {
            Disk.ForgetHardState();
        }
        else if (sabotage == Sabotage.SyncedEntriesLostAtCrash && Disk.LastIndex > Applied)
        {
            Disk.DropFrom(Applied.Next);
        }
    }
}
