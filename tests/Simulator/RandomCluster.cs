using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Host;
using DistDb.Node.Raft;
using DistDb.Node.Requests.Reads;
using DistDb.Tests.Support.Sql;
using Microsoft.Extensions.Logging;

namespace DistDb.Tests.Simulator;

/// <summary>The cluster of a <see cref="Simulation"/>: how its nodes are started, and how clients reach them.</summary>
internal sealed class RandomCluster : SimulatedCluster
{
    /// <summary>The events for bad files, damaged copies, and entries with another effect than on their leader.</summary>
    private static readonly int[] _badFileEvents = [424, 428, 430, 446, 447];

    /// <summary>A node has seen the change to the current protocol.</summary>
    private const int ProtocolEvent = 465;

    /// <summary>The errors that a valid request may get because of a fault or a limit.</summary>
    private static readonly FailureCode[] _usualErrors =
    [
        FailureCode.Timeout,
        FailureCode.Overloaded,
        FailureCode.NoQuorum,
        FailureCode.OutcomeUnknown,
        FailureCode.Repairing,
        FailureCode.NotReady,
        FailureCode.DiskFull,
        FailureCode.Cancelled,
    ];

    private readonly SortedDictionary<int, ClusterSettings> _members = [];
    private readonly List<EventLoop.Event> _resting = [];
    private TimeSpan _rushedAt;
    private long _lastNumber;

    public RandomCluster(SimulationSettings settings)
    {
        (Settings, Promises) = (settings, new(this));
        Network.Sending += Promises.CheckMessage;
        Add(SettingsFor(settings.BeginsAlone ? 1 : settings.VoterCount));
        while (Machines.Count < settings.VoterCount)
        {
            _ = settings.BeginsAlone ? AddJoining(isReadReplica: false) : Add(SettingsFor(settings.VoterCount));
        }
    }

    /// <summary>Raised with a node whose outbox no longer counts, because its folder is lost or it leaves the cluster.</summary>
    public event Action<int>? OutboxLost;

    /// <summary>The databases that exist throughout.</summary>
    public static IReadOnlyList<string> Databases { get; } = ["main", "a", "b"];

    /// <summary>The clients are applications that contain a node, so they need no token.</summary>
    public static Caller Client { get; } = new(ClientAddress.Application, Token: null);

    public SimulationSettings Settings { get; }

    public PromiseChecker Promises { get; }

    public Random Random => Loop.Random;

    public TimeSpan RequestTimeout => Settings.Replication.RequestTimeout;

    /// <summary>An entry at which all tables exist.</summary>
    public LogIndex SetUpAt { get; set; }

    /// <summary>
    /// Whether a file was deleted or changed, or a write was not deterministic, so that nodes may find differences or damage.
    /// </summary>
    public bool HasChangedFiles { get; set; }

    /// <summary>Whether a page of a file was changed without its checksum, so that statements may report damage.</summary>
    public bool HasDamagedFiles { get; set; }

    /// <summary>Whether a bug was injected, so that statements may fail with <see cref="FailureCode.Internal"/>.</summary>
    public bool HasBugs { get; set; }

    /// <summary>The machines of the nodes that belong to the cluster, or are joining it.</summary>
    public IReadOnlyList<SimulatedMachine> Members => [.. _members.Keys.Select(id => Machines[id])];

    /// <summary>The members that are no read replicas.</summary>
    public IReadOnlyList<SimulatedMachine> Voters => [.. Members.Where(machine => !_members[machine.Id].IsReadReplica)];

    /// <summary>See <see cref="SimulationResult.Counts"/>.</summary>
    public SortedDictionary<string, int> Counts { get; } = new(StringComparer.Ordinal);

    /// <summary>A statement without parameters.</summary>
    public static Statement Sql(string sql) => TestDatabase.Sql(sql);

    /// <summary>A client's write, which is a transaction if it has several statements.</summary>
    public static WriteCommand Write(string database, params IReadOnlyList<string> statements) =>
        new()
        {
            Database = database,

            // As in the API. Without counters, a node does not notice which key an offline write has generated.
            Statements = [.. statements.Select((sql, i) => Sql(sql) with { Counters = i == 0 ? new(0, 0) : null })],
            IsTransaction = statements.Count > 1,
            Caller = Client,
        };

