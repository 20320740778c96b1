using DistDb.Data.Core;
using DistDb.Node.Backups.Archive;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Changes;
using DistDb.Node.Requests.Offline;
using DistDb.Node.Requests.Reads;
using DistDb.Node.Transport;
using DistDb.Tests.Checkers.Linearizability;

namespace DistDb.Tests.Simulator.Workloads;

/// <summary>
/// Plain and offline writes, migrations, restores and a client of the feed, all in one database at the same time. Each state that anyone
/// sees must agree with the <see cref="ShopModel"/>: that of a node, that of the feed's client, and that of a restore to a point in time.
/// </summary>
internal sealed class ShopWorkload(RandomCluster cluster) : Workload(cluster)
{
    private const string Name = "shop";
    private const string ColumnQuery = "SELECT name FROM pragma_table_info('items') WHERE cid = 2";

    // The entry of each acknowledged write, and the value that each write with RETURNING has returned.
    private readonly SortedDictionary<long, long> _acknowledged = [];
    private readonly Dictionary<long, long?> _told = [];

    // The writes that were refused, and the offline writes in which the name of the column has meant the column.
    private readonly HashSet<long> _refused = [];
    private readonly HashSet<long> _understood = [];
    private readonly List<Backup> _backups = [];

    // No restore has undone a write after this entry.
    private long _restoredAt;

    // The copy of the feed's client, and its position; null if it must read the tables again.
    private (ShopModel Content, ChangePosition Position)? _follower;

    public override IEnumerable<Task> Start(CancellationToken stop) => [RunAsync(stop)];

    public override async Task CheckAsync()
    {
        await EmptyOutboxesAsync(Name, Retries);
        while (!await FollowAsync())
        {
            await Cluster.PauseAsync(0.2);
        }

        var (content, index) = await ReadAsync();
        RequireWrites(content, after: _restoredAt, upTo: index, "The database");
        if (Cluster.Settings.Archives)
        {
            await Cluster.UntilAsync(
                () => Cluster.Running.All(node => node.Monitor.View.Archive!.Index.Value >= index),
                "the log is archived"
            );
            var points = _acknowledged.Values.Append(index).Where(point => point >= _backups[0].Index);
            Array.ForEach([.. Random.Shuffled(points).Take(3)], RestoreTo);
        }
    }

    private async Task RunAsync(CancellationToken stop)
    {
        await Cluster.PersistAsync(RandomCluster.Write(new CreateDatabaseOperation(Name, IfNotExists: true)));
        await Cluster.PersistAsync(RandomCluster.Write(Name, ShopModel.Schema));
        while (_backups.Count == 0)
        {
            await BackUpAsync();
            await Cluster.PauseAsync(0.2);
        }

        // A finding must end the run at once, although the other clients go on.
        Task[] clients =
        [
            RepeatAsync(() => WriteAsync(isOffline: false), 0.5, stop),
            RepeatAsync(() => WriteAsync(isOffline: true), 0.3, stop),
            RepeatAsync(() => Random.Pick(MigrateAsync, MigrateAsync, MigrateAsync, BackUpAsync, RestoreAsync)(), 2, stop),
            RepeatAsync(() => ResolveConflictsAsync(Name, Retries), 2, stop),
            RepeatAsync(FollowAsync, 1, stop),
        ];
        await await Task.WhenAny(clients);
        await Task.WhenAll(clients);
    }

    /// <summary>Any offline write may become a conflict. It is dropped, because a retry would give its client another result.</summary>
    private bool Retries(OfflineWrite conflict)
    {
        Cluster.Count($"shop: conflict {conflict.Conflict!.Failure.Code}");
        return false;
    }

