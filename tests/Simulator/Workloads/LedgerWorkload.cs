using System.Globalization;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Requests.Offline;
using DistDb.Tests.Checkers.Linearizability;

namespace DistDb.Tests.Simulator.Workloads;

/// <summary>
/// Plain, queued and offline writes of unique numbers into one table, and a client that follows its changes. Each acknowledged number must
/// be there once, and no refused one. Queued and offline writes keep their order, and the feed has that of the table.
/// </summary>
internal sealed class LedgerWorkload : Workload
{
    private readonly string _database;
    private readonly Dictionary<long, Outcome> _outcomes = [];

    // Numbers that must be in this order, as far as they are there.
    private readonly List<List<long>> _sequences = [];
    private readonly HashSet<long> _passed = [];

    // For each node, the offline writes that it has acknowledged.
    private readonly Dictionary<int, List<long>> _offline = [];

    private readonly FeedWorkload _feed;

    public LedgerWorkload(RandomCluster cluster, string database)
        : base(cluster)
    {
        _database = database;
        _feed = new(cluster, _database, "ledger");
        cluster.OutboxLost += node =>
        {
            _offline.Remove(node, out var numbers);
            numbers?.ForEach(number => _outcomes[number] = Outcome.Unknown);
        };
    }

    public override IReadOnlyList<string> Databases => [_database];

    public override IReadOnlyList<string> Schema =>
        [
            "CREATE TABLE ledger(number INTEGER NOT NULL)",
            "CREATE TABLE names(name PRIMARY KEY) WITHOUT ROWID",
            "CREATE TABLE family(id INTEGER UNIQUE, parent REFERENCES family(id) DEFERRABLE INITIALLY DEFERRED)",
        ];

    public override IEnumerable<Task> Start(CancellationToken stop) =>
        [
            RepeatAsync(WriteAsync, 0.2, stop),
            RepeatAsync(AdoptOrphanAsync, 2, stop),
            RepeatAsync(QueueAsync, 1, stop),
            RepeatAsync(WriteOfflineAsync, 0.3, stop),
            RepeatAsync(() => ResolveConflictsAsync(_database, Retries), 2, stop),
            .. _feed.Start(stop),
        ];

    public override async Task CheckAsync()
    {
        await EmptyOutboxesAsync(_database, Retries);
        var found = await Cluster.QueryUntilDoneAsync(_database, "SELECT number FROM ledger ORDER BY rowid");
        List<long> rows = [.. found.Rows.Rows.Select(row => row[0].Integer)];
        var counts = rows.CountBy(number => number).ToDictionary();
        foreach (var (number, outcome) in _outcomes)
        {
            RequireCount(outcome, counts.GetValueOrDefault(number), $"{number} in {_database}");
        }

        foreach (var sequence in _sequences.Select(numbers => numbers.Except(_passed).ToList()))
        {
            Require(
                sequence.Intersect(rows).SequenceEqual(rows.Intersect(sequence)),
                $"The writes {string.Join(", ", sequence)} were reordered."
            );
        }

        await _feed.CheckAsync(rows, found.Index.Value);
    }

    private (long Number, WriteCommand Write) Draw()
    {
        var number = Cluster.NextNumber();
        string[] statements = [$"INSERT INTO ledger VALUES ({number})", FileDamage.Touch];
        return (number, RandomCluster.Write(_database, statements[..Random.Pick(1, 1, 1, 2)]));
    }

    private async Task WriteAsync()
    {
        var (number, write) = Draw();
        _outcomes[number] = OutcomeOf(await (Random.Next(2) == 0 ? SendWithKeyAsync(write) : SendAsync(write)));
    }

    /// <summary>
    /// Writes a number together with the parent of an old and a new orphan. SQLite's count of violated foreign keys is then negative, which
    /// must not fail the commit of this write or of the others in its entry.
    /// </summary>
    private async Task AdoptOrphanAsync()
    {
        var number = Cluster.NextNumber();
        var orphan = $"INSERT INTO family(parent) VALUES ({number})";
        await SendAsync(RandomCluster.Write(_database, "PRAGMA foreign_keys = OFF", orphan));
        string[] adoption = [orphan, $"INSERT INTO family(id) VALUES ({number})", $"INSERT INTO ledger VALUES ({number})"];
        _outcomes[number] = OutcomeOf(await SendAsync(RandomCluster.Write(_database, adoption)));
    }

