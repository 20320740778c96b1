using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Host;
using DistDb.Node.Raft;
using DistDb.Node.Repair.Integrity;
using DistDb.Node.Requests.Readiness;
using DistDb.Node.Requests.Reads;
using DistDb.Node.Transport;
using DistDb.Tests.Simulator.Workloads;
using DistDb.Tests.Support;

namespace DistDb.Tests.Simulator;

/// <summary>
/// One random run of a cluster of real nodes (docs/testing.md). While clients work, the cluster goes through a few rounds of faults, and
/// must recover after each. In the end, the clients' histories are checked, and the replicas must be identical.
/// </summary>
internal sealed class Simulation
{
    /// <summary>One seed in this many has the trial with a lock holder whose disk hangs, which adds up to 20 s of virtual time.</summary>
    private const int HangingHolderRarity = 8;

    /// <summary>The longest that a healthy cluster may need to repair and catch up with everything.</summary>
    private static readonly TimeSpan _recoveryMax = TimeSpan.FromSeconds(90);

    /// <summary>The longest that a database with a majority of good copies may refuse writes.</summary>
    private static readonly TimeSpan _pauseMax = TimeSpan.FromSeconds(2);

    /// <summary>The same if only single files of the leader hang, on a clock that is slow.</summary>
    private static readonly TimeSpan _hangingFileMax = TimeSpan.FromSeconds(20);

    private readonly RandomCluster _cluster;
    private readonly ProbeWorkload _probe;
    private readonly ResumptionWorkload _chain;
    private readonly Nemesis _nemesis;
    private readonly FileDamage _damage;
    private readonly Workload[] _workloads;

    // Whether a database may need an operator to recover from this round. All others must heal by themselves.
    private Func<string, bool> _needsOperator = _ => false;

    private Simulation(RandomCluster cluster)
    {
        (_cluster, _nemesis) = (cluster, new(cluster));
        _damage = new(cluster, _nemesis);

        // The workloads with offline writes resolve all conflicts of their databases.
        var databases = Random.Shuffled(RandomCluster.Databases);
        Workload[] all =
        [
            new ListWorkload(cluster),
            new BankWorkload(cluster),
            new LedgerWorkload(cluster, databases[0]),
            new BulkWorkload(cluster),
            new ReportWorkload(cluster),
            new DatabaseWorkload(cluster),
            new ShopWorkload(cluster),
            new TokenWorkload(cluster),
            new OperatorWorkload(cluster),
            new RetryWorkload(cluster),
            new AtomicityWorkload(cluster),
            new TicketWorkload(cluster, databases[1]),
            new StockWorkload(cluster, databases[2]),
            new ConflictWorkload(cluster),
            new WriteLockWorkload(cluster),
            new RowidWorkload(cluster, databases[0]),
            new BurstWorkload(cluster, databases[2]),
            new TakeOverWorkload(cluster, databases[1]),
        ];
        _workloads = [_probe = new(cluster), _chain = new(cluster), .. Random.Shuffled(all).Take(Random.Next(3, 11))];
    }

    private Random Random => _cluster.Random;

    private SimulatedMachine? Leader => _cluster.Voters.FirstOrDefault(machine => machine.Node?.Monitor.View.Role == Role.Leader);

    /// <summary>Runs a seed. It does not throw.</summary>
    public static async Task<SimulationResult> RunAsync(SimulationOptions options)
    {
        RandomCluster? cluster = null;
        Exception? failure = null;
        try
        {
            await EventLoop.RunAsync(options.Seed, async () =>
            {
                cluster = new(SimulationSettings.Draw(EventLoop.Current!.Random));
                cluster.Timeline.IsDetailed = options.IsDetailed;
                await new Simulation(cluster).RunAsync();
                await cluster.DisposeAsync();
                cluster.ThrowIfAnyNodeFailed();
            });
        }
        catch (Exception e) when (cluster is not null)
        {
            // The nodes are left as they are, because they may be unable to stop.
            failure = e;
            cluster.DeleteFiles();
        }

        return new(options, failure, cluster!.Timeline, cluster.Loop.Now, cluster.Counts);
    }

    private async Task RunAsync()
    {
        _cluster.Timeline.Add("run", $"{string.Join(", ", _workloads.Select(workload => workload.GetType().Name))}");
        _cluster.Timeline.Add("run", $"{_cluster.Settings.VoterCount} voters, a log of {_cluster.Settings.Replication.Log.TailEntriesMax}");
        _cluster.Timeline.AddDetail([], () => ("run", $"{_cluster.Settings}"));
        await SetUpAsync();
        using var stop = new CancellationTokenSource();
        var clients = Task.WhenAll(_workloads.SelectMany(workload => workload.Start(stop.Token)).Select(_cluster.FailFastAsync));
        for (var count = Random.Next(1, 4); count > 0; count--)
        {
            await (Random.Next(2) == 0 ? Random.Pick(ChangeLeadersAsync, WorkOfflineAsync)() : Task.CompletedTask);
            await Random.Pick(
                FaultsAsync,
                FaultsAsync,
                FaultsAsync,
                LagAsync,
                LagAsync,
                OutrunAsync,
                OutrunAsync,
                LoseDonorAsync,
                LoseDonorAsync,
                ReplaceDisksAsync,
                _cluster.Settings.BeginsAlone ? ReplaceDisksAsync : FaultsAsync,
                MissOutcomesAsync,
                MissOutcomesAsync,
                HangDatabasesAsync,
                MuteAsync,
                DamageAsync,
                DamageAsync,
                LoseEverywhereAsync,
                MisbehaveAsync,
                MisbehaveAsync,
                ChangeBalanceAsync,
                ChangeBalanceAsync,
                JoinAsync,
                LeaveAsync
            )();
            await RecoverAsync();
        }

        await (_cluster.Voters.Count > 2 && Random.Next(3) > 0 ? LoseHolderAsync() : Task.CompletedTask);
        Announce("The clients stop.");
        stop.Cancel();
        await _cluster.RushAsync(percent: 100);
        await WithinAsync(clients, "all clients have their answers", _recoveryMax);
        await (_cluster.Settings.OpenDatabasesMax < TenantsWorkload.TenantCount ? ServeTenantsAsync() : Task.CompletedTask);
        await (_cluster.Voters.Count > 2 ? ResumeAsync() : Task.CompletedTask);
        foreach (var workload in _workloads)
        {
            await WithinAsync(workload.CheckAsync(), $"{workload.GetType().Name} is checked", _recoveryMax);
        }

        if (_cluster.Voters.Count > 2 && Random.Next(HangingHolderRarity) == 0)
        {
            Announce("The disk of a lock holder hangs.");
            var hanging = new InterruptedTransaction(_cluster, () => Leader) { HangsDisk = true };
            await InterruptAsync(hanging, hanging.Name);
        }

        await CompareReplicasAsync();
    }

