using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Writes;
using DistDb.Tests.Support;
using DistDb.Tests.Support.Sql;

namespace DistDb.Tests.Unit.Engine;

/// <summary>
/// A statement that is not committed leaves no trace in its connection. The leader also gets refused, failed, interrupted, explained and
/// rolled-back statements, and queries. A second writer is opened again before every entry, and must have the same content after it.
/// A third one is restored from backups and has no change feed; it must get the leader's hashes too.
/// </summary>
public sealed class ConnectionOracleTests : IDisposable
{
    private const int EntryCount = 60;
    private const int EntriesPerBackup = 20;
    private const long FeedBytes = 1 << 20;

    /// <summary>Nearly all statements take milliseconds, but a few seeds of the large form generate one that takes minutes.</summary>
    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(20);

    private static readonly WriteRights _master = new(MayChangeSchema: true);

    private readonly TestDatabase _leader = new() { ChangesBytesMax = FeedBytes };
    private readonly TestDatabase _reopened = new();
    private readonly TestDatabase _restored = new();
    private readonly List<string> _history = [];
    private Random _random = null!;
    private RandomSql _sql = null!;
    private int _writeCount;

    /// <summary>Plain <c>dotnet test</c> runs only the first.</summary>
    public static IEnumerable<TheoryDataRow<int>> Seeds =>
        TestSize
            .Seeds(small: 4, large: 300)
            .Select((seed, i) => i == 0 ? new TheoryDataRow<int>(seed) : new(seed) { Traits = { ["Suite"] = ["extended"] } });

    public void Dispose()
    {
        _leader.Dispose();
        _reopened.Dispose();
        _restored.Dispose();
    }

    [Theory]
    [MemberData(nameof(Seeds))]
    public void Content_depends_only_on_the_log(int seed) => Run(seed, isGrowing: false);

    [Theory]
    [MemberData(nameof(Seeds))]
    public void Content_depends_only_on_the_log_while_the_schema_grows(int seed) => Run(seed, isGrowing: true);

    /// <summary>Each script ends with a write whose effect would differ if the leader had kept its copy of the schema.</summary>
    [Theory]
    [InlineData(
        "CREATE TABLE t (a); CREATE TABLE u (a); CREATE TABLE pairs (t, u); INSERT INTO t VALUES (1), (2); "
            + "INSERT INTO u VALUES (1), (2), (3), (4), (5), (6), (7), (8); ANALYZE; ALTER TABLE t RENAME TO old; CREATE TABLE t (a); "
            + "INSERT INTO t VALUES (1), (2); INSERT INTO pairs SELECT * FROM u, t"
    )]
    [InlineData(
        "CREATE VIEW v AS SELECT * FROM json_each; CREATE TABLE before AS SELECT * FROM v; "
            + "CREATE TABLE json_each (a); CREATE TABLE after AS SELECT * FROM v"
    )]
    public void New_table_can_change_what_SQLite_knows_about_others(string script)
    {
        _random = new(0);
        foreach (var sql in script.Split("; "))
        {
            Append(entry => Execute(entry, Command(sql), _master).Should().BeNull(), mayRollBack: false);
        }
    }

    private void Run(int seed, bool isGrowing)
    {
        _sql = new(_random = new(seed), isGrowing);
        try
        {
            Append(entry =>
                _sql.Setup()
                    .Prepend("CREATE TABLE unrelated AS SELECT 0 AS a")
                    .ToList()
                    .ForEach(sql => Execute(entry, Command(sql), _master))
            );
            for (var i = 0; i < EntryCount; i++)
            {
                if (i % EntriesPerBackup == 0)
                {
                    Restore();
                }

                if (_random.Next(2) == 0 && Transact() is { } transaction && _random.Next(2) == 0)
                {
                    Append(entry => Execute(entry, Command("UPDATE unrelated SET a = random()"), _master));
                    Append(entry => Commit(entry, transaction));
                }

                Append(FillBatch);
            }
        }
        catch (Exception e)
        {
            throw new InvalidOperationException($"{e.Message}\n{string.Join('\n', _history)}", e);
        }

        _writeCount.Should().BeGreaterThan(EntryCount / 3, "the generator must produce valid writes");
    }