    /// <summary>Sends several writes to one node without waiting in between.</summary>
    private async Task QueueAsync()
    {
        // Requests that wait for a frozen process would arrive in any order.
        var process = await Cluster.DrawProcessAsync(machine => !machine.Clock.IsFrozen);
        var writes = Enumerable.Range(0, Random.Next(2, 8)).Select(_ => Draw()).ToList();
        _sequences.Add([.. writes.Select(queued => queued.Number)]);
        await Task.WhenAll(
            writes.Select(async queued =>
            {
                var result = await process.RequestAsync(node => node.Writes.QueueAsync(queued.Write, Cluster.RequestTimeout));
                _outcomes[queued.Number] = OutcomeOf(Cluster.Judge(process, queued.Write, result, FailureCode.Conflict));
            })
        );
    }

    /// <summary>Some of these writes take a name that another node may take too. Those become conflicts.</summary>
    private async Task WriteOfflineAsync()
    {
        var process = await Cluster.DrawProcessAsync(machine => !Cluster.MayStop.Contains(machine.Id));
        if (!_offline.TryGetValue(process.Id, out var acknowledged))
        {
            _sequences.Add(_offline[process.Id] = acknowledged = []);
        }

        var (number, write) = Draw();
        var takesName = Random.Next(6) == 0;
        write = takesName ? RandomCluster.Write(_database, $"INSERT INTO names VALUES ({(int)Cluster.Loop.Now.TotalSeconds / 3})") : write;
        write = write with { IdempotencyKey = Random.Next(2) == 0 ? $"offline-{number}" : null };
        var isSetUp = Cluster.Machines[process.Id].Node is { } known && known.Monitor.View.AppliedIndex >= Cluster.SetUpAt;

        // A node that is still catching up may lack the database or its tables.
        FailureCode[] expected = isSetUp ? [] : [FailureCode.NoSuchDatabase, FailureCode.SqlError];
        var result = await Cluster.WriteOfflineAsync(process, write, takesName ? [.. expected, FailureCode.Constraint] : expected);
        if (takesName)
        {
            return;
        }

        var isInOutbox = result is WriteResult.Tentative && _offline.GetValueOrDefault(process.Id) == acknowledged;
        _outcomes[number] = isInOutbox ? Outcome.Done : OutcomeOf(result);
        if (isInOutbox)
        {
            Cluster.Count("offline write");
            acknowledged.Add(number);
            await ReadTentativelyAsync(process, number);
        }
        else if (result is WriteResult.Done && !Cluster.Settings.Replication.Offline.ContinuesAfterConflict)
        {
            // It must not have passed the outbox.
            _sequences.Add([.. acknowledged.TakeLast(1), number]);
        }
    }

    private async Task ReadTentativelyAsync(SimulatedProcess process, long number)
    {
        var query = $"SELECT count(*) FROM ledger WHERE number = {number}";
        if (process.IsRunning && await Cluster.QueryAsync(process, _database, query, new() { IsTentative = true }) is { } found)
        {
            var count = found.Rows.Rows[0][0].Integer;
            Require(count == 1, $"A tentative read on node {process.Id} shows its offline write of {number} {count} times.");
        }
    }

    /// <summary>Checks that an offline write has a reason to be a conflict, and decides whether the operator retries it.</summary>
    private bool Retries(OfflineWrite write)
    {
        var sql = write.Command.Statements[0].Sql;
        var number = long.Parse(sql.Split('(', ')')[1], CultureInfo.InvariantCulture);
        if (Cluster.Settings.Replication.Offline.ContinuesAfterConflict && sql.Contains("ledger", StringComparison.Ordinal))
        {
            // Later writes pass it, as that option says.
            _passed.Add(number);
        }

        if (IsAccidental(write))
        {
            return true;
        }

        // A write that ran on a file with a second canary has told its client of a row that the cluster does not have.
        var sawDamage = write.Command.Statements is [_, { Sql: FileDamage.Touch, ChangedRowsMin: > 1 }];
        Require(sawDamage || sql.Contains("names", StringComparison.Ordinal), $"The offline write {sql} is a conflict: {write.Conflict}");
        if (sawDamage)
        {
            _outcomes[number] = Outcome.Unknown;
        }

        Cluster.Count("offline conflict");
        return Random.Next(3) == 0;
    }
}