    /// <summary>A client's operation.</summary>
    public static WriteCommand Write(Operation operation) => new() { Operation = operation, Caller = Client };

    /// <summary>Also takes a bad file for a failure if no fault explains it. Otherwise its repair would hide the bug.</summary>
    public override void Log(int node, LogLevel level, EventId kind, string message, Exception? exception)
    {
        base.Log(node, level, kind, message, exception);
        Promises.OnEvent(Machines[node], kind.Id);
        if (kind.Id == ProtocolEvent)
        {
            Count("change of the protocol");
        }

        var isFalseAlarm = !HasDamagedFiles && message.Contains("wrong checksum", StringComparison.Ordinal);
        if (isFalseAlarm || (!HasChangedFiles && _badFileEvents.Contains(kind.Id)))
        {
            Failures.Add((node, message));
        }
    }

    /// <summary>A number that no other client gets.</summary>
    public long NextNumber() => ++_lastNumber;

    /// <summary>Counts an occurrence.</summary>
    public void Count(string what) => Counts[what] = Counts.GetValueOrDefault(what) + 1;

    /// <summary>Until when a client may hold a transaction open without using it. Writes to its database may wait for that.</summary>
    public TimeSpan HeldUntil
    {
        get => WaitingHolderCount > 0 && field < Loop.Now ? Loop.Now : field;
        set => field = value > field ? value : field;
    }

    /// <summary>The number of lock holders that are waiting for another node. They extend <see cref="HeldUntil"/>.</summary>
    public int WaitingHolderCount { get; set; }

    /// <summary>How often an operator has reset the log's time, which is accepted only if that time is ahead of the clocks.</summary>
    public int TimeResetCount { get; set; }

    /// <summary>Waits for a random time.</summary>
    public Task PauseAsync(double secondsMax) => Loop.DelayAsync(Loop.Draw(TimeSpan.FromSeconds(secondsMax)));

    /// <summary>Lets a client wait for a random time, or until the next <see cref="RushAsync"/>.</summary>
    /// <param name="secondsMax">The limit just after a rush. It grows from there, because a long wait needs few requests.</param>
    public async Task RestAsync(double secondsMax)
    {
        secondsMax = Math.Min(5, secondsMax * (Settings.PauseFactor + (Loop.Now - _rushedAt).TotalSeconds));
        var rest = new TaskCompletionSource();
        var end = Loop.Schedule(Loop.Draw(TimeSpan.FromSeconds(secondsMax)), () => rest.TrySetResult());
        _resting.Add(end);
        await rest.Task;
        _resting.Remove(end);
    }

    /// <summary>
    /// Wakes most clients, and returns while their requests are under way. A request takes a hundredth of its client's pause, so a fault at
    /// a random time would rarely hit one.
    /// </summary>
    public Task RushAsync(int percent = 75)
    {
        _rushedAt = Loop.Now;
        foreach (var end in _resting.Where(_ => Random.Next(100) < percent))
        {
            Loop.Schedule(Loop.Draw(TimeSpan.FromMilliseconds(2)), end.Action!);
        }

        return PauseAsync(Random.Pick(0.003, 0.008, 0.03));
    }

    /// <summary>Ends the run at once, because a promise is broken.</summary>
    public void Fail(string finding) => Loop.Fail(new FindingException(finding));

    /// <summary>Adds the machine of a node that will join the cluster.</summary>
    public SimulatedMachine AddJoining(bool isReadReplica) =>
        Add(
            new(new Dictionary<NodeId, Uri> { [new(Machines.Count)] = AddressOf(Machines.Count) })
            {
                IsJoining = true,
                IsReadReplica = isReadReplica,
            }
        );

    /// <summary>Starts a node as with <c>--rebuild</c> from now on.</summary>
    public void Rebuild(SimulatedMachine machine) => _members[machine.Id] = _members[machine.Id] with { IsJoining = true };

    /// <summary>Whether a node would found a cluster alone if it had an empty folder.</summary>
    public bool IsFounder(SimulatedMachine machine) => _members[machine.Id] is { IsJoining: false, Nodes.Count: 1 };

    /// <summary>Takes note that a node was removed, so that it is not started again.</summary>
    public void Remove(SimulatedMachine machine) => _members.Remove(machine.Id);

    /// <summary>Raises <see cref="OutboxLost"/>.</summary>
    public void LoseOutbox(SimulatedMachine machine) => OutboxLost?.Invoke(machine.Id);

