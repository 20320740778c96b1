using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Tests.Support;
using DistDb.Tests.Support.Sql;
using static DistDb.Tests.Support.Sql.TestDatabase;

namespace DistDb.Tests.Unit.Database;

/// <summary>The rules for writes also cover the queries that a virtual table runs itself, such as those for external content.</summary>
public sealed class InnerQueryTests : IDisposable
{
    private const string Copy = "INSERT INTO t SELECT name FROM h";
    private const string Rebuild = "INSERT INTO h(h) VALUES ('rebuild')";
    private const string OnSchema = "CREATE VIRTUAL TABLE h USING fts5(name, content=sqlite_master)";
    private const string ReadCount = "CREATE VIEW v AS SELECT 1 AS rowid, f AS name FROM f('*reads')";

    // It has a row for each object, although it uses no column of sqlite_master.
    private const string RowForEachObject = "CREATE VIEW v AS SELECT 1 AS rowid, 'a' AS name FROM sqlite_master";

    private static readonly string[] _tables =
    [
        "CREATE TABLE t(name)",
        "CREATE VIRTUAL TABLE f USING fts5(name)",
        "INSERT INTO f VALUES ('tea')",
    ];

    private readonly TestDatabase _database = new();

    public InnerQueryTests() => _database.Do(_tables);

    public void Dispose() => _database.Dispose();

    [Theory]
    [InlineData("sqlite_master", "fts5(name, content=sqlite_master)")]
    [InlineData("sqlite_master", "fts5(name, c='SQLITE_SCHEMA')")]
    [InlineData("sqlite_master", "fts4(name, content=[sqlite_master])")]
    [InlineData("sqlite_master", "fts5(name, content=v)", RowForEachObject)]
    [InlineData("sqlite_master", "fts5(name, content=v)", "CREATE VIEW v AS SELECT rowid, name FROM sqlite_master")]
    [InlineData("sqlite_master", "fts4(name, content=w)", RowForEachObject, "CREATE VIEW w AS SELECT * FROM v")]
    [InlineData("sqlite_master", "fts5(name, content=g)", "CREATE VIRTUAL TABLE g USING fts4(name, content=sqlite_master)")]
    [InlineData("*reads", "fts5(name, content=v)", ReadCount)]
    [InlineData("*reads", "fts4(name, content=w)", ReadCount, "CREATE VIEW w AS SELECT * FROM v")]
    [InlineData("*reads", "fts5(name, content=g)", ReadCount, "CREATE VIRTUAL TABLE g USING fts4(name, content=v)")]
    [InlineData("pragma_", "fts5(name, content=pragma_function_list)")]
    [InlineData("sqlite_version()", "fts4(name, content=v)", "CREATE VIEW v AS SELECT 1 AS rowid, sqlite_version() AS name")]
    public void Content_that_a_write_may_not_read_is_only_available_to_queries(string reason, string module, params string[] sources)
    {
        _database.Do([.. sources, $"CREATE VIRTUAL TABLE h USING {module}"]);

        // The second attempt meets the statements that the table has compiled for the first.
        foreach (var sql in new[] { Copy, Copy, "CREATE TABLE copy AS SELECT name FROM h" })
        {
            AssertRefused(_database.Fail(sql), reason);
        }

        // SQLite itself cannot rebuild an FTS5 table from a virtual table, so the reason varies.
        _database.Fail(Rebuild);
        _database.Rows("SELECT name FROM h").Rows.Should().NotBeEmpty();
        _database.Do("INSERT INTO t VALUES (1)", "INSERT INTO t SELECT name FROM sqlite_master", "DROP TABLE h");
    }

    [Theory]
    [InlineData("INSERT INTO h(h, rank) VALUES ('integrity-check', 1)")]
    [InlineData(Rebuild)]
    [InlineData("DELETE FROM h WHERE rowid = 1")]
    [InlineData("INSERT INTO watched VALUES (1)")]
    public void Every_way_to_reach_the_content_is_refused(string sql)
    {
        _database.Do(OnSchema, "CREATE TABLE watched(a)", $"CREATE TRIGGER copies AFTER INSERT ON watched BEGIN {Copy}; END");

        AssertRefused(_database.Fail(sql), "sqlite_master");
    }