    private async Task SetUpAsync()
    {
        await Task.WhenAll(_cluster.Members.Select(_cluster.StartAsync));
        if (Random.Next(4) == 0)
        {
            Announce("The cluster is formed during faults.");
            await CauseFaultsAsync(pauseFactor: 0.2);
            await _nemesis.HealAsync(_cluster.Members);
        }

        await _cluster.UntilAsync(IsHealthy, "the cluster is formed");
        foreach (var database in RandomCluster.Databases)
        {
            await _cluster.PersistAsync(RandomCluster.Write(new CreateDatabaseOperation(database, IfNotExists: true)));
            string[] schema =
            [
                .. FileDamage.Schema,
                .. _workloads.Where(workload => workload.Databases.Contains(database)).SelectMany(workload => workload.Schema),
            ];
            _cluster.SetUpAt = (await _cluster.PersistAsync(RandomCluster.Write(database, schema))).Index;
        }

        if (Random.Next(4) == 0)
        {
            await _cluster.StartAsync(_cluster.AddJoining(isReadReplica: true));
            await RecoverAsync();
        }
    }

    /// <summary>Random faults, in some rounds with lost files on one node. Then a bare majority must work.</summary>
    private async Task FaultsAsync()
    {
        Announce("A round of faults begins.");
        var loser = Random.Next(3) == 0 ? Random.Pick(_cluster.Voters) : null;
        await CauseFaultsAsync();
        if (loser is not null)
        {
            await LoseFilesAsync(loser);
            await CauseFaultsAsync();
        }

        await RequireProgressAsync(excluded: loser);
    }

    /// <summary>Leaders change in quick succession, each in the middle of the clients' requests.</summary>
    private async Task ChangeLeadersAsync()
    {
        Announce("A round of short terms begins.");
        for (var count = Random.Next(1, 6); count > 0; count--)
        {
            await _cluster.PauseAsync(Random.Pick(0.01, 0.3));
            SimulatedMachine? leader = null;
            await _cluster.UntilAsync(() => (leader = Leader) is not null, "there is a leader");
            await _nemesis.DeposeAsync(leader!);
        }

        await RecoverAsync();
    }

    /// <summary>All nodes lose each other and fill their outboxes. While they submit them, some lose power or answers.</summary>
    private async Task WorkOfflineAsync()
    {
        Announce("A round without a majority begins.");
        var (members, network) = (_cluster.Members, _cluster.Network);
        await _cluster.RushAsync();
        members.ToList().ForEach(machine => _nemesis.Block(machine, members, isOutgoing: true, isIncoming: true));
        await _cluster.Loop.DelayAsync(TimeSpan.FromSeconds(1.5));
        for (var count = 0; count < 8; count++)
        {
            await _cluster.PauseAsync(0.3);
            await _cluster.RushAsync();
        }

        HashSet<int> submitting = [];
        network.Sending += Interrupt;
        await _nemesis.HealAsync(members);
        await _cluster.Loop.DelayAsync(TimeSpan.FromSeconds(1));
        network.Sending -= Interrupt;
        await _cluster.Loop.DelayAsync(TimeSpan.FromSeconds(Random.Pick(0.1, 3)));
        await RecoverAsync();

        void Interrupt(Letter letter)
        {
            if (letter.Message is ForwardedWrite { Command.Offline.TimeMs: not null } && submitting.Add(letter.From))
            {
                var machine = _cluster.Machines[letter.From];
                var fault = Random.Pick<Action>(
                    () => machine.Kill(losesPower: true),
                    () => _nemesis.Block(machine, members, isOutgoing: false, isIncoming: true),
                    () => _ = _cluster.RushAsync()
                );
                _cluster.Loop.Schedule(_cluster.Loop.Draw(TimeSpan.FromMilliseconds(5)), fault);
            }
        }
    }

    /// <summary>A node hears the others, but they do not hear it, for longer than it may stay ready.</summary>
    private Task MuteAsync()
    {
        Announce("A round with a mute node begins.");
        var mute = Random.Pick(_cluster.Members);
        _cluster.Network.Stalled.UnionWith(_cluster.Members.Select(other => (mute.Id, other.Id)));
        return _cluster.Loop.DelayAsync(TimeSpan.FromSeconds(5.5));
    }

    /// <summary>A node misses many writes. When it returns, the cluster needs it, because the others have faults in turn.</summary>
    private async Task LagAsync()
    {
        Announce("A round with a lagging node begins.");
        var voters = Random.Shuffled(_cluster.Voters);
        voters[0].Kill();
        await _cluster.PauseAsync(6);
        foreach (var restarted in voters.Skip(1).Where(_ => Random.Next(3) > 0))
        {
            restarted.Kill();
        }

        var fate = voters.Length > 2 ? Random.Pick(0, 1, 1, 2, 2) : 2;
        if (fate == 0)
        {
            await TemptLaggingAsync(voters);
            return;
        }

        if (Random.Next(2) == 0 && await InterruptAsync(voters[0], others: voters[1..]) is { } sender)
        {
            await RequireProgressAsync(excluded: sender, needed: voters[0]);
            return;
        }

        var excluded = fate == 1 ? voters[1] : null;
        await (excluded is null ? Task.CompletedTask : LoseFilesAsync(excluded));
        if (Random.Next(3) > 0)
        {
            // The others are connected when one of them breaks, but may not have compared their files yet.
            await _nemesis.HealAsync(voters[Random.Pick(0, 1, 1)..]);
            await _cluster.PauseAsync(0.5);
        }

        await RequireProgressAsync(excluded, needed: voters[0]);
    }