    private async Task WriteAsync(bool isOffline)
    {
        var process = await Cluster.DrawProcessAsync(machine => !Cluster.MayStop.Contains(machine.Id));
        var known = await process.RequestAsync(node => Cluster.ReadAsync(node, Name, ColumnQuery, default));
        if (known is not QueryResult.Done { Rows.Rows: [[var column]] })
        {
            return;
        }

        var (number, returnsValue) = (Cluster.NextNumber(), Random.Next(4) == 0);
        var write = RandomCluster.Write(Name, ShopModel.StatementsOf(number, column.Text, returnsValue)) with
        {
            IdempotencyKey = $"shop-{number}",
        };

        // A key from before a restore is a conflict, which does not say what has become of the write.
        var result = isOffline
            ? await Cluster.WriteOfflineAsync(process, write, FailureCode.Conflict)
            : await SendAsync(write, FailureCode.Conflict);
        switch (result)
        {
            case WriteResult.Done done:
                _acknowledged[number] = done.Index.Value;
                Remember(done.Results);
                break;
            case WriteResult.Tentative tentative:
                Cluster.Count("shop: offline write");
                _understood.UnionWith(tentative.Results[1].RowsAffected == 0 && !MayHaveRunAtOnce() ? [number] : []);
                Remember(tentative.Results);
                break;
            case WriteResult.NotDone { Failure.Code: not (FailureCode.OutcomeUnknown or FailureCode.Conflict) }:
                _refused.Add(number);
                break;
        }

        // A first attempt that reaches the leader is an ordinary write, which has not waited, and uses the schema there (docs/offline.md).
        bool MayHaveRunAtOnce() =>
            Cluster.Network.Sent.Any(letter =>
                letter.Message is ForwardedWrite { Command: { Offline.TimeMs: null } sent } && sent.IdempotencyKey == write.IdempotencyKey
            );

        void Remember(IReadOnlyList<StatementResult> results)
        {
            if (returnsValue)
            {
                _told[number] = results[0].Rows!.Rows is [[var value]] ? value.Integer : null;
            }
        }
    }

    private async Task MigrateAsync()
    {
        var (old, column) = ((await Cluster.QueryUntilDoneAsync(Name, ColumnQuery)).Rows.Rows[0][0].Text, $"c{Cluster.NextNumber()}");
        string[] statements = Random.Next(3) switch
        {
            0 => ["DROP INDEX IF EXISTS by_value", "CREATE INDEX by_value ON items(v)"],
            1 => [$"ALTER TABLE items RENAME COLUMN {old} TO {column}"],
            _ =>
            [
                $"CREATE TABLE rebuilt(id INTEGER PRIMARY KEY, v, {column})",
                "INSERT INTO rebuilt(id, v) SELECT id, v FROM items",
                "DROP TABLE items",
                "ALTER TABLE rebuilt RENAME TO items",
            ],
        };

        // An earlier migration or restore with an unknown outcome may have renamed the column since.
        Cluster.Count($"shop: migration {OutcomeOf(await SendAsync(RandomCluster.Write(Name, statements), FailureCode.SqlError))}");
    }

    private async Task BackUpAsync() => _backups.AddRange(await Backup.TryTakeAsync(Cluster, Name) is { } backup ? [backup] : []);

    private async Task RestoreAsync()
    {
        var before = _restoredAt;
        _restoredAt = long.MaxValue;
        var result = await Random.Pick(_backups).RestoreAsync(Cluster);
        _restoredAt =
            result is WriteResult.Done done ? Math.Max(before, done.Index.Value)
            : OutcomeOf(result) == Outcome.NotDone ? before
            : long.MaxValue;
        Cluster.Count($"shop: restore {OutcomeOf(result)}");
    }

    /// <summary>Reads the content from a random node, and checks it.</summary>
    private async Task<(ShopModel Content, long Index)> ReadAsync()
    {
        var found = await Cluster.QueryUntilDoneAsync(Name, ShopModel.Query);
        var content = ShopModel.Of(found.Rows.Rows);
        RequireModel(content, $"At entry {found.Index}, the database");
        return (content, found.Index.Value);
    }