    [Theory]
    [InlineData("_distdb_", "fts5(pin, content=_distdb_state)", "INSERT INTO t SELECT pin FROM h")]
    [InlineData("sqlite_compileoption_", "fts4(a, compress=sqlite_compileoption_get, uncompress=trim)", "INSERT INTO h VALUES (1)")]
    public void Internal_tables_and_functions_are_refused_in_options(string reason, string module, string sql)
    {
        _database.Do($"CREATE VIRTUAL TABLE h USING {module}");

        AssertRefused(_database.Fail(sql), reason);
    }

    [Theory]
    [InlineData("sqlite_master", "sqlite_master", "fts4aux(v)")]
    [InlineData("sqlite_master", "sqlite_master", "fts5vocab(v, row)")]
    [InlineData("*reads", "f('*reads')", "fts5vocab(v, row)")]
    public void A_table_of_terms_cannot_hide_a_view(string reason, string source, string module)
    {
        _database.Do(
            "CREATE VIRTUAL TABLE old USING fts4(a)",
            "INSERT INTO old VALUES ('tea')",
            $"CREATE VIEW v_segdir AS SELECT old_segdir.* FROM old_segdir, {source}",
            $"CREATE VIEW v AS SELECT other.f AS v FROM {source} CROSS JOIN f AS other",
            $"CREATE VIRTUAL TABLE terms USING {module}"
        );

        AssertRefused(_database.Fail("INSERT INTO t SELECT term FROM terms"), reason);
    }

    [Theory]
    [InlineData("sqlite_master", RowForEachObject)]
    [InlineData("*reads", ReadCount)]
    public void A_harmless_view_is_checked_again_after_it_was_replaced(string reason, string replacement)
    {
        _database.Do("CREATE VIEW v AS SELECT 1 AS rowid, 'a' AS name", "CREATE VIRTUAL TABLE h USING fts5(name, content=v)", Copy);

        var write = _database.Transaction(Sql(Copy), Sql("DROP VIEW v"), Sql(replacement), Sql(Copy));

        AssertRefused(_database.Fail(write), reason);
        _database.Do(Copy);
    }

    /// <summary>SQLite closes all virtual tables when it rolls back to a savepoint in a transaction that has changed the schema.</summary>
    [Fact]
    public void Tables_that_SQLite_has_opened_again_are_still_watched()
    {
        _database.Do(ReadCount, "CREATE VIRTUAL TABLE h USING fts5(name, content=v)");
        LeaderEntry entry = new(_database.Writer, _database.NextEntry());
        entry.Execute("CREATE TABLE other(a NOT NULL)").Should().BeOfType<WriteOutcome.Succeeded>();
        entry.Execute("INSERT INTO other VALUES (NULL)").Should().BeOfType<WriteOutcome.Failed>();

        AssertRefused(entry.Execute(Copy).Should().BeOfType<WriteOutcome.Failed>().Subject.Failure, "*reads");
    }

    [Theory]
    [InlineData("sqlite_master", RowForEachObject)]
    [InlineData("*reads", ReadCount)]
    public void An_interactive_transaction_may_read_such_content_but_not_store_it(string reason, string view)
    {
        _database.Do(view, "CREATE VIRTUAL TABLE h USING fts5(name, content=v)");
        TransactionJournal transaction = new(new(Guid.Empty));
        StepOutcome Step(string sql) =>
            _database.Writer.Steps.Step(transaction, Sql(sql), new(MayChangeSchema: false), Timeout.InfiniteTimeSpan);

        Step("SELECT name FROM h").Result!.Rows!.Rows.Should().NotBeEmpty();
        AssertRefused(Step(Copy).Failure, reason);
        Step("SELECT count(*) FROM t").Result!.Rows!.Rows[0][0].Integer.Should().Be(0);
    }

    [Fact]
    public void A_file_that_already_has_such_a_table_is_covered()
    {
        using var database = new TestDatabase(content: FileWith([.. _tables, OnSchema]));

        AssertRefused(database.Fail(Copy), "sqlite_master");
    }

    /// <summary>Release 0.6 accepted such a write. The table keeps its compiled query, which SQLite does not authorize again.</summary>
    [Fact]
    public void A_logged_write_is_replayed_but_a_new_one_is_refused()
    {
        const string CopyOne = $"{Copy} WHERE name = 'f'";
        _database.Do(OnSchema);
        var logged = _database.Log(_database.Command(Sql("INSERT INTO t VALUES ('f')")))[0];

        _database.Writer.Begin(_database.NextEntry());
        _database.Writer.Replay(new(_database.Command(Sql(CopyOne)), logged.Effect), 0, collectRows: false);
        _database.Writer.Commit();

        _database.Value("SELECT name FROM t").Text.Should().Be("f");
        AssertRefused(_database.Fail(CopyOne), "sqlite_master");
    }