    /// <summary>
    /// A node misses so many writes that it needs a snapshot, and something goes wrong with that. The clients alone rarely write enough.
    /// </summary>
    private async Task OutrunAsync()
    {
        var tail = _cluster.Settings.Replication.Log.TailEntriesMax;
        if (_cluster.Voters.Count < 3 || tail > 100)
        {
            await LagAsync();
            return;
        }

        Announce("A round with a snapshot begins.");
        var voters = Random.Shuffled(_cluster.Voters);
        await LeaveBehindAsync(voters[..1]);
        await (
            Random.Next(3) == 0
                ? TemptLaggingAsync(voters)
                : RequireProgressAsync(excluded: await InterruptAsync(voters[0], others: voters[1..]), needed: voters[0])
        );
    }

    /// <summary>Kills some nodes, and writes until the others have deleted the entries that those need next.</summary>
    private async Task LeaveBehindAsync(SimulatedMachine[] machines)
    {
        var missed = _cluster.Running.Max(node => node.Monitor.View.LastLogIndex).Next;
        Array.ForEach(machines, machine => machine.Kill());

        // The count is limited, because a node may have reasons to keep its log.
        var countMax = 20 + _cluster.Settings.Replication.Log.TailEntriesMax;
        for (var count = 0; count < countMax && _cluster.Running.Any(node => node.Monitor.View.FirstLogIndex <= missed); count++)
        {
            await WithinAsync(WriteAllAsync(_ => true), "the others have written each database", _recoveryMax);
        }
    }

    /// <summary>
    /// Each node of a minority returns after a long absence, and replaces another one before it has its databases. Then a node that had
    /// them all the time loses its disk.
    /// </summary>
    private async Task RelieveAsync()
    {
        Announce("A round with several lagging nodes begins.");
        var voters = Random.Shuffled(_cluster.Voters);
        var count = (voters.Length - 1) / 2;
        await LeaveBehindAsync(voters[..count]);
        using var copies = _cluster.Network.Drop(letter => letter.Message is SnapshotOffer { Database: not DatabaseName.Cluster });
        foreach (var (lagging, leaving) in voters.Take(count).Zip(voters.Skip(count)))
        {
            await _nemesis.HealAsync([lagging]);
            var (last, end) = (_cluster.Running.Max(node => node.Monitor.View.LastLogIndex), _cluster.Loop.Now + TimeSpan.FromSeconds(15));
            await _cluster.UntilAsync(
                () => lagging.Node?.Monitor.View.LastLogIndex >= last || _cluster.Loop.Now > end,
                "it follows the log"
            );
            await LeaveBehindAsync([leaving]);
        }

        await _damage.LoseFolderAsync(voters[^1]);
    }

    /// <summary>
    /// A follower forwards writes, and then hears nothing while the log and the leader move on. It returns before their time limit, and
    /// must neither repeat nor deny those that were committed.
    /// </summary>
    private async Task MissOutcomesAsync()
    {
        if (Leader is not { } leader || _cluster.Voters.Count < 3)
        {
            await FaultsAsync();
            return;
        }

        Announce("A round with a node that misses the outcomes of its writes begins.");
        var deaf = Random.Pick([.. _cluster.Members.Except([leader])]);
        _nemesis.Block(deaf, _cluster.Members, isOutgoing: false, isIncoming: true);
        var writes = _cluster.FailFastAsync(_probe.InsertPatientlyAsync(deaf.Process!));
        await _cluster.RushAsync();
        await _cluster.PauseAsync(0.1);
        var missed = leader.Node!.Monitor.View.LastLogIndex;
        for (var count = Random.Pick(0, 20, 20); count > 0 && leader.Node.Monitor.View.FirstLogIndex <= missed; count--)
        {
            await WithinAsync(WriteAllAsync(machine => machine != deaf), "the others have written each database", _recoveryMax);
        }

        leader.Kill();
        await _nemesis.HealAsync([.. _cluster.Members.Except([deaf])]);
        await _cluster.PauseAsync(Random.Pick(0, 2));
        await WithinAsync(WriteAllAsync(machine => machine != deaf), "the others have written each database", _recoveryMax);
        if (Random.Next(3) == 0)
        {
            // Its outbox has to find out which offline writes were committed.
            deaf.Kill();
        }

        await _nemesis.HealAsync([deaf]);
        deaf.Process!.Runtime.SliceTimeMax = TimeSpan.FromMilliseconds(Random.Pick(1, 50));
        await Task.WhenAny(writes, _cluster.Loop.DelayAsync(TimeSpan.FromSeconds(3)));
    }

    /// <summary>The leader's databases hang, but its log does not. So it could send heartbeats for ever.</summary>
    private async Task HangDatabasesAsync()
    {
        if (_cluster.Voters.Count < 3)
        {
            await FaultsAsync();
            return;
        }

        // After a restart, a write has to read its table from the disk.
        Announce("A round with a leader whose databases hang begins.");
        _cluster.Voters.ToList().ForEach(machine => machine.Kill());
        await RecoverAsync();
        await _cluster.UntilAsync(() => Leader is not null, "there is a leader");
        var leader = Leader!;
        leader.Disk.HangDatabases();
        _ = _cluster.FailFastAsync(_probe.InsertPatientlyAsync(leader.Process!));
        await _cluster.PauseAsync(0.1);
        await WithinAsync(WriteAllAsync(machine => machine != leader), "the others have written each database", _hangingFileMax);
    }

    /// <summary>An operator replaces one disk after the other, and waits only until each node says that it is ready.</summary>
    private async Task ReplaceDisksAsync()
    {
        Announce("A round with a rolling replacement of the disks begins.");
        foreach (var machine in Random.Shuffled(_cluster.Voters).Where(_ => _cluster.Voters.Count > 2))
        {
            // Peers need up to a second and a half until they try to connect again.
            await _damage.LoseFolderAsync(machine, keepsCommand: true);
            _cluster.Network.CutOff(machine.Id);
            await _cluster.StartAsync(machine);
            await _cluster.PauseAsync(1.5);
            _cluster.Network.Heal();
            await _cluster.UntilAsync(() => machine.Node is { Readiness.IsReady: true }, $"node {machine.Id} is ready", _recoveryMax);
        }
    }