    /// <summary>The folder of a node's log archive, which is not on its disk.</summary>
    public string ArchiveOf(SimulatedMachine machine) => Path.Combine(Folder, $"archive-{machine.Id}");

    /// <summary>Starts a member's process, unless it runs.</summary>
    public async Task StartAsync(SimulatedMachine machine)
    {
        await machine.Ended;
        var options = Settings.Replication with { Log = Settings.Replication.Log with { Storage = Promises.LogOptionsOf(machine) } };
        if (Settings.Archives)
        {
            machine.Archive = new(ArchiveOf(machine), TimeSpan.FromSeconds(3));
        }

        if (Settings.BeginsPostponed && machine.Id == 0 && SetUpAt == LogIndex.Zero)
        {
            options = options with { Maintenance = options.Maintenance with { PostponesUpgrade = true } };
        }

        if (_members.TryGetValue(machine.Id, out var settings))
        {
            await machine.StartAsync(settings, options, Settings.CreateDatabaseOptions(machine.Id));
        }
    }

    /// <summary>The process of a random member that runs. Waits until there is one.</summary>
    /// <param name="isWanted">Selects the machines; null for all.</param>
    public async Task<SimulatedProcess> DrawProcessAsync(Func<SimulatedMachine, bool>? isWanted = null)
    {
        while (true)
        {
            if (Members.Where(machine => machine.Node is not null && isWanted?.Invoke(machine) != false).ToList() is { Count: > 0 } running)
            {
                return Random.Pick(running).Process!;
            }

            await PauseAsync(0.2);
        }
    }

    /// <summary>Sends a write to a process.</summary>
    /// <param name="process">The process.</param>
    /// <param name="write">The write.</param>
    /// <param name="expected">The errors that it may get besides the usual ones.</param>
    /// <returns>Null if the process was killed.</returns>
    public async Task<WriteResult?> WriteAsync(SimulatedProcess process, WriteCommand write, params FailureCode[] expected)
    {
        var start = Promises.Begin(process, write.Database);
        var result = await process.RequestAsync(node => node.Writes.WriteAsync(write, RequestTimeout, null, default));
        Promises.CheckWrite(start, write, result);
        return Judge(process, write, result, expected);
    }

    /// <summary>Like <see cref="WriteAsync"/>, with <c>"offline": true</c>.</summary>
    public async Task<WriteResult?> WriteOfflineAsync(SimulatedProcess process, WriteCommand write, params FailureCode[] expected)
    {
        var result = await process.RequestAsync(node => node.Offline.Writer.WriteAsync(write, RequestTimeout, memory: null));
        if (result is WriteResult.Tentative && !process.IsKilled)
        {
            Promises.CheckOfflineWrite(Machines[process.Id]);
        }
        else if (result is WriteResult.Done { Index: var index })
        {
            Promises.CheckOfflineCommit(process, index);
        }

        return Judge(process, write, result, expected);
    }

    /// <summary>Sends a write with a new idempotency key to random nodes, until one of them reports success.</summary>
    /// <param name="write">The write.</param>
    /// <param name="isWanted">Selects the machines; null for all.</param>
    public async Task<WriteResult.Done> PersistAsync(WriteCommand write, Func<SimulatedMachine, bool>? isWanted = null)
    {
        write = write.Operation is null ? write with { IdempotencyKey = $"write-{NextNumber()}" } : write;
        while (true)
        {
            if (await WriteAsync(await DrawProcessAsync(isWanted), write) is WriteResult.Done done)
            {
                return done;
            }

            await PauseAsync(0.2);
        }
    }

    /// <summary>Sends a query to a process, and reads all its rows.</summary>
    /// <returns>Null if it has failed with a usual error, or the process was killed.</returns>
    /// <exception cref="FindingException">It has failed with another error.</exception>
    public async Task<QueryResult.Done?> QueryAsync(SimulatedProcess process, string database, string sql, ReadConsistency consistency)
    {
        var start = Promises.Begin(process, database);
        var result = await process.RequestAsync(node => ReadAsync(node, database, sql, consistency));
        if (result is QueryResult.Done { Index: var index } && !consistency.IsTentative)
        {
            Promises.CheckRead(start, consistency, index);
        }

        if (sql == FileDamage.Look && (result as QueryResult.Done)?.Rows.Rows.Any(row => row[0].Text == FileDamage.FlippedNote) == true)
        {
            throw new FindingException($"Node {process.Id} has returned a byte that its disk has changed in {database}.");
        }

        Judge(process, sql, (result as QueryResult.NotDone)?.Failure);
        return result as QueryResult.Done;
    }

