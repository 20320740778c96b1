using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database.Comparison;
using DistDb.Node.Database.Reads;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Statements;
using DistDb.Tests.Support;
using DistDb.Tests.Support.Sql;
using static DistDb.Tests.Support.Sql.TestDatabase;

namespace DistDb.Tests.Integration.Database;

/// <summary>A statement that exceeds a limit fails, and nothing else happens. Small limits keep the statements harmless.</summary>
public sealed class StatementLimitTests : IDisposable
{
    private const string Large = "printf('%.*c', 3000000, 'x')";

    private static readonly DatabaseOptions _small = new() { StatementMemoryBytesMax = 2 << 20, StatementStackBytesMax = 48 << 10 };

    private readonly TestDatabase _db = new(_small) { ChangesBytesMax = 1 << 20 };

    public StatementLimitTests() => _db.Do("CREATE TABLE t(a)", "INSERT INTO t VALUES (1)");

    public static TheoryData<string, string> Excessive =>
        new()
        {
            { $"SELECT length({Large})", "--statement-memory" },
            { "SELECT randomblob(3000000)", "--statement-memory" },
            { $"SELECT length(group_concat(hex(zeroblob(1000)))) FROM ({Numbers(2000)})", "--statement-memory" },
            { $"SELECT 1 FROM t WHERE a IN ({string.Join(", ", Enumerable.Repeat("abs(a)", 20_000))})", "--statement-memory" },
            { Chain(200), "nested too deeply" },
        };

    public void Dispose() => _db.Dispose();

    [Theory]
    [MemberData(nameof(Excessive), DisableDiscoveryEnumeration = true)]
    public void Excessive_statements_fail_without_other_effects(string query, string reason)
    {
        ShouldExceed(_db.Query(query), reason);
        var failure = _db.Fail(_db.Transaction(Sql("INSERT INTO t VALUES (2)"), Sql($"INSERT INTO t {query}")));
        failure.Code.Should().Be(FailureCode.TooLarge);
        failure.Detail.Should().Contain(reason).And.NotContain(_db.Path);

        _db.Do("INSERT INTO t VALUES (3)");
        _db.Value("SELECT group_concat(a) FROM t").Text.Should().Be("1,3");
    }

    [Theory]
    [MemberData(nameof(Excessive), DisableDiscoveryEnumeration = true)]
    public void Replicas_with_small_limits_apply_what_the_leader_has_accepted(string query, string reason)
    {
        using var leader = new TestDatabase();
        leader.Do("CREATE TABLE t(a)", "INSERT INTO t VALUES (1)");
        var command = leader.Command(Sql($"INSERT INTO t {query}"));
        var observed = leader.Execute(command).Should().BeOfType<WriteOutcome.Succeeded>().Subject.Effect;

        _db.Writer.Begin(_db.NextEntry());
        _db.Writer.Apply(new(command, observed), ordinal: 0, collectRows: false)
            .Should()
            .BeOfType<WriteOutcome.Succeeded>($"only leaders report \"{reason}\"")
            .Which.Effect.Should()
            .Be(observed);
    }

    [Fact]
    public void Write_succeeds_or_changes_nothing_wherever_its_memory_ends()
    {
        _db.Do("CREATE VIRTUAL TABLE f USING fts5(a)", "CREATE TRIGGER copy AFTER UPDATE ON t BEGIN INSERT INTO f VALUES (new.a); END");
        var outcomes = Enumerable
            .Range(1, 60)
            .Select(i => _db.Execute($"UPDATE t SET a = upper(printf('%.*c', {i * 15_000}, 'x') || ' y')"))
            .ToList();

        var succeeded = outcomes.OfType<WriteOutcome.Succeeded>().Count();
        succeeded.Should().BeInRange(1, outcomes.Count - 1);
        outcomes.OfType<WriteOutcome.Failed>().Should().OnlyContain(o => o.Failure.Code == FailureCode.TooLarge);
        _db.Value("SELECT count(*) FROM f('y')").Integer.Should().Be(succeeded);
        PinnedDatabase.IsDamaged(_db.Path, _small, Timeout.InfiniteTimeSpan, new()).Should().BeFalse();
    }

    [Fact]
    public async Task Allocations_of_extensions_succeed_but_count()
    {
        var folder = Path.Combine(Path.GetDirectoryName(_db.Path)!, "extensions");
        await TestExtension.CompileAsync(folder);
        using var database = new TestDatabase(_small with { Extensions = SqliteExtensions.Read(folder) });

        ShouldExceed(database.Query("SELECT refusals(3000000)"), "--statement-memory");
        database.Value("SELECT refusals(1000)").Integer.Should().Be(0);
    }

