using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Statements;
using DistDb.Tests.Support.Sql;
using static DistDb.Tests.Support.Sql.TestDatabase;

namespace DistDb.Tests.Unit.Database;

/// <summary>
/// SQLite's authorizer is not told of every table that a statement opens, so a second check looks at the compiled statement. These tests
/// call that check directly, with the authorizer removed, because the authorizer would refuse their statements first.
/// </summary>
public sealed class OpenedTablesTests : IDisposable
{
    private readonly TestDatabase _database = new();

    public OpenedTablesTests() =>
        _database.Do(
            "CREATE TABLE t(name)",
            "CREATE TABLE u(name, pragma_data_version, _distdb_state)",
            "INSERT INTO t VALUES ('t')",
            "INSERT INTO u VALUES ('t', 1, 2)"
        );

    public void Dispose() => _database.Dispose();

    [Theory]
    [InlineData("_distdb_", "SELECT pin FROM _distdb_state")]
    [InlineData("_distdb_", "SELECT count(*) FROM main.\"_DistDb_Requests\"")]
    [InlineData("_distdb_", "SELECT time_ms FROM _distdb_requests INDEXED BY _distdb_requests_by_time")]
    [InlineData("_distdb_", "SELECT * FROM v", "CREATE VIEW v AS SELECT pin FROM _distdb_state")]
    [InlineData("pragma_data_version", "SELECT * FROM v", "CREATE VIEW v AS SELECT * FROM pragma_data_version")]
    public void No_statement_may_open_these_tables(string reason, string sql, params string[] schema)
    {
        _database.Do(schema);

        AssertRefused(Check(sql, isWrite: false), reason);
        AssertRefused(Check(sql, isWrite: true), reason);
    }

    [Theory]
    [InlineData("sqlite_master", "SELECT name FROM sqlite_schema")]
    [InlineData("sqlite_master", "SELECT * FROM v", "CREATE VIEW v AS SELECT name FROM sqlite_master")]
    [InlineData("pragma_table_info", "SELECT name FROM pragma_table_info('t')")]
    [InlineData("rootpage", "SELECT rootpage FROM sqlite_temp_master")]
    public void Only_queries_may_open_these_tables(string reason, string sql, params string[] schema)
    {
        _database.Do(schema);

        Check(sql, isWrite: false).Should().BeNull();
        AssertRefused(Check($"INSERT INTO t {sql}", isWrite: true), reason);
        AssertRefused(Check($"CREATE TABLE copy AS {sql}", isWrite: true), reason);
    }

    [Theory]
    [InlineData("DELETE FROM child")]
    [InlineData("DELETE FROM parent")]
    [InlineData("DROP TABLE parent")]
    public void Triggers_are_covered(string sql)
    {
        _database.Do(
            "CREATE TABLE parent(id INTEGER PRIMARY KEY)",
            "CREATE TABLE child(id REFERENCES parent ON DELETE CASCADE)",
            "CREATE TRIGGER copies AFTER DELETE ON child BEGIN INSERT INTO t SELECT name FROM sqlite_master; END"
        );

        AssertRefused(Check(sql, isWrite: true), "sqlite_master");
    }

    [Theory]
    [InlineData("SELECT t.name FROM t, u WHERE pragma_data_version < _distdb_state")]
    [InlineData("SELECT t.name FROM t JOIN sqlite_master AS m ON m.name = t.name")]
    [InlineData("SELECT name FROM t, json_each('[1]') WHERE name <> 'pragma_table_list, pragma_unknown, _distdb_requests'")]
    public void Statements_that_only_mention_reserved_names_work(string sql)
    {
        _database.Do("CREATE VIEW unused AS SELECT * FROM _distdb_state, sqlite_master, pragma_data_version");
        TransactionJournal transaction = new(new(Guid.Empty));

        _database.Value(sql).Text.Should().Be("t");
        _database.Do($"CREATE TABLE copy AS {sql}", $"INSERT INTO copy {sql}");
        _database.Writer.Steps.Step(transaction, Sql(sql), new(MayChangeSchema: false), Timeout.InfiniteTimeSpan).Failure.Should().BeNull();
    }

