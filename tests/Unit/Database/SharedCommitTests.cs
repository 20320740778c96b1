using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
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
        _log.ForEach(e => _replica.Replay(e.Context, e.Batch));
    }

    public void Dispose()
    {
        _leader.Dispose();
        _replica.Dispose();
        _folder.Delete(recursive: true);
    }

    public static TheoryData<int> Seeds => [.. TestSize.Seeds(small: 1, large: 3)];

    [Theory]
    [MemberData(nameof(Seeds))]
    [Trait("Suite", "extended")]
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
            var (name, count) = (random.GetItems(_names, 1)[0], random.Next(1, 12));
            for (var i = 0; i < count; i++)
            {
                // The change feed is sometimes off, and often over its limit.
                Log(random.Next(8) == 0 ? 0 : 3000, [.. Enumerable.Range(0, random.Next(1, 4)).Select(_ => RandomCommand(name))]);
            }

            if (random.Next(4) == 0)
            {
                Replay(count).Rollback();
            }

            _replica.Commit(Replay(count));
            _replica.History.Record(_log.Select(e => (e.Context.Index, e.Batch)));
            _replica.Tables().Should().Equal(_leader.Tables(), $"group {group} has {count} entries");
            _names.Select(_replica.PositionOf).Should().Equal(_names.Select(_leader.PositionOf));
        }

        WriteCommand RandomCommand(string name) =>
            Command(name, random.GetItems(statements, 1)[0]) with
            {
                IdempotencyKey = random.Next(3) == 0 ? $"key {random.NextInt64()}" : null,
            };
    }

    [Fact]
    public void Readers_see_no_entry_before_the_commit()
    {
        var before = _replica.Tables();
        Log(3000, Command("books", "INSERT INTO t(a) VALUES (1)"));
        Log(3000, Command("books", "INSERT INTO t(a) VALUES (2)"));

        Replay(2);

        _replica.Tables().Should().Equal(before);
    }

    [Theory]
    [InlineData("CREATE INDEX i ON t(a)", true)]
    [InlineData("CREATE VIRTUAL TABLE f USING fts5(a)", false)]
    public void Schema_changes_and_virtual_tables_need_their_own_commits(string change, bool mayShareLater)
    {
        Log(0, Command("books", change));
        Log(0, Command("books", "INSERT INTO t(a) VALUES (1)"));

        var entry = Replay(1);
        _replica.MayShareCommit(entry, _log.Count).Should().BeFalse();
        _replica.Commit(entry);

        _replica.MayShareCommit(Replay(1), _log.Count + 1).Should().Be(mayShareLater);
    }

    [Fact]
    public void No_commit_has_entries_from_both_sides_of_a_snapshot()
    {
        Log(0, Command("books", "INSERT INTO t(a) VALUES (1)"));
        var entry = Replay(1);

        using (_replica.Pin(_log.Count + 1, _ => true))
        {
            _replica.MayShareCommit(entry, _log.Count + 1).Should().BeTrue();
            _replica.MayShareCommit(entry, _log.Count + 2).Should().BeFalse();
        }

        _replica.MayShareCommit(entry, _log.Count + 2).Should().BeTrue();
    }

    private static WriteCommand Command(string database, string sql) =>
        new()
        {
            Database = database,
            Statements = [TestDatabase.Sql(sql)],
            Client = "127.0.0.1",
        };

    private DatabaseSet Open(string name)
    {
        var databases = new DatabaseSet(Path.Combine(_folder.FullName, name), new());
        databases.Open(0);
        return databases;
    }

    private void Log(long changesBytesMax, params WriteCommand[] commands)
    {
        var context = new EntryContext(_log.Count + 1, TestDatabase.StartMs + _log.Count, (ulong)_log.Count, changesBytesMax);
        var batch = _leader.Lead(context, commands).Batch! with { History = new(50, 20, new Dictionary<int, string>()) };
        batch.Writes.Should().HaveSameCount(commands);
        _leader.History.Record([(context.Index, batch)]);
        _log.Add((context, batch));
    }

    /// <summary>Replays the next entries, which belong to one database, without a commit.</summary>
    private EntryTransaction Replay(int count)
    {
        EntryTransaction? entry = null;
        foreach (var (context, batch) in _log.Skip((int)_replica.FindLastIndex()).Take(count))
        {
            entry?.BeginNext(context);
            entry ??= _replica.Begin(batch.Scope.Lane, context)!;
            entry.Replay(batch);
        }

        return entry!;
    }
}
