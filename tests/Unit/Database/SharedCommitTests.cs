using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Comparison;
using DistDb.Node.Database.Writes;
using DistDb.Tests.Support;
using DistDb.Tests.Support.Sql;

namespace DistDb.Tests.Unit.Database;

/// <summary>Compares a replica whose entries share commits with a leader that commits each entry.</summary>
public sealed class SharedCommitTests : IDisposable
{
    private static readonly string[] _names = ["main", "books", "films"];

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-shared-");
    private readonly List<(EntryContext Context, WriteBatch Batch)> _log = [];
    private readonly DatabaseSet _leader;
    private readonly DatabaseSet _replica;

    public SharedCommitTests()
    {
        (_leader, _replica) = (Open("leader"), Open("replica"));
        Array.ForEach(_names[1..], name => Log(0, new WriteCommand { Operation = new CreateDatabaseOperation(name, IfNotExists: false) }));
        Array.ForEach(_names, name => Log(0, Command(name, "CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, a, b)")));
        while (_replica.AppliedIndex < _log.Count)
        {
            _replica.Commit(Replay(1));
        }
    }

    public void Dispose()
    {
        _leader.Dispose();
        _replica.Dispose();
        _folder.Delete(recursive: true);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void All_tables_are_the_same_as_with_a_commit_for_each_entry(int seed)
    {
        string[] statements =
        [
            "INSERT INTO t(a, b) VALUES (random(), datetime('now', 'subsec'))",
            "INSERT INTO t(a, b) VALUES (changes(), last_insert_rowid()), (1, randomblob(500))",
            "UPDATE t SET a = random() WHERE id % 7 = 0",
            "DELETE FROM t WHERE id = (SELECT max(id) FROM t)",
            "DELETE FROM t WHERE id < 0",
        ];
        var random = new Random(seed);
        for (var group = 0; group < 40; group++)
        {
            var count = random.Next(1, 12);
            for (var i = 0; i < count; i++)
            {
                // The change feed is sometimes off, and often over its limit.
                Log(random.Next(8) == 0 ? 0 : 3000, [.. Enumerable.Range(0, random.Next(1, 4)).Select(_ => RandomCommand())]);
            }

            if (random.Next(4) == 0)
            {
                Replay(count);
                _replica.Rollback();
            }

            _replica.Commit(Replay(count));
            Tables(_replica).Should().Equal(Tables(_leader), $"group {group} has {count} entries");
            _names.Select(_replica.ContentIndexOf).Should().Equal(_names.Select(_leader.ContentIndexOf));
        }

        WriteCommand RandomCommand() =>
            Command(random.GetItems(_names, 1)[0], random.GetItems(statements, 1)[0]) with
            {
                IdempotencyKey = random.Next(3) == 0 ? $"key {random.NextInt64()}" : null,
            };
    }

    [Fact]
    public void Readers_see_no_entry_before_the_commit()
    {
        var before = Tables(_replica);
        Log(3000, Command("books", "INSERT INTO t(a) VALUES (1)"));
        Log(3000, Command("main", "INSERT INTO t(a) VALUES (2)"));

        Replay(2);

        Tables(_replica).Should().Equal(before);
    }

    [Theory]
    [InlineData("CREATE INDEX i ON t(a)", true)]
    [InlineData("CREATE VIRTUAL TABLE f USING fts5(a)", false)]
    public void Schema_changes_and_virtual_tables_need_their_own_commits(string change, bool mayShareLater)
    {
        Log(0, Command("books", change));
        Log(0, Command("books", "INSERT INTO t(a) VALUES (1)"));

        var batch = Replay(1);
        _replica.MayShareCommit.Should().BeFalse();
        _replica.Invoking(r => r.BeginNext(batch, _log[^1].Context)).Should().Throw<InvalidOperationException>();
        _replica.Commit(batch);

        Replay(1);
        _replica.MayShareCommit.Should().Be(mayShareLater);
    }

    private static WriteCommand Command(string database, string sql) =>
        new()
        {
            Database = database,
            Statements = [TestDatabase.Sql(sql)],
            Client = "127.0.0.1",
        };

    /// <summary>Includes the query history and the internal tables.</summary>
    private static List<TableDigest> Tables(DatabaseSet databases)
    {
        using var snapshot = databases.Pin()!;
        return [.. snapshot.Digest().SelectMany(d => d.Tables)];
    }

    private DatabaseSet Open(string name)
    {
        var databases = new DatabaseSet(Path.Combine(_folder.FullName, name), new());
        databases.Open(0);
        return databases;
    }

    private void Log(long changesBytesMax, params WriteCommand[] commands)
    {
        var context = new EntryContext(_log.Count + 1, TestDatabase.StartMs + _log.Count, (ulong)_log.Count, changesBytesMax);
        _leader.Begin(context);
        var writes = commands.Select(
            (command, i) =>
                new LoggedWrite(
                    command,
                    ((WriteOutcome.Succeeded)_leader.Execute(command, i, new(MayChangeSchema: true), Timeout.InfiniteTimeSpan)).Effect
                )
        );
        var batch = new WriteBatch(context.TimeMs, context.Seed, [.. writes]) { History = new(50, 20, new Dictionary<int, string>()) };
        _leader.Commit(batch);
        _log.Add((context, batch));
    }

    /// <summary>Replays the next entries without a commit, and returns the last one's writes.</summary>
    private WriteBatch Replay(int count)
    {
        WriteBatch? previous = null;
        foreach (var (context, batch) in _log.Skip((int)_replica.AppliedIndex).Take(count))
        {
            if (previous is null)
            {
                _replica.Begin(context);
            }
            else
            {
                _replica.BeginNext(previous, context);
            }

            foreach (var (ordinal, write) in batch.Writes.Index())
            {
                _replica.Replay(write, ordinal, collectRows: false);
            }

            previous = batch;
        }

        return previous!;
    }
}