    /// <summary>Follows the feed on random nodes up to a current state, which the client's copy must then equal.</summary>
    /// <returns>False if a node has failed, or the state has just changed.</returns>
    private async Task<bool> FollowAsync()
    {
        // A read can include entries after its index. But the index of a second one lies between two equal states.
        var (earlier, _) = await ReadAsync();
        var (expected, index) = await ReadAsync();
        if ($"{earlier}" != $"{expected}")
        {
            return false;
        }

        while (_follower is var (content, position))
        {
            var process = await Cluster.DrawProcessAsync();
            var result = await process.RequestAsync(node =>
                node.Monitor.View.AppliedIndex.Value < Math.Max(index, position.Index)
                    ? Task.FromResult<ChangesResult>(new ChangesResult.NotDone(new(FailureCode.NotReady, "")))
                    : node.Changes.ReadChangesAsync(Name, position, default)
            );
            if (result is ChangesResult.Gone)
            {
                Cluster.Count("shop: feed gone");
                break;
            }

            if (result is not ChangesResult.Read { Pieces: var pieces })
            {
                return false;
            }

            if (pieces.TakeWhile(piece => piece.Position.Index <= index).ToList() is not [_, ..] due)
            {
                Require(
                    $"{content}" == $"{expected}",
                    $"The feed of node {process.Id} has [{string.Join(", ", pieces.Select(piece => piece.Position))}] after {position}. "
                        + $"So at entry {index}, its client has {content} instead of {expected}."
                );
                Cluster.Count("shop: feed compared");
                return true;
            }

            due.ForEach(piece => piece.Read().ForEach(content.Apply));
            _follower = (content, due[^1].Position);
        }

        _follower = (expected, new(index));
        return true;
    }

    /// <summary>Restores an entry from a random earlier backup and the archives of all nodes.</summary>
    private void RestoreTo(long point)
    {
        var backup = Random.Pick([.. _backups.Where(backup => backup.Index <= point)]);
        var path = Path.Combine(Cluster.Folder, $"point{Cluster.NextNumber()}.db");
        string[] archives = [.. Cluster.Machines.Select(machine => Cluster.ArchiveOf(machine)).Where(Directory.Exists)];
        try
        {
            PointInTime.Rebuild(
                backup.FilePath,
                archives,
                PointInTimeTarget.At(point),
                path,
                SqliteExtensions.None,
                keys: null,
                progress: null,
                default
            );
        }
        catch (PointInTimeException e)
            when (e.Message.Contains("archive is missing the entries", StringComparison.Ordinal) && HasSkippedEntries())
        {
            Cluster.Count("shop: gap in all archives");
            return;
        }

        using var connection = PlainSqlite.Open(path);
        using var command = connection.CreateCommand();
        command.CommandText = ShopModel.Query;
        using var reader = command.ExecuteReader();
        List<SqlValue[]> rows = [];
        while (reader.Read())
        {
            rows.Add([SqlValue.From(reader.GetString(0)), SqlValue.From(reader.GetInt64(1)), SqlValue.From(reader.GetInt64(2))]);
        }

        var (content, what) = (ShopModel.Of(rows), $"The restore from entry {backup.Index} to {point}");
        RequireModel(content, what);
        RequireWrites(content, after: Math.Min(_restoredAt, point - 1), upTo: point, what);
        Cluster.Count("shop: point in time");

        bool HasSkippedEntries() =>
            Cluster.Network.Sent.Any(letter => letter.Message is SnapshotRequest { Database: DatabaseName.Cluster });
    }

    private void RequireModel(ShopModel content, string what)
    {
        var fault = content.FindFault(_told)
            ?? content.Journal.Where(_refused.Contains).Select(number => $"the refused write {number}").FirstOrDefault()
            ?? content
                .Misread.Where(_understood.Contains)
                .Select(number => $"the offline write {number} with another meaning")
                .FirstOrDefault();
        Require(fault is null, $"{what} has {fault}.");
    }

    /// <summary>Requires the acknowledged writes between two entries, and no later one.</summary>
    private void RequireWrites(ShopModel content, long after, long upTo, string what)
    {
        var journal = content.Journal.ToHashSet();
        foreach (var (number, index) in _acknowledged.Where(write => write.Value > Math.Min(after, upTo)))
        {
            var has = journal.Contains(number);
            Require(has == (index <= upTo), $"{what} {(has ? "has" : "lacks")} the write {number} of entry {index}.");
        }
    }
}