    [Theory]
    [InlineData("fts5(name, content=docs)")]
    [InlineData("fts4(name, content=docs)")]
    [InlineData("fts5(name, content=plain)")]
    [InlineData("fts4(content=plain)")]
    [InlineData("fts4(name, content=found)")]
    [InlineData("fts4(name, content=f)")]
    public void Harmless_content_works_on_all_replicas(string module)
    {
        DoOnLeaderAndReplica(
            "CREATE TABLE docs AS SELECT 'tea' AS name",
            "CREATE VIEW plain AS SELECT rowid AS rowid, lower(name) AS name FROM docs",
            "CREATE VIEW found AS SELECT rowid AS rowid, name FROM f('tea') ORDER BY rank",
            $"CREATE VIRTUAL TABLE h USING {module}",
            Rebuild,
            "INSERT INTO h(h) VALUES ('integrity-check')",
            $"{Copy} WHERE h MATCH 'tea'",
            "ALTER TABLE h RENAME TO renamed",
            "DELETE FROM renamed WHERE rowid = 1"
        );

        _database.Value("SELECT name FROM t").Text.Should().Be("tea");
    }

    /// <summary>SQLite opens a table before it drops it, and FTS4 then compiles a query of the content to learn its columns.</summary>
    [Theory]
    [InlineData("CREATE VIRTUAL TABLE h USING fts4(content=sqlite_schema)")]
    [InlineData(
        "CREATE VIEW v AS SELECT 1 AS name",
        "CREATE VIRTUAL TABLE h USING fts4(content=v)",
        "DROP VIEW v",
        "CREATE VIEW v AS SELECT name FROM pragma_function_list"
    )]
    public void A_table_can_be_dropped_although_a_write_may_not_read_its_content(params string[] schema)
    {
        DoOnLeaderAndReplica([.. schema, "DROP TABLE h"]);

        _database.Value("SELECT count(*) FROM sqlite_master WHERE name LIKE 'h%'").Integer.Should().Be(0);
        AssertRefused(_database.Fail("DROP TABLE _distdb_state"), "_distdb_");
    }

    /// <summary>A replica may have to open a virtual table that the leader had open, and then compiles more queries.</summary>
    [Theory]
    [InlineData("INSERT INTO t SELECT cid + 1 FROM pragma_table_info('t')")]
    [InlineData("INSERT INTO t SELECT id FROM _distdb_state")]
    [InlineData("INSERT INTO t SELECT 't' IN (SELECT name FROM objects)")]
    public void Reads_are_checked_for_a_new_write_but_not_for_a_logged_one(string sql)
    {
        _database.Do("CREATE VIEW objects AS SELECT name FROM sqlite_master");
        var logged = _database.Log(_database.Command(Sql("INSERT INTO t VALUES (1)")))[0];

        _database.Writer.Begin(_database.NextEntry());
        _database.Writer.Replay(new(_database.Command(Sql(sql)), logged.Effect), 0, collectRows: false);
        _database.Writer.Commit();

        _database.Value("SELECT count(*) FROM t").Integer.Should().Be(1);
        _database.Fail(sql).Code.Should().Be(FailureCode.Forbidden, "a new write must not use the statement that the replay has compiled");
    }

    /// <summary>The replica restarts before each write, so it has no open virtual tables.</summary>
    private void DoOnLeaderAndReplica(params string[] statements)
    {
        using var replica = new TestDatabase();
        replica.Do(_tables);
        foreach (var sql in statements)
        {
            LeaderEntry entry = new(_database.Writer, _database.NextEntry());
            entry.Execute(sql).Should().BeOfType<WriteOutcome.Succeeded>(because: sql);
            _database.Writer.Commit();
            replica.Restart();
            entry.ReplayOn(replica.Writer);
            replica.Writer.Commit();
        }

        ContentHash.Of(replica.Path).Should().Be(ContentHash.Of(_database.Path));
    }

    private static void AssertRefused(Failure? failure, string reason) =>
        failure.Should().Match<Failure>(f => f != null && f.Code == FailureCode.Forbidden && f.Detail.Contains(reason));
}