    /// <summary>
    /// A node that still lacks databases is needed for a majority, and then another node of that majority loses its disk. The nodes that
    /// were away must be able to replace it.
    /// </summary>
    private async Task LoseDonorAsync()
    {
        if (_cluster.Voters.Count > 2 && _cluster.Settings.Replication.Log.TailEntriesMax <= 20 && Random.Next(4) > 0)
        {
            await RelieveAsync();
            return;
        }

        Announce("A round with a donor that fails for good begins.");
        var voters = Random.Shuffled(_cluster.Voters);
        var (lagging, donor, away) = (voters[0], voters[1], voters[Quorum.Size(voters.Length)..]);
        if (voters.Length == 2)
        {
            // The survivor goes on alone only if it knows that the two are the voters, and it stores what is committed once a second.
            // Before that, it rightly asks for distdb recover.
            await _cluster.Loop.DelayAsync(TimeSpan.FromSeconds(1));
            await WithinAsync(WriteAllAsync(_ => true), "both voters have stored their commit index", _recoveryMax);
        }

        _nemesis.Break(lagging);
        await _cluster.PauseAsync(6);
        using var copies = _cluster.Network.Drop(letter =>
            letter.To == lagging.Id && letter.Message is SnapshotOffer { Database: not DatabaseName.Cluster }
        );
        if (Random.Next(2) == 0)
        {
            await _nemesis.HealAsync([lagging]);
            await _cluster.PauseAsync(1);
        }

        Array.ForEach(away, machine => machine.Kill());
        await _nemesis.HealAsync([lagging]);
        await _cluster.PauseAsync(6);
        await _damage.LoseFolderAsync(donor);
    }

    /// <summary>
    /// The first voter lags, and may copy a file that is changed on the second. The other databases must work meanwhile.
    /// </summary>
    private async Task TemptLaggingAsync(SimulatedMachine[] voters)
    {
        var database = Random.Pick(RandomCluster.Databases);
        await _nemesis.HealAsync(voters[1..]);
        await WithinAsync(WriteAllAsync(voters[1..].Contains), "the others are up to date", _recoveryMax);
        await _damage.ChangeAsync(voters[1], database);
        if (Random.Next(4) > 0)
        {
            voters[2].Kill();
        }

        await _nemesis.HealAsync(Random.Next(4) > 0 ? voters[..2] : voters[1..]);
        await _cluster.PauseAsync(3);
        await _nemesis.HealAsync(_cluster.Members);
        await WithoutPauseAsync(WriteAllAsync(_ => true, except: [database]), "the other databases are written");
        _needsOperator = name => name == database;
    }

    /// <summary>Nodes lose or change files, each that of another database. So each database keeps a majority of good copies.</summary>
    private async Task DamageAsync()
    {
        Announce("A round with damaged files begins.");
        var sentCount = _cluster.Network.Sent.Count;
        List<string> changed = [];
        var victims = Random.Shuffled(_cluster.Voters).Zip(Random.Shuffled(RandomCluster.Databases)).Take(Random.Next(1, 4)).ToList();
        foreach (var (machine, database) in victims)
        {
            var changes = Random.Next(3) > 0;
            changed.AddRange(changes ? [database] : []);
            await (changes ? _damage.ChangeAsync(machine, database) : _damage.LoseAsync(machine, database));
        }

        var hasFaults = Random.Next(2) == 0;
        var first = victims[0].First;
        await (
            hasFaults
                ? Random.Pick<Func<Task>>(() => CauseFaultsAsync(), () => InterruptAsync(first, [.. _cluster.Voters.Except([first])]))()
                : Task.CompletedTask
        );
        await _nemesis.HealAsync(_cluster.Members);
        await WithoutPauseAsync(WriteAllAsync(_ => true, except: changed), "the unchanged databases are written");

        // A voter that has missed the log may copy a changed file, which leads to a tie. That is known only when all have caught up.
        var applied = _cluster.Running.Max(node => node.Monitor.View.AppliedIndex);
        await _cluster.UntilAsync(
            () => _cluster.Voters.All(voter => voter.Node?.Monitor.View.LastLogIndex >= applied),
            "all voters have the log"
        );

        // Without that and without faults, the good files are a majority. The cluster must heal by itself, unless a changed one has led.
        var sent = _cluster.Network.Sent.Skip(sentCount).ToList();
        var hasLagged = sent.Exists(letter => letter.Message is SnapshotRequest { Database: DatabaseName.Cluster });
        var mayHeal = !hasFaults && !hasLagged && _cluster.Voters.Count > 2;
        _needsOperator = database =>
            changed.Contains(database) && (!mayHeal || HasLed(victims.Single(victim => victim.Second == database).First, sentCount));
    }

    /// <summary>Starts a node that needs a snapshot. Then kills its sender, or the node at one of the syncs of the installation.</summary>
    /// <returns>The sender, if that was killed.</returns>
    private async Task<SimulatedMachine?> InterruptAsync(SimulatedMachine machine, SimulatedMachine[] others)
    {
        await _nemesis.HealAsync(others);
        var end = _cluster.Loop.Now + TimeSpan.FromSeconds(1);
        using var chunks = _cluster.Network.Hold(letter => letter.To == machine.Id && letter.Message is SnapshotChunk);
        await _nemesis.HealAsync([machine]);
        while (chunks.Count == 0 && _cluster.Loop.Now < end)
        {
            await _cluster.PauseAsync(0.1);
        }

        if (chunks.Matched is [var chunk, ..] && others.Length > 1 && Random.Next(2) == 0)
        {
            _nemesis.Report("kill of a snapshot's sender", _cluster.Machines[chunk.From]);
            _cluster.Machines[chunk.From].Kill();
            return _cluster.Machines[chunk.From];
        }

        // Catching up has some fifty syncs. Few kills would hit the ten after the marker file, in which the files and the log disagree.
        var isOfCluster =
            _cluster.Network.Sent.LastOrDefault(letter => letter.To == machine.Id && letter.Message is SnapshotOffer) is
            { Message: SnapshotOffer { Database: DatabaseName.Cluster } };
        var (firstFile, countMax) = isOfCluster ? Random.Pick(("", 120), ("installing", 25)) : ("", 30);
        _nemesis.Report("kill during an installation", machine);
        machine.KillAtSync(Random.Next(1, countMax), losesPower: Random.Next(2) == 0, firstFile);
        chunks.Release();
        await _cluster.PauseAsync(1);
        return null;
    }

