using DistDb.Data.Core;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Engine.Changes;
using DistDb.Node.Lanes.Transactions;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Requests.Reads;
using DistDb.Tests.Checkers.Linearizability;

namespace DistDb.Tests.Simulator.Workloads;

/// <summary>
/// Asks nodes for promises at the moments when these are hardest to keep: just after a write, and while another read is being confirmed.
/// The <see cref="PromiseChecker"/> judges the answers.
/// </summary>
internal sealed class ProbeWorkload(RandomCluster cluster) : Workload(cluster)
{
    private const string Read = "SELECT n FROM probe";

    /// <summary>Takes about a millisecond, in which an entry may be applied.</summary>
    private const string SlowRead =
        "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < 400) SELECT n, (SELECT count(*) FROM c) FROM probe";

    // The highest counter that a write has returned, or a process has shown. The index of a read could be right, and its data wrong.
    private readonly Dictionary<string, long> _acknowledged = [];
    private readonly Dictionary<(SimulatedProcess, string Database), long> _shown = [];

    // The counters that writes have returned, and the last reads, with their indexes.
    private readonly List<(string Database, LogIndex Index, long Counter)> _writes = [];
    private readonly List<(string Database, LogIndex Index, long Counter)> _reads = [];
    private readonly Dictionary<(string Database, long Number), Outcome> _outcomes = [];

    public override IReadOnlyList<string> Schema => ["CREATE TABLE probe AS SELECT 0 AS n", "CREATE TABLE patient(number)"];

    public override IEnumerable<Task> Start(CancellationToken stop) =>
        [RepeatAsync(ReadBehindWriteAsync, 0.3, stop), RepeatAsync(AskAllAsync, 0.2, stop), RepeatAsync(ResumeFeedAsync, 0.5, stop)];

    public override async Task CheckAsync()
    {
        foreach (var ((database, number), outcome) in _outcomes.ToList())
        {
            var found = await Cluster.QueryUntilDoneAsync(database, $"SELECT count(*) FROM patient WHERE number = {number}");
            RequireCount(outcome, found.Rows.Rows[0][0].Integer, $"{number} in {database}");
        }
    }

    /// <summary>Writes to each database without an idempotency key, with a time limit that outlasts a short fault.</summary>
    public Task InsertPatientlyAsync(SimulatedProcess process) =>
        Task.WhenAll(
            RandomCluster.Databases.Select(async database =>
            {
                var number = Cluster.NextNumber();
                var write = RandomCluster.Write(database, $"INSERT INTO patient VALUES ({number})");
                _outcomes[(database, number)] = Outcome.Unknown;
                var result = await process.RequestAsync(node => node.Writes.WriteAsync(write, TimeSpan.FromSeconds(10), null, default));
                _outcomes[(database, number)] = OutcomeOf(Cluster.Judge(process, write, result));
            })
        );

    private async Task ReadBehindWriteAsync()
    {
        var (writer, reader, database) = (
            await Cluster.DrawProcessAsync(),
            await Cluster.DrawProcessAsync(),
            Random.Pick(RandomCluster.Databases)
        );
        var holders = Cluster.Machines.Where(machine =>
            machine.Node?.Replica.Cluster.Raft is { Leadership.IsLeader: false } raft && raft.Lease.FindIndex() is not null
        );
        if (holders.ToArray() is [_, ..] found && Random.Next(3) == 0)
        {
            _ = Cluster.FailFastAsync(DelayHolderAsync(Random.Pick(found).Process!, database));
        }

        var write = Cluster.WriteAsync(writer, RandomCluster.Write(database, "UPDATE probe SET n = n + 1 RETURNING n"));
        List<Task> reads = [];
        for (var count = 0; count < 10 && !write.IsCompleted && reader.IsRunning; count++)
        {
            reads.Add(count % 2 == 0 ? AskAsync(reader) : ReadAsync(writer, database, new(MinIndex: Cluster.SetUpAt)));
            await Cluster.PauseAsync(0.001);
        }

        if (await write is WriteResult.Done { Index: var index, Results: [{ Rows.Rows: [[{ Integer: var counter }]] }] })
        {
            _writes.Add((database, index, counter));
            _acknowledged[database] = Math.Max(counter, _acknowledged.GetValueOrDefault(database));
            _shown[(writer, database)] = Math.Max(counter, _shown.GetValueOrDefault((writer, database)));
            reads.Add(ReadAsync(writer, database, new()));
            reads.Add(ReadAsync(reader, database, Random.Next(2) == 0 ? Cluster.DrawLinearizable() : new(MinIndex: index)));
        }

        await Task.WhenAll(reads);
        foreach (var read in _reads)
        {
            var last = _writes.FindLast(write => write.Database == read.Database && write.Index <= read.Index);
            Require(read.Counter >= last.Counter, $"The read {read} has the index of the write {last}, but not its data.");
        }

        _reads.Clear();
    }

    /// <summary>Lets a lease run out while a write waits for it. Often the holder's renewal arrives late, but before that entry.</summary>
    private async Task DelayHolderAsync(SimulatedProcess holder, string database)
    {
        var isDeaf = Random.Next(2) == 0;
        var entries = Cluster.Network.Drop(letter => letter.To == holder.Id && letter.Raft is AppendEntries);
        var renewals = Cluster.Network.Hold(letter => letter.To == holder.Id && letter.Raft is ReadIndexResponse && isDeaf);
        await Cluster.Loop.DelayAsync(TimeSpan.FromMilliseconds(Random.Next(30, 90)));

        // This read begins a new round, so that the late answer belongs to an earlier one.
        var read = Random.Next(2) == 0 ? ReadAsync(holder, database, new(IsStrong: true)) : Task.CompletedTask;
        await Cluster.Loop.DelayAsync(TimeSpan.FromMilliseconds(1));
        renewals.Release();
        await Cluster.Loop.DelayAsync(TimeSpan.FromMilliseconds(40));
        entries.Remove();
        await read;
    }