    [Fact]
    public void An_unused_view_of_forbidden_tables_does_not_affect_other_statements()
    {
        string[] statements =
        [
            "CREATE VIEW unused AS SELECT * FROM _distdb_state, sqlite_master, pragma_quick_check",
            "CREATE TABLE n(id INTEGER PRIMARY KEY AUTOINCREMENT, a UNIQUE)",
            "ALTER TABLE n ADD b CHECK (b > 0)",
            "CREATE INDEX by_b ON n(b)",
            "ANALYZE",
            "REINDEX",
            "DROP TABLE n",
            "CREATE TEMP TABLE names AS SELECT name, rootpage FROM sqlite_temp_master",
            "CREATE VIRTUAL TABLE f USING fts5(name, content=t)",
            "INSERT INTO f(f) VALUES ('rebuild')",
        ];

        _database.Execute(_database.Transaction([.. statements.Select(sql => Sql(sql))])).Should().BeOfType<WriteOutcome.Succeeded>();

        _database.Value("SELECT name FROM f('t')").Text.Should().Be("t");
        _database.Value("PRAGMA integrity_check").Text.Should().Be("ok");
    }

    /// <summary>Only the leader inspects a statement, so that must leave nothing that the statement can see.</summary>
    [Fact]
    public void The_check_does_not_affect_the_number_of_changes()
    {
        _database.Do("CREATE VIEW unused AS SELECT * FROM sqlite_master", "CREATE TABLE counts(n)");

        _database.Do("INSERT INTO counts VALUES (changes())");
        _database.Execute(
            _database.Transaction(
                Sql("WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 300) INSERT INTO t SELECT n FROM c"),
                Sql("INSERT INTO counts SELECT changes()")
            )
        );

        _database.Value("SELECT group_concat(n) FROM counts").Text.Should().Be("1,300");
    }

    [Fact]
    public void The_cache_checks_new_statements_against_the_current_schema_except_in_a_replay()
    {
        _database.Do("CREATE VIEW v AS SELECT 1", "DROP TABLE u");
        using var connection = OpenWithoutAuthorizer(isWrite: false);
        using var cache = new StatementCache(connection, 10);
        cache.TryGet("SELECT * FROM v", out _, out _).Should().BeTrue();
        _database.Do("DROP VIEW v", "CREATE VIEW v AS SELECT pin FROM _distdb_state");
        connection.ForgetSchema();
        cache.Clear();

        connection.Authorizer.IsReplaying = true;
        cache.TryGet("SELECT * FROM v", out _, out _).Should().BeTrue();
        connection.Authorizer.IsReplaying = false;
        cache.TryGet("SELECT * FROM v", out _, out var failure).Should().BeFalse();

        AssertRefused(failure, "_distdb_");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void The_queries_of_virtual_tables_are_covered(bool isWrite)
    {
        _database.Do("CREATE VIRTUAL TABLE h USING fts5(pin, content=_distdb_state)");
        using var connection = OpenWithoutAuthorizer(isWrite);
        using var cache = new StatementCache(connection, 1);
        cache.TryGet("SELECT pin FROM h", out var query, out _).Should().BeTrue();
        InnerQueries innerQueries = new(connection);

        innerQueries.Begin(query!);
        _ = new StatementRunner(connection).Run(query!, StatementParameters.None, collectRows: false, out _);
        var failure = innerQueries.Failure;
        innerQueries.End();

        AssertRefused(failure, "_distdb_");
    }

    private Failure? Check(string sql, bool isWrite)
    {
        using var connection = OpenWithoutAuthorizer(isWrite);
        return new OpenedTables(connection).Check(sql);
    }

    private unsafe Connection OpenWithoutAuthorizer(bool isWrite)
    {
        var connection = isWrite ? Connection.OpenWriter(_database.Path) : Connection.OpenReader(_database.Path);
        _ = connection.Sqlite.sqlite3_set_authorizer(connection.Handle, null, 0);
        return connection;
    }

    private static void AssertRefused(Failure? failure, string reason) =>
        failure.Should().Match<Failure>(f => f != null && f.Code == FailureCode.Forbidden && f.Detail.Contains(reason));
}