    /// <summary>An operator looks at a database with a changed file, and does what the cluster cannot do by itself.</summary>
    private async Task SettleAsync(string database)
    {
        var sound = _cluster.Voters.Where(voter => _damage.IsSound(voter, database)).ToList();

        // A copy counts as a replica, so a changed file that was copied can replace the good ones (docs/design/integrity.md).
        var hasSpread = sound.Count == 0 && _damage.WasCopied(database);
        if (HasAlarm(database))
        {
            await KeepAsync(database, hasSpread ? _cluster.Voters : sound);
        }
        else if (hasSpread)
        {
            _cluster.Count("changed value spread by a copy");
            await _cluster.WriteAsync(await _cluster.DrawProcessAsync(), RandomCluster.Write(database, [.. FileDamage.Mend]));
        }
    }

    private bool HasAlarm(string database) => _cluster.Running.Any(node => node.Monitor.View.Alarms.ContainsKey(database));

    private async Task<VerifyAnswer?> VerifyAsync() =>
        await (await _cluster.DrawProcessAsync()).RequestAsync(node => node.Verifications.VerifyAsync(repairs: true, Caller.Node, default));

    /// <summary>An operator tries to keep the file of one of some nodes.</summary>
    private async Task KeepAsync(string database, IReadOnlyList<SimulatedMachine> candidates)
    {
        if (candidates.Count > 0 && Random.Pick(candidates) is { Process: { IsRunning: true } process } machine)
        {
            _cluster.Timeline.Add("operator", $"keeps {database} of node {machine.Id}");
            _cluster.Count("file kept by an operator");
            _cluster.Kept.Add(database);
            await process.RequestAsync(node => node.Verifications.KeepAsync(database, Caller.Node, default));
        }
    }

    /// <summary>All nodes lose a database. The others must go on, also through faults, until the operator drops it.</summary>
    private async Task LoseEverywhereAsync()
    {
        const string Name = "doomed";
        Announce("A round with a lost database begins.");
        await _cluster.PersistAsync(RandomCluster.Write(new CreateDatabaseOperation(Name, IfNotExists: true)));
        await _cluster.PersistAsync(RandomCluster.Write(Name, "CREATE TABLE IF NOT EXISTS t(a)"));
        foreach (var machine in _cluster.Members)
        {
            await _damage.LoseAsync(machine, Name);
        }

        await _nemesis.HealAsync(_cluster.Members);
        await CauseFaultsAsync();
        await RequireProgressAsync(excluded: null);
        await _nemesis.HealAsync(_cluster.Members);
        await WithinAsync(BackUpOthersAsync(), "each node has backed up the other databases", _recoveryMax);
        await DropAsync(Name);
    }

    /// <summary>A tenant's writes depend on the node. The other tenants must not notice, and a disk may still be lost.</summary>
    private async Task MisbehaveAsync()
    {
        if (!_cluster.Settings.HasExtension)
        {
            await ChangeBalanceAsync();
            return;
        }

        Announce("A round with a hostile tenant begins.");
        var tenant = new HostileTenant(_cluster);
        await CreateAsync(tenant.Name, tenant.Schema);
        using var stop = new CancellationTokenSource();
        var writes = _cluster.FailFastAsync(Task.WhenAll(tenant.Start(stop.Token)));

        // After an operator's choice, only one node has the file. So the operator does not choose in a round that loses a disk.
        var losesDisk = _cluster.Voters.Count > 2 && Random.Next(2) == 0;
        var keepCount = 0;

        // On a slow link, the nodes that are repaired wait for their copies all the time.
        using (
            _cluster.Network.Drop(letter => letter.Message is SnapshotOffer offer && offer.Database == tenant.Name && Random.Next(4) > 0)
        )
        {
            for (var count = Random.Next(1, 4); count > 0; count--)
            {
                await _cluster.PauseAsync(1);
                await WithoutPauseAsync(WriteAllAsync(_ => true), "the other databases are written");
                await _cluster.UntilAsync(() => _cluster.Running.All(HasNoProblem), "all nodes are ready", _pauseMax);
                await (losesDisk ? Task.CompletedTask : WithinAsync(EndAlarmAsync(), "an operator has chosen a file", _recoveryMax));
            }

            await WithinAsync(BackUpOthersAsync(), "each node has backed up the other databases", 5 * _pauseMax);
            if (losesDisk && Leader is { } leader)
            {
                await _damage.LoseFolderAsync(leader);
            }
        }

        await (Random.Next(2) == 0 ? CauseFaultsAsync() : _cluster.PauseAsync(3));
        stop.Cancel();
        await _nemesis.HealAsync(_cluster.Members);
        await WithinAsync(writes, "the hostile tenant has its answers", _recoveryMax);
        await WithinAsync(SettleTenantAsync(), "the hostile tenant's database is settled", _recoveryMax);
        await RecoverAsync();
        var copyCount = _cluster.Messages.Count(message =>
            message.Contains($"for the database \"{tenant.Name}\" again", StringComparison.Ordinal)
        );
        if (copyCount > _cluster.Members.Count * (tenant.ExecutedCount + keepCount + 1))
        {
            throw new FindingException($"{tenant.ExecutedCount} writes of the hostile tenant have caused {copyCount} copies.");
        }

        await WithinAsync(tenant.CheckAsync(), "the hostile tenant's database is checked", _recoveryMax);
        await DropAsync(tenant.Name);

        Task EndAlarmAsync()
        {
            keepCount += HasAlarm(tenant.Name) ? 1 : 0;
            return HasAlarm(tenant.Name) ? KeepAsync(tenant.Name, _cluster.Voters) : Task.CompletedTask;
        }

        async Task SettleTenantAsync()
        {
            while (await VerifyAsync() is not VerifyAnswer.Done { Result.Outcome: VerificationOutcome.Equal } || !IsHealthy())
            {
                await EndAlarmAsync();
                await _cluster.PauseAsync(1);
            }
        }
    }