    /// <summary>Commits an entry on all writers, and compares them.</summary>
    private void Append(Action<LeaderEntry> execute, bool mayRollBack = true)
    {
        var context = _leader.NextEntry();
        _history.Add($"-- entry {context.Index}");
        var entry = new LeaderEntry(_leader.Writer, context);
        execute(entry);
        if (entry.Writes.Count == 0 || (mayRollBack && context.Index > 1 && _random.Next(10) == 0))
        {
            _history.Add("-- rolled back");
            _leader.Writer.Rollback();
            return;
        }

        _writeCount += entry.Writes.Count;
        _leader.Writer.Commit();
        _reopened.Restart();
        entry.ReplayOn(_reopened.Writer);
        _reopened.Writer.Commit();
        ContentHash.Of(_reopened.Path).Should().Be(ContentHash.Of(_leader.Path));
        ContentHash.OfChanges(_reopened.Path).Should().Be(ContentHash.OfChanges(_leader.Path));
        _history.Add("-- replayed on the backup");
        entry.ReplayOn(_restored.Writer, context with { ChangesBytesMax = null });
        _restored.Writer.Commit();
    }

    private void FillBatch(LeaderEntry entry)
    {
        for (var count = _random.Next(1, 6); count > 0; count--)
        {
            string[] statements = [.. Enumerable.Range(0, _random.Next(3) == 0 ? _random.Next(2, 4) : 1).Select(_ => _sql.Next())];
            _ = _random.Next(8) switch
            {
                < 2 => Execute(entry, Command(_sql.SchemaChange()), new(MayChangeSchema: false)),
                2 => Execute(entry, Command(statements), _master with { Interruption = new(canceled: true) }),
                _ => Execute(entry, Command(statements), _master),
            };
        }
    }

    /// <summary>Runs an interactive transaction up to its commit. Null if it has ended before, or has written nothing.</summary>
    private TransactionJournal? Transact()
    {
        _history.Add("-- interactive");
        var transaction = new TransactionJournal(
            new(Guid.Empty, TestDatabase.StartMs, (ulong)_random.Next()),
            new() { HidesRowids = true }
        );
        for (var count = _random.Next(1, 6); count > 0; count--)
        {
            var (statement, isDescribed) = (TestDatabase.Sql(_sql.Next()) with { Counters = new(0, 0) }, _random.Next(8) == 0);
            var outcome = isDescribed
                ? _leader.Writer.Steps.Describe(transaction, statement, _master, _limit)
                : _leader.Writer.Steps.Step(transaction, statement, new(MayChangeSchema: _random.Next(3) > 0), _limit);
            _history.Add($"  {statement.Sql} -- {(isDescribed ? "described " : "")}{outcome.Failure?.Detail}");
            if (outcome.IsOver)
            {
                return null;
            }
        }

        return transaction.HasWritten ? transaction : null;
    }

    /// <summary>The results that the client has seen must still hold after a write to another table.</summary>
    private void Commit(LeaderEntry entry, TransactionJournal transaction)
    {
        (_leader.Writer.Confirm(transaction, _master, _limit)?.Detail).Should().BeNull();
        var commit = new WriteCommand
        {
            Statements = transaction.LoggedStatements,
            IsTransaction = true,
            Interactive = transaction.Context,
        };
        (Execute(entry, commit, _master with { Expected = transaction.Effect })?.Code).Should().NotBe(FailureCode.TransactionLost);
    }

    private Failure? Execute(LeaderEntry entry, WriteCommand command, WriteRights rights)
    {
        _history.Add(string.Join(";\n  ", command.Statements.Select(statement => statement.Sql)));
        var failure = (entry.Execute(command, rights, _limit) as WriteOutcome.Failed)?.Failure;
        _history[^1] += $" -- {failure?.Detail}";
        (failure?.Detail).Should().NotContain("bug in DistDb");
        return failure;
    }

    private WriteCommand Command(params string[] statements) =>
        new()
        {
            Statements = [.. statements.Select(sql => TestDatabase.Sql(sql))],
            IsTransaction = statements.Length > 1 || _random.Next(2) == 0,
        };

    private void Restore() =>
        _restored.Restart(() =>
        {
            var copy = _restored.Path + ".copy";
            File.Move(_restored.Path, copy);
            BackupFile.Write(copy, _restored.Path, new("main", 0, 0, null, ForeignKeys: true));
            using var connection = PlainSqlite.Open(_restored.Path);
            DatabaseFile.DropInternals(connection);
        });
}
