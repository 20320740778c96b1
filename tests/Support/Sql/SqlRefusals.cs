namespace DistDb.Tests.Support.Sql;

/// <summary>The SQLite features that are not available, row by row as in docs/sql.md. All are rejected with a reason.</summary>
internal static class SqlRefusals
{
    /// <summary>
    /// The examples require a table t(a INTEGER PRIMARY KEY, b) with a row, statistics, an FTS5 table d(x), and an FTS4 table old(x) with a
    /// row.
    /// </summary>
    public static IReadOnlyList<SqlRefusal> All { get; } =
    [
        new(
            "`BEGIN`, `COMMIT`, `END`, `ROLLBACK`, `SAVEPOINT`, `RELEASE`",
            "BEGIN",
            "BEGIN EXCLUSIVE TRANSACTION",
            "COMMIT",
            "END",
            "ROLLBACK",
            "ROLLBACK TO s",
            "SAVEPOINT s",
            "RELEASE SAVEPOINT s"
        ),
        new(
            "`ATTACH`, `DETACH`, `VACUUM INTO`",
            "ATTACH DATABASE 'x.db' AS x",
            "ATTACH ':memory:' AS x",
            "DETACH main",
            "VACUUM INTO 'x.db'"
        ),
        new(
            "`PRAGMA`, except [these](#pragma)",
            "PRAGMA writable_schema(1)",
            "PRAGMA temp_store_directory",
            "PRAGMA max_page_count = 512",
            "PRAGMA query_only = ON",
            "PRAGMA encoding = 'UTF-16'",
            "PRAGMA case_sensitive_like = ON"
        ),
        new(
            "temporary triggers and virtual tables",
            "CREATE VIRTUAL TABLE temp.x USING fts5(a)",
            "CREATE TEMP TRIGGER x AFTER INSERT ON t BEGIN SELECT 1; END"
        ),
        new(
            "`load_extension()`, `fts3_tokenizer()`",
            "SELECT load_extension('x')",
            "INSERT INTO t(b) SELECT load_extension('x', 'y')",
            "SELECT fts3_tokenizer('simple')",
            "INSERT INTO t(b) SELECT fts3_tokenizer('simple', x'00')"
        ),
        new("`optimize()` of FTS3 and FTS4, which writes within a query", "INSERT INTO t(b) SELECT optimize(old) FROM old"),
        new("`total_changes()`", "INSERT INTO t(b) VALUES (total_changes())"),
        new(
            "in writes: `sqlite_version()`, `sqlite_source_id()`, `sqlite_compileoption_get()`, "
                + "`sqlite_compileoption_used()`, `fts5_source_id()`",
            "UPDATE t SET b = sqlite_version()",
            "DELETE FROM t WHERE b <> sqlite_source_id()",
            "INSERT INTO t(b) VALUES (sqlite_compileoption_get(1))",
            "INSERT INTO t(b) VALUES (1) RETURNING sqlite_compileoption_used('x')",
            "CREATE TABLE x AS SELECT fts5_source_id()"
        ),
        new(
            "in writes: `fts5_locale()`",
            "INSERT INTO t(b) VALUES (fts5_locale('en', 'x'))",
            "INSERT INTO d VALUES (fts5_locale('en', 'x'))"
        ),
        new(
            "in writes: reading `pragma_...`",
            "INSERT INTO t(b) SELECT name FROM pragma_table_info('t')",
            "CREATE TABLE x AS SELECT * FROM pragma_index_list('t')"
        ),
        new(
            "in writes: reading `sqlite_schema` through a view, a trigger, a virtual table or `IN`",
            "INSERT INTO t(b) SELECT (1, 2, 3, 4, 5) IN sqlite_schema"
        ),
        new(
            "in writes: `EXPLAIN`, except `EXPLAIN QUERY PLAN`",
            "EXPLAIN SELECT * FROM t",
            "EXPLAIN DELETE FROM t",
            "EXPLAIN CREATE TABLE x(a)"
        ),
        new(
            "virtual tables, except `fts3`, `fts4`, `fts4aux`, `fts3tokenize`, `fts5`, `fts5vocab`, `rtree`, `rtree_i32`, `geopoly`",
            "CREATE VIRTUAL TABLE x USING dbstat",
            "CREATE VIRTUAL TABLE x USING csv(filename = '/etc/passwd')",
            "CREATE VIRTUAL TABLE x USING json_each",
            "CREATE VIRTUAL TABLE x USING sqlite_stmt"
        ),
        new(
            "tables named `_distdb_...`",
            "CREATE TABLE _distdb_mine(a)",
            "SELECT * FROM _DISTDB_state",
            "DELETE FROM _distdb_requests",
            "DROP TABLE _distdb_state",
            "ALTER TABLE _distdb_state ADD COLUMN a",
            "CREATE INDEX x ON _distdb_state(pin)"
        ),
        new(
            "foreign keys to the shadow tables of virtual tables, and triggers and indexes on them",
            "CREATE TABLE x(a REFERENCES d_content)",
            "ALTER TABLE t ADD COLUMN c REFERENCES D_Docsize(id)",
            "CREATE INDEX x ON d_content(c0)",
            "CREATE TRIGGER x AFTER INSERT ON d_content BEGIN SELECT 1; END"
        ),
        new(
            "writing `sqlite_stat...`, `ANALYZE sqlite_schema`",
            "INSERT INTO sqlite_stat1 VALUES ('t', NULL, '5')",
            "UPDATE sqlite_stat1 SET stat = '1'",
            "DELETE FROM sqlite_stat1",
            "DROP TABLE sqlite_stat1",
            "ANALYZE sqlite_schema"
        ),
        new(
            "rowid `9223372036854775807`",
            "INSERT INTO t VALUES (9223372036854775807, 1)",
            "UPDATE t SET a = 9223372036854775807 WHERE a = 1"
        ),
        new("in writes: FTS5's diagnostic query `'*reads'`", "INSERT INTO t(b) SELECT d FROM d('*reads')"),
    ];

    /// <summary>The unavailable functions.</summary>
    public static IEnumerable<string> Functions =>
        All.SelectMany(r => Names(r.Row).Refused).Where(name => name.EndsWith("()", StringComparison.Ordinal)).Select(name => name[..^2]);

    /// <summary>The names in backticks in a row.</summary>
    public static (IReadOnlyList<string> Refused, IReadOnlyList<string> Allowed) Names(string row)
    {
        var halves = row.Split(", except ", 2);
        return (InBackticks(halves[0]), halves.Length == 1 ? [] : InBackticks(halves[1]));
    }

    private static List<string> InBackticks(string text) => [.. text.Split('`').Where((_, i) => i % 2 == 1)];
}