    /// <summary>A disk changes a value, and a client or an operator uses that file before any comparison has looked at it.</summary>
    private async Task ChangeBalanceAsync()
    {
        if (_cluster.Voters.Count < 3)
        {
            await DamageAsync();
            return;
        }

        Announce("A round with a silently changed value begins.");
        var machine = Random.Pick(_cluster.Voters);
        var account = new ChangedBalance(_cluster, machine);
        await CreateAsync(account.Name, account.Schema);
        var sentCount = _cluster.Network.Sent.Count;
        await _damage.ChangeAsync(machine, account.Name, ChangedBalance.Change);
        await _nemesis.HealAsync([machine]);
        await _cluster.UntilAsync(() => _cluster.Members.All(member => member.Node is { Readiness.IsReady: true }), "all nodes are ready");
        for (var count = Random.Pick(0, 5); count > 0 && Leader != machine; count--)
        {
            _ = Leader?.Node!.Replica.Cluster.Raft.TransferLeadershipAsync();
            await _cluster.Loop.DelayAsync(TimeSpan.FromSeconds(0.1));
        }

        await WithinAsync(Task.WhenAll(account.Start(default)), "the changed file is used", _recoveryMax);
        var outcome = VerificationOutcome.Incomplete;
        await WithinAsync(RepairAsync(), "the changed file is repaired", _recoveryMax);
        await (
            outcome == VerificationOutcome.Equal
                ? WithinAsync(account.CheckAsync(), "the balance is checked", _recoveryMax)
                : Task.CompletedTask
        );
        await DropAsync(account.Name);

        // If the changed file has executed a write as the leader, only a person can tell which file is right.
        async Task RepairAsync()
        {
            while (
                outcome != VerificationOutcome.Equal
                && !(outcome == VerificationOutcome.NoMajority && HasAlarm(account.Name) && HasLed(machine, sentCount))
            )
            {
                await _cluster.PauseAsync(1);
                outcome = (await VerifyAsync() as VerifyAnswer.Done)?.Result.Outcome ?? VerificationOutcome.Incomplete;
            }
        }
    }

    /// <summary>Whether a node has been the leader since the network had sent some number of letters.</summary>
    private bool HasLed(SimulatedMachine machine, int sentCount) =>
        _cluster.Network.Sent.Skip(sentCount).Any(letter => letter.From == machine.Id && letter.Raft is AppendEntries);

    /// <summary>Creates a database for one round, and waits until all nodes have it.</summary>
    private async Task CreateAsync(string name, IReadOnlyList<string> schema)
    {
        await _cluster.PersistAsync(RandomCluster.Write(new CreateDatabaseOperation(name, IfNotExists: true)));
        var index = (await _cluster.PersistAsync(RandomCluster.Write(name, schema))).Index;
        await _cluster.UntilAsync(() => IsHealthy() && _cluster.Running.All(node => node.Position.Applied >= index), "all nodes have it");
    }

    private Task DropAsync(string name) =>
        WithinAsync(
            _cluster.PersistAsync(RandomCluster.Write(new DropDatabaseOperation(name, IfExists: true))),
            "the database is dropped",
            _recoveryMax
        );

    /// <summary>
    /// Waits until each node can make a backup of all databases, which has no gap for one of those that exist throughout.
    /// </summary>
    private async Task BackUpOthersAsync()
    {
        foreach (var machine in _cluster.Members)
        {
            while (!await HasBackupAsync(machine.Process!))
            {
                await _cluster.PauseAsync(0.2);
            }
        }

        static async Task<bool> HasBackupAsync(SimulatedProcess process) =>
            await process.RequestAsync(async node =>
            {
                using var snapshot = (await node.Backups.PinAsync(name: null, isStrong: true, default)).Snapshot;
                return snapshot?.Databases.Where(database => database.Problem is null).Select(database => database.Name).ToList() ?? [];
            })
                is { } names
            && RandomCluster.Databases.All(names.Contains);
    }

    private async Task JoinAsync()
    {
        var machine = _cluster.AddJoining(isReadReplica: Random.Next(3) == 0);
        Announce($"Node {machine.Id} joins.");
        _cluster.Count("join");
        await _cluster.StartAsync(machine);
        await CauseFaultsAsync();
    }

    /// <summary>A follower that has just got a lease falls asleep or is removed, and the others write at once.</summary>
    private async Task LoseHolderAsync()
    {
        Announce("A round with a lost holder of a lease begins.");
        var holder = Random.Pick([.. _cluster.Voters.Where(voter => voter != Leader && voter.Node?.Topology.Master.Value != voter.Id)]);
        for (var count = 0; count < 5 && holder.Node?.Replica.Cluster.Raft.Lease is { } lease && lease.FindIndex() is null; count++)
        {
            await _cluster.QueryAsync(holder.Process!, RandomCluster.Databases[0], FileDamage.Look, ReadConsistency.Leased);
        }

        await (
            Random.Next(2) == 0
                ? Task.WhenAll(holder.Clock.SleepAsync(TimeSpan.FromSeconds(Random.Pick(0.2, 1))), WriteElsewhereAsync())
                : RemoveAsync(holder, meanwhile: WriteElsewhereAsync)
        );
        await RecoverAsync();

        async Task WriteElsewhereAsync()
        {
            List<Task> writes = [];
            while (writes.Count < 5)
            {
                writes.Add(WriteAllAsync(machine => machine != holder, except: RandomCluster.Databases.Skip(1)));
                await _cluster.Loop.DelayAsync(LeaseHolders.LeaseTime / 3);
            }

            await WithinAsync(Task.WhenAll(writes), "the others have written", _recoveryMax);
        }
    }

    /// <summary>A quiet and healthy cluster gets writes for more tenants than it may keep open.</summary>
    private async Task ServeTenantsAsync()
    {
        Announce("Several tenants write steadily.");
        string[] names = [.. Enumerable.Range(0, TenantsWorkload.TenantCount).Select(_ => $"tenant{_cluster.NextNumber()}")];
        foreach (var name in names)
        {
            await CreateAsync(name, TenantsWorkload.Tables);
        }

        await _cluster.UntilAsync(() => Leader is not null, "there is a leader");
        var tenants = new TenantsWorkload(_cluster, Leader!, names);
        await WithinAsync(Task.WhenAll(tenants.Start(default)), "the tenants have written", _recoveryMax);
        await RecoverAsync();
        await WithinAsync(tenants.CheckAsync(), "the tenants are checked", _recoveryMax);
        await Task.WhenAll(names.Select(DropAsync));
    }