    [Fact]
    public void Schema_has_a_size_limit()
    {
        using var database = new TestDatabase(new() { SchemaBytesMax = 300_000 });
        var list = string.Join(", ", Enumerable.Repeat(1, 1000));
        var outcomes = Enumerable.Range(0, 10).Select(i => database.Execute($"CREATE VIEW v{i} AS SELECT 1 IN ({list})")).ToList();

        outcomes[0].Should().BeOfType<WriteOutcome.Succeeded>();
        outcomes[^1].Should().BeOfType<WriteOutcome.Failed>().Which.Failure.Detail.Should().StartWith("The schema would need more");
        database.Do("DROP VIEW v0");
    }

    [Fact]
    public void Generated_column_that_exceeds_a_limit_does_not_stop_a_verification()
    {
        _db.Do("ALTER TABLE t ADD COLUMN g TEXT AS (zeroblob(200000000 + a))");
        using var snapshot = PinnedDatabase.Open("main", _db.Path, index: null);
        snapshot.Digest().Should().BeEquivalentTo(new { Damage = (string?)null, IsCheckIncomplete = true });
    }

    [Fact]
    public void Slow_generated_column_ends_the_integrity_check_of_a_verification()
    {
        // The whole check would take minutes.
        _db.Do(
            "CREATE TABLE slow(a)",
            $"INSERT INTO slow {Numbers(20_000)}",
            "ALTER TABLE slow ADD COLUMN g TEXT AS (length(hex(zeroblob(10000000 + a))))"
        );
        using var snapshot = PinnedDatabase.Open("main", _db.Path, index: null, new() { BusyTimeout = TimeSpan.Zero });
        var digest = snapshot.Digest();
        digest.Should().BeEquivalentTo(new { Damage = (string?)null, IsCheckIncomplete = true });
        digest.Tables.Should().Contain(t => t.Name == "slow" && t.RowCount == 20_000);
    }

    [Fact]
    public void Queries_share_the_memory_of_a_node_and_each_database_has_its_part()
    {
        // It keeps its text while the client does not read the rows.
        var large = $"SELECT n, substr(printf('%.*c', 1500000, 'x'), n, 100) FROM ({Numbers(10_000)})";
        var options = new DatabaseOptions { StatementMemoryBytesMax = 4 << 20, ReaderCount = 20 };
        using TestDatabase greedy = new(options),
            other = new(options);
        List<RowCursor> open = [];
        ReadOutcome outcome;
        while ((outcome = greedy.Query(large)) is ReadOutcome.RowsBegun begun && open.Count < 10)
        {
            open.Add(begun.Rest);
        }

        outcome.Should().BeOfType<ReadOutcome.Failed>().Which.Failure.Code.Should().Be(FailureCode.Overloaded);
        open.Should().HaveCountGreaterThanOrEqualTo(2);
        greedy.Value("SELECT 1").Integer.Should().Be(1);
        greedy.Do($"CREATE TABLE t AS {large} LIMIT 1");
        other.Rows(large + " LIMIT 1").Rows.Should().ContainSingle();

        open.ForEach(cursor => cursor.Dispose());
        options.QueryMemory.Taken.Should().Be(0);
    }

    [Fact]
    public void Large_schemas_of_read_transactions_count_as_memory_of_queries()
    {
        var options = new DatabaseOptions { StatementMemoryBytesMax = 2 << 20 };
        using var database = new TestDatabase(options);
        database.Do($"CREATE VIEW v AS SELECT 1 IN ({string.Join(',', new int[4000])})");
        List<ReadSnapshot> open = [];
        Failure? failure;
        while (database.Readers.BeginSnapshot(out failure) is { } snapshot)
        {
            open.Add(snapshot);
        }

        failure!.Code.Should().Be(FailureCode.Overloaded);
        open.Count.Should().BeInRange(2, DatabaseOptions.SnapshotsMax / 2);
        open.ForEach(snapshot => snapshot.Dispose());
        options.QueryMemory.Taken.Should().Be(0);
    }

    [Fact]
    public void Patterns_have_a_limit_of_different_characters()
    {
        _db.Value("SELECT 'a' REGEXP ?", Pattern(128)).Integer.Should().Be(0);
        _db.Query("SELECT 'a' REGEXP ?", Pattern(129)).Should().BeOfType<ReadOutcome.Failed>();

        static SqlValue Pattern(int count) => SqlValue.From(string.Concat(Enumerable.Range(0x100, count).Select(c => (char)c)));
    }