    /// <summary>One of the levels that see all acknowledged writes.</summary>
    public ReadConsistency DrawLinearizable() => new(IsStrong: true) { MayUseLease = Settings.UsesLeases && Random.Next(4) > 0 };

    /// <summary>Sends a strong query to random nodes, until one of them answers it.</summary>
    public async Task<QueryResult.Done> QueryUntilDoneAsync(string database, string sql)
    {
        while (true)
        {
            if (await QueryAsync(await DrawProcessAsync(), database, sql, new(IsStrong: true)) is { } done)
            {
                return done;
            }

            await PauseAsync(0.2);
        }
    }

    /// <summary>Runs a query, and reads all its rows.</summary>
    public async Task<QueryResult> ReadAsync(ClusterNode node, string database, string sql, ReadConsistency consistency)
    {
        node.Recorder.Add(ClientAddress.Application, token: null, database, sql);
        var result = await node.Reads.QueryAsync(database, Sql(sql), consistency, new(RequestTimeout) { Caller = Client }, default);
        if (result is not QueryResult.Begun(var index, var first, var rest))
        {
            return result;
        }

        using (rest)
        {
            var rows = first.Rows.ToList();
            while (await rest.NextAsync() is var batch)
            {
                if (batch.Failure is { } failure)
                {
                    return new QueryResult.NotDone(failure);
                }

                rows.AddRange(batch.Rows);
                if (batch.IsLast)
                {
                    break;
                }
            }

            return new QueryResult.Done(index, first with { Rows = rows });
        }
    }

    /// <summary>Records the result of a write, and returns it.</summary>
    /// <inheritdoc cref="Judge(SimulatedProcess, string, Failure?, FailureCode[])" path="/exception"/>
    public WriteResult? Judge(SimulatedProcess process, WriteCommand write, WriteResult? result, params FailureCode[] expected)
    {
        var request = write.Operation?.ToString() ?? $"{write.Database}: {string.Join("; ", write.Statements.Select(s => s.Sql))}";
        Judge(process, request, (result as WriteResult.NotDone)?.Failure, expected);
        return result;
    }

    /// <summary>Records the end of a request.</summary>
    /// <exception cref="FindingException">The error is neither usual nor expected.</exception>
    public void Judge(SimulatedProcess process, string request, Failure? failure, params FailureCode[] expected)
    {
        var answer = process.IsKilled ? "no answer" : failure?.Code.ToString() ?? "ok";
        Count($"answer: {answer}");
        Timeline.AddDetail([(byte)(failure?.Code ?? 0)], () => ("client", $"at node {process.Id}, {request}: {answer} {failure?.Detail}"));
        var isOfDamage =
            HasDamagedFiles && failure is { Code: FailureCode.SqlError } && failure.Detail.Contains("is damaged", StringComparison.Ordinal);
        var isOfBug = HasBugs && failure?.Code == FailureCode.Internal;
        if (failure is not null && !process.IsKilled && !isOfDamage && !isOfBug && !_usualErrors.Concat(expected).Contains(failure.Code))
        {
            throw new FindingException($"Node {process.Id} has answered {failure.Code} to {request}: {failure.Detail}");
        }
    }

    /// <summary>The databases of which an operator has chosen one file. That discards their change feeds.</summary>
    public HashSet<string> Kept { get; } = [];

    /// <summary>Ends the run as soon as some work fails, so that the timeline ends with its cause.</summary>
    public async Task FailFastAsync(Task work)
    {
        try
        {
            await work;
        }
        catch (Exception e)
        {
            Loop.Fail(e);
        }
    }

    private SimulatedMachine Add(ClusterSettings settings)
    {
        var machine = AddMachine(clockRate: Random.Pick(1, 1, 0.9, 1.1));
        machine.Disk.CapacityBytes = Settings.DiskBytes ?? machine.Disk.CapacityBytes;
        machine.Disk.Synced = new(machine.Folder.Path);
        _members[machine.Id] = settings;
        Promises.Add(machine);
        return machine;
    }
}