    /// <summary>The leader of a quiet and healthy cluster hands over during a transaction, whose client must not notice.</summary>
    private async Task ResumeAsync()
    {
        Announce("A transaction is resumed.");
        await _cluster.UntilAsync(() => IsHealthy() && Leader is not null, "all nodes are healthy");
        await WithinAsync(
            _chain.SurviveAsync(Random.Pick(_cluster.Members).Process!, HandOverAsync),
            "the transaction has ended",
            _recoveryMax
        );

        // This comes before the trial that fills a disk, which would leave no majority with room.
        if (_cluster.Settings.Replication is { Transactions.CountMax: >= 10, Writes.PendingWritesMax: >= 10 })
        {
            Announce("Clients resume their transactions on other nodes.");
            var name = $"taken{_cluster.NextNumber()}";
            await InterruptAsync(new TakeOverWorkload(_cluster, name) { IsTrial = true }, name);
        }

        for (var count = 0; count < 4; count++)
        {
            var interrupted = new InterruptedTransaction(_cluster, () => Leader);
            await InterruptAsync(interrupted, interrupted.Name);
        }

        if (_cluster.Settings.Replication is { Transactions.CountMax: >= 10, Writes.PendingWritesMax: >= 10 })
        {
            Announce("Bursts of transactions are interrupted.");
            var bursts = new InterruptedBurst(_cluster, () => Leader);
            await InterruptAsync(bursts, bursts.Name);
        }

        Task HandOverAsync() => Leader?.Node!.Replica.Cluster.Raft.TransferLeadershipAsync() ?? Task.CompletedTask;
    }

    /// <summary>Runs a workload that causes its own faults on a new database, and checks the result.</summary>
    private async Task InterruptAsync(Workload workload, string database)
    {
        await CreateAsync(database, workload.Schema);
        await _cluster.UntilAsync(() => Leader is not null, "there is a leader");
        await WithinAsync(Task.WhenAll(workload.Start(default)), "the interrupted transactions have ended", _recoveryMax);
        await RecoverAsync();
        await WithinAsync(workload.CheckAsync(), "the interrupted transactions are checked", _recoveryMax);
        await DropAsync(database);
    }

    /// <summary>A node is removed during faults.</summary>
    private Task LeaveAsync() => _cluster.Voters.Count < 3 ? JoinAsync() : RemoveAsync(_nemesis.DrawVictim(), () => CauseFaultsAsync());

    /// <summary>The operator repeats the request until it has succeeded.</summary>
    private async Task RemoveAsync(SimulatedMachine machine, Func<Task> meanwhile)
    {
        Announce($"Node {machine.Id} is removed.");
        _cluster.Count("removal");
        _cluster.LoseOutbox(machine);
        _cluster.MayStop.Add(machine.Id);
        var removal = _cluster.FailFastAsync(RepeatAsync());
        await meanwhile();
        await _nemesis.HealAsync(_cluster.Members);
        await WithinAsync(removal, $"node {machine.Id} is removed", _recoveryMax);
        _cluster.Remove(machine);
        await machine.StopAsync(drains: false);

        async Task RepeatAsync()
        {
            while (
                !_cluster.Running.Any(node =>
                    node.Monitor.View.Role == Role.Leader && node.Topology.Membership.Find(new(machine.Id)) is null
                )
            )
            {
                var process = await _cluster.DrawProcessAsync();
                var result = await process.RequestAsync(async node => Tuple.Create(await RequestAsync(node)));
                FailureCode[] expected = [FailureCode.Conflict, FailureCode.NoSuchNode];
                _cluster.Judge(process, $"remove node {machine.Id}", result?.Item1, expected);
                await _cluster.PauseAsync(1);
            }

            async Task<Failure?> RequestAsync(ClusterNode node)
            {
                // The master must hand over its role first.
                var successor = _cluster.Voters.First(voter => voter != machine).Id;
                return node.Topology.Master.Value == machine.Id
                    ? (await node.Writes.SubmitAsync(new PromoteOperation(successor), Caller.Node, default) as WriteResult.NotDone)?.Failure
                    : await node.Members.RemoveAsync(new(machine.Id), Caller.Node, default);
            }
        }
    }

    private async Task CauseFaultsAsync(double pauseFactor = 1)
    {
        // Other faults mostly cause an election too, which ends the transactions and transfers before they have to repeat a message.
        var percent = Random.Pick(0, 10, 40);
        using var losses = _cluster.Network.Drop(letter => letter.Raft is null && Random.Next(100) < percent);
        for (var count = Random.Next(1, 10); count > 0; count--)
        {
            await _cluster.PauseAsync(pauseFactor * Random.Pick(0.05, 0.5, 2));
            await _cluster.RushAsync();
            await _nemesis.StepAsync();
            _cluster.ThrowIfAnyNodeFailed();
        }
    }

    private async Task LoseFilesAsync(SimulatedMachine machine)
    {
        await (
            Random.Next(4) switch
            {
                0 or 3 => _damage.LoseFolderAsync(machine),
                1 => _damage.LoseDatabasesAsync(machine),
                _ => _damage.LoseAsync(machine, Random.Pick(RandomCluster.Databases)),
            }
        );
        await _nemesis.HealAsync([machine]);
    }

    /// <summary>Heals a bare majority, breaks the other voters, and requires a write to each database.</summary>
    /// <param name="excluded">A node that has lost files, and therefore does not count.</param>
    /// <param name="needed">A node that must be part of the majority.</param>
    private async Task RequireProgressAsync(SimulatedMachine? excluded, SimulatedMachine? needed = null)
    {
        var voters = Random
            .Shuffled(_cluster.Voters)
            .OrderBy(machine => machine == excluded)
            .ThenBy(machine => machine != needed)
            .ToArray();
        var majority = voters[..Quorum.Size(voters.Length)];
        Announce($"Nodes {string.Join(", ", majority.Select(machine => machine.Id))} must work without the others.");
        foreach (var machine in voters.Except(majority).Where(machine => machine != excluded || Random.Next(3) == 0))
        {
            _nemesis.Break(machine);
        }

        // One of two voters is rebuilt only if the read replicas confirm that it has not promoted them (docs/design/membership.md).
        await _nemesis.HealAsync(majority.Contains(excluded) ? _cluster.Members : majority);
        await WithoutPauseAsync(WriteAllAsync(majority.Contains), "a bare majority has written each database");
        _cluster.Count(voters.Length > 2 ? "progress with a bare majority" : "progress with two voters");
    }