    [Fact]
    public void Released_memory_does_not_count()
    {
        _db.Value($"SELECT sum(length(upper(printf('%.*c', 100000 + n, 'x')))) > 0 FROM ({Numbers(200)})").Integer.Should().Be(1);
        var write = Sql("INSERT INTO t VALUES (length(printf('%.*c', 500000, 'x')))");
        _db.Execute(_db.Transaction([.. Enumerable.Repeat(write, 20)])).Should().BeOfType<WriteOutcome.Succeeded>();
    }

    [Fact]
    public void Views_and_generated_columns_count_as_nesting()
    {
        _db.Do([
            "CREATE VIEW v0 AS SELECT a FROM t",
            .. Enumerable.Range(1, 200).Select(i => $"CREATE VIEW v{i} AS SELECT a FROM v{i - 1}"),
        ]);
        ShouldExceed(_db.Query("SELECT * FROM v200"), "nested too deeply");
        _db.Fail("ALTER TABLE t ADD COLUMN b").Detail.Should().Contain("nested too deeply");
        _db.Value("SELECT * FROM v3").Integer.Should().Be(1);

        var columns = Enumerable.Range(1, 500).Select(i => $"c{i} AS (abs(c{i - 1}))");
        _db.Fail($"CREATE TABLE g(c0, {string.Join(", ", columns)})").Code.Should().Be(FailureCode.TooLarge);
    }

    [Fact]
    public void Default_limits_allow_what_SQLite_documents()
    {
        using var database = new TestDatabase();
        database.Value($"SELECT 1{string.Concat(Enumerable.Repeat(" + abs(1)", 990))}").Integer.Should().Be(991);
        database.Value(string.Join(" UNION ", Enumerable.Repeat("SELECT 1", 500))).Integer.Should().Be(1);
        database.Value(Chain(500)).Integer.Should().Be(1);
    }

    [Fact]
    public void Allocations_fail_when_the_time_is_over()
    {
        StatementLimits limits = new(share: null, TimeProvider.System);
        limits.Set(TimeSpan.Zero, CancellationToken.None, new());
        limits.Arm();
        try
        {
            SpinWait.SpinUntil(() => !limits.TryAllocate(0), TimeSpan.FromSeconds(60)).Should().BeTrue();
            limits.Exceeded!.Code.Should().Be(FailureCode.Timeout);
        }
        finally
        {
            limits.Disarm();
        }
    }

    [Fact]
    public void Large_rows_are_not_copied_completely()
    {
        using var database = new TestDatabase(new() { ResultBytesMax = 1 << 20 });
        var value = SqlValue.From(new byte[1 << 20]);
        var before = GC.GetAllocatedBytesForCurrentThread();
        ShouldExceed(database.Query($"SELECT {string.Join(", ", Enumerable.Repeat("?1", 100))}", value), "--max-result");
        (GC.GetAllocatedBytesForCurrentThread() - before).Should().BeLessThan(10 << 20);
    }

    [Fact]
    public void Query_that_tries_to_write_only_fails()
    {
        _db.Do("CREATE VIRTUAL TABLE f USING fts4(a)", "INSERT INTO f VALUES ('one')", "INSERT INTO f VALUES ('two')");
        _db.Query("SELECT optimize(f) FROM f").Should().BeOfType<ReadOutcome.Failed>();
        _db.Value("SELECT count(*) FROM f").Integer.Should().Be(2);
    }

    [Fact]
    public void Only_codes_of_the_file_system_stop_a_node()
    {
        const int Read = 10 | (1 << 8);
        const int Moved = 8 | (4 << 8);
        Enumerable.Range(1, 255).Where(code => SqliteErrors.CauseOf(code) == SqliteErrors.Cause.FileSystem).Should().BeEmpty();
        ((int[])[Read, Moved]).Select(SqliteErrors.CauseOf).Should().AllBeEquivalentTo(SqliteErrors.Cause.FileSystem);
    }

    private static void ShouldExceed(ReadOutcome outcome, string reason)
    {
        var failure = outcome.Should().BeOfType<ReadOutcome.Failed>().Subject.Failure;
        failure.Code.Should().Be(FailureCode.TooLarge);
        failure.Detail.Should().Contain(reason);
    }

    private static string Numbers(int count) =>
        $"WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c LIMIT {count}) SELECT n FROM c";

    /// <summary>A query with common table expressions, each of which reads the previous one.</summary>
    private static string Chain(int length) =>
        "WITH c0 AS (SELECT 1 AS x)"
        + string.Concat(Enumerable.Range(1, length).Select(i => $", c{i} AS (SELECT x FROM c{i - 1})"))
        + $" SELECT x FROM c{length}";
}