    /// <summary>Only <see cref="ReadBehindWriteAsync"/> writes the counter, so a minimum index is that of its last value.</summary>
    private async Task ReadAsync(SimulatedProcess process, string database, ReadConsistency consistency)
    {
        var isCurrent = consistency.IsStrong || consistency.MinIndex > Cluster.SetUpAt;
        var least = Math.Max(_shown.GetValueOrDefault((process, database)), isCurrent ? _acknowledged.GetValueOrDefault(database) : 0);
        var isPlain = consistency.StalenessMax is not null || Random.Next(3) > 0;
        if (
            process.IsRunning
            && await (
                isPlain
                    ? Cluster.QueryAsync(process, database, Random.Pick(Read, Read, SlowRead), consistency)
                    : ReadInTransactionAsync(process, database, consistency)
            )
                is { } found
        )
        {
            var counter = found.Rows.Rows[0][0].Integer;
            Require(counter >= least, $"A read of {database} on node {process.Id} with {consistency} shows {counter} after {least}.");

            // The index of a transaction is that of its end.
            _reads.Add((database, isPlain ? found.Index : LogIndex.Zero, counter));
            _shown[(process, database)] = Math.Max(counter, _shown.GetValueOrDefault((process, database)));
        }
    }

    private async Task<QueryResult.Done?> ReadInTransactionAsync(SimulatedProcess process, string database, ReadConsistency consistency)
    {
        TransactionOptions options = new()
        {
            Database = database,
            Mode = Random.Pick(TransactionMode.ReadOnly, TransactionMode.Deferred),
            Client = ClientAddress.Application,
            IsStrong = consistency.IsStrong,
            MayUseLease = consistency.MayUseLease,
            MinIndex = consistency.MinIndex,
        };
        var start = Cluster.Promises.Begin(process, database);
        var result = await TransactAsync(process, options, Read);
        Cluster.Judge(process, Read, (result as WriteResult.NotDone)?.Failure, TransactionErrors);
        if (result is not WriteResult.Done(var index, [{ Rows: { } rows }]))
        {
            return null;
        }

        Cluster.Promises.CheckRead(start, consistency, index);
        return new(index, rows);
    }

    /// <summary>Reads a feed from just before and after its oldest change, and then continues it from one of its pieces.</summary>
    private async Task ResumeFeedAsync()
    {
        var (process, database) = (await Cluster.DrawProcessAsync(), Random.Pick(RandomCluster.Databases));
        var from = _writes.Count > 0 ? Random.Pick(_writes).Index.Value - 1 : Cluster.SetUpAt.Value;
        var result = await ReadFeedAsync(new(from));
        if (result is ChangesResult.Gone { Oldest: var oldest })
        {
            result = await ReadFeedAsync(new(from = oldest - Random.Next(2)));
            Require(from == oldest || result is not ChangesResult.Read, $"The feed of {database} hides that entry {oldest} is gone.");
        }

        if (result is not ChangesResult.Read { Pieces: [.., var last] pieces })
        {
            return;
        }

        var positions = pieces.Select(piece => piece.Position).ToList();
        var due = _writes
            .Where(write => write.Database == database)
            .Select(write => write.Index.Value)
            .Where(index => index > from && index < last.Position.Index);
        Require(
            positions[0].Index > from && !due.Except(positions.Select(position => position.Index)).Any(),
            $"The feed of {database} has {string.Join(", ", positions)} after {from}, but the probe has written {string.Join(", ", due)}."
        );

        // Few entries have several pieces.
        var place = positions.FindIndex(position => position.Piece is not null) is >= 0 and var inner
            ? inner
            : Random.Next(positions.Count);
        if (place + 1 < positions.Count && await ReadFeedAsync(positions[place]) is ChangesResult.Read { Pieces: var rest })
        {
            Require(
                rest is [var next, ..] && next.Position == positions[place + 1],
                $"The feed of {database} lacks {positions[place + 1]}."
            );
        }

        async Task<ChangesResult?> ReadFeedAsync(ChangePosition after) =>
            process.IsRunning && process.Node!.Position.Applied.Value >= after.Index
                ? await process.RequestAsync(node => node.Changes.ReadChangesAsync(database, after, default))
                : null;
    }

    /// <summary>Also reaches a leader that is cut off, or was frozen.</summary>
    private Task AskAllAsync()
    {
        var database = Random.Pick(RandomCluster.Databases);
        ReadConsistency recent = new(MinIndex: Cluster.SetUpAt, StalenessMax: TimeSpan.FromMilliseconds(Random.Pick(60, 300)));
        var requests = Cluster
            .Members.Where(machine => machine.Node is not null)
            .Select(machine =>
                Random.Next(2) == 0
                    ? AskAsync(machine.Process!)
                    : ReadAsync(machine.Process!, database, Random.Pick(recent, Cluster.DrawLinearizable()))
            );
        return Task.WhenAny(Cluster.FailFastAsync(Task.WhenAll(requests)), Cluster.PauseAsync(0.2));
    }

    private Task<string?> AskAsync(SimulatedProcess process) =>
        process.RequestAsync(async node =>
        {
            var start = Cluster.Promises.Begin(process, database: "");
            using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(0.5), Cluster.Time);
            var index = node.Replica.Cluster.Raft.ReadIndexAsync(limit.Token);
            await index.SuppressThrowing();
            if (index.IsCompletedSuccessfully && !process.IsKilled)
            {
                Cluster.Promises.CheckReadIndex(start, await index);
            }

            return "";
        });
}