    /// <summary>Ends all faults, and waits until each node is ready, has the right data, and writes.</summary>
    private async Task RecoverAsync()
    {
        Announce("All nodes must recover.");
        await _nemesis.HealAsync(_cluster.Members);
        await WithinAsync(RepairAsync(), "all nodes have recovered", _recoveryMax);
        _cluster.Promises.Harmed.Clear();
        _needsOperator = _ => false;

        async Task RepairAsync()
        {
            var writes = WriteAllAsync(_ => true);
            while (!writes.IsCompleted || !IsHealthy() || !await HasSoundCanariesAsync())
            {
                await Task.WhenAny(writes.IsCompleted ? [_cluster.PauseAsync(1)] : [writes, _cluster.PauseAsync(1)]);
                await Task.WhenAll(RandomCluster.Databases.Where(_needsOperator).Select(SettleAsync));

                // Without scheduled comparisons, a changed value is found only if an operator looks for it.
                if (IsHealthy() && _cluster.Settings.Replication.Maintenance.VerifyInterval == TimeSpan.Zero)
                {
                    await VerifyAsync();
                }
            }

            await writes;
        }
    }

    private async Task WriteAllAsync(Func<SimulatedMachine, bool> isWanted, IEnumerable<string>? except = null)
    {
        await Task.WhenAll(RandomCluster.Databases.Except(except ?? []).Select(WriteAsync));

        async Task WriteAsync(string database)
        {
            // Attempts overlap, because a node that skips a write's entry with a snapshot lets it wait for its whole time limit.
            List<Task<WriteResult?>> attempts = [];
            while (!attempts.Exists(attempt => attempt.IsCompleted && attempt.GetAwaiter().GetResult() is WriteResult.Done))
            {
                attempts.Add(
                    _cluster.WriteAsync(await _cluster.DrawProcessAsync(isWanted), RandomCluster.Write(database, FileDamage.Touch))
                );
                await _cluster.Loop.DelayAsync(TimeSpan.FromSeconds(0.1));
            }
        }
    }

    /// <summary>Whether a node would answer a load balancer's check with 200.</summary>
    private static bool HasNoProblem(ClusterNode node) =>
        node.Readiness.IsReady && Enum.GetValues<ReadinessAspect>().All(aspect => node.Readiness.ProblemWith(aspect) is null);

    private bool IsHealthy() =>
        _cluster.Members.All(machine =>
            machine.Node is { Readiness.IsReady: true, Monitor.View: { Repair: null, Alarms.Count: 0 } } node
            && node.Topology.Membership.Members.Count == _cluster.Members.Count
            && node.Topology.Membership.Members.All(member => member.LogId != 0)
            && node.Topology.Membership.Voters.Select(voter => voter.Value).Order().SequenceEqual(_cluster.Voters.Select(voter => voter.Id))
        );

    private async Task<bool> HasSoundCanariesAsync()
    {
        foreach (var (machine, database) in _cluster.Members.SelectMany(machine => RandomCluster.Databases.Select(name => (machine, name))))
        {
            var found = await _cluster.QueryAsync(machine.Process!, database, FileDamage.Look, new(IsStrong: true));
            if (found is not { Rows.Rows: [[{ Text: FileDamage.Note }]] })
            {
                _cluster.Timeline.Add("check", $"Node {machine.Id} has {(found is null ? "no" : "a wrong")} canary in {database}.");
                return false;
            }
        }

        return true;
    }

    /// <summary>Compares the files themselves, and then has the cluster compare them.</summary>
    private async Task CompareReplicasAsync()
    {
        await _cluster.UntilAsync(() => IsHealthy() && _cluster.IsSettled(), "all nodes agree");
        var index = _cluster.Running.First().Position.Acknowledged;
        await _cluster.UntilAsync(
            () => _cluster.Running.All(node => node.Monitor.View.AppliedIndex >= index),
            "all nodes have applied the log"
        );
        foreach (var database in RandomCluster.Databases)
        {
            var copies = _cluster.Running.Select(node => _cluster.CopyDatabase(node, database)).ToList();
            if (copies.Select(copy => (ContentHash.Of(copy), ContentHash.OfChanges(copy))).Distinct().Count() > 1)
            {
                throw new FindingException($"The replicas of {database} differ.");
            }

            if (!_cluster.Settings.BeginsPostponed)
            {
                IdAgeChecker.Check(database, copies[0], _cluster.Loop.Now);
            }
        }

        var answer = await _cluster.Running.First().Verifications.VerifyAsync(repairs: false, Caller.Node, default);
        if (answer is not VerifyAnswer.Done { Result.Outcome: VerificationOutcome.Equal })
        {
            throw new FindingException($"The last verification has ended with {answer}.");
        }
    }

    private void Announce(string text) => _cluster.Timeline.Add("run", text);

    private async Task WithinAsync(Task work, string what, TimeSpan limit)
    {
        await _cluster.UntilAsync(() => work.IsCompleted, what, limit);
        await work;
    }

    /// <summary>
    /// Requires writes within <see cref="_pauseMax"/>, after the end of lingering faults and of idle clients' write locks.
    /// </summary>
    private async Task WithoutPauseAsync(Task writes, string what)
    {
        var forSilentHolder = _cluster.Settings.Replication.Transactions.LockSilence - SimulationSettings.ShortLockSilence;
        var end = _cluster.Loop.Now + _nemesis.FindAftereffects() + _pauseMax + forSilentHolder;
        bool IsLate() => _cluster.Loop.Now > end && _cluster.Loop.Now > _cluster.HeldUntil + _pauseMax;
        await _cluster.UntilAsync(() => writes.IsCompleted || IsLate(), what, _recoveryMax);
        await WithinAsync(writes, what, TimeSpan.Zero);
    }
}
