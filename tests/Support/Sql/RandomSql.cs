namespace DistDb.Tests.Support.Sql;

/// <summary>
/// Random statements whose results could depend on what a connection has seen before: joins without an order, statistics, views, triggers,
/// virtual tables and odd schemas. They use few names, so most are valid. All tables and views have the columns <c>a</c> and <c>b</c>.
/// </summary>
/// <param name="random">Makes all choices.</param>
/// <param name="isGrowing">Whether to prefer the statements after which the writer keeps its copy of the schema.</param>
internal sealed class RandomSql(Random random, bool isGrowing = false)
{
    private static readonly string[] _tables = ["t0", "t1", "t2", "t3"];
    private static readonly string[] _virtualTables = ["f0", "f1", "f2"];
    private static readonly string[] _views = ["v0", "v1"];

    // Each run prefers some kinds of statements. With an even mix, schema changes would reset the connection before its state matters.
    private readonly int[] _kinds =
    [
        .. Enumerable.Range(0, 20),
        .. random.GetItems<int>([0, 0, 10, 14, 16, 18], 3).Append(0).SelectMany(kind => Enumerable.Repeat(kind, 12)),
    ];

    private string Table => isGrowing && random.Next(3) == 0 ? NewTable : Any(_tables);
    private string NewTable => $"n{random.Next(6)}";
    private string VirtualTable => Any(_virtualTables);
    private string View => Any(_views);
    private string Target => Any(Table, Table, VirtualTable);
    private string Source => Any(Table, Table, Table, Table, VirtualTable, View);
    private string Column => Any("a", "b");
    private string Number => $"{random.Next(40)}";
    private string Value =>
        Any(Number, Number, Number, Number, $"'w{random.Next(4)} w{Number}'", Any("NULL", "2.0", "x'00ff'", "abs(random() % 50)"));
    private string Condition =>
        Any($"{Column} < {Number}", $"{Column} = {Number}", $"{Column} LIKE 'w1%'", $"a IN (SELECT b FROM {Source})", "1");

    /// <summary>Creates and fills all tables and views.</summary>
    public IEnumerable<string> Setup() =>
        [
            .. _tables.Select(CreateTable),
            .. _virtualTables.Select(CreateVirtualTable),
            .. _tables.Concat(_virtualTables).Select(InsertValues),
            .. _views.Select(CreateView),
            Any("ANALYZE", isGrowing ? "ANALYZE t0" : "ANALYZE", "REINDEX"),
        ];

    /// <summary>A statement of any kind.</summary>
    public string Next() =>
        _kinds[random.Next(_kinds.Length)] switch
        {
            < 10 => RowWrite(),
            < 14 => SchemaChange(),
            < 16 => Query(),
            < 18 => Pragma(),
            < 19 => $"EXPLAIN QUERY PLAN {Any(SchemaChange(), RowWrite())}",
            _ => Any($";{Next()}", $"{Next()}; SELECT 1", $"{Next()} )", "SAVEPOINT s", "ROLLBACK TO s"),
        };

    public string SchemaChange() =>
        random.Next(20) switch
        {
            _ when isGrowing && random.Next(3) > 0 => Addition(),
            < 4 or >= 16 => CreateIndex(),
            < 6 => Any("ANALYZE", $"ANALYZE {Table}"),
            < 8 => Any(CreateTable(Table), CreateVirtualTable(VirtualTable), CreateView(View)),
            < 9 => $"CREATE TRIGGER g{random.Next(3)} {Any("BEFORE", "AFTER")} {Any("INSERT", "UPDATE", "DELETE")} ON {Table} "
                + $"BEGIN {Any(InsertValues(Target), $"DELETE FROM {Target} WHERE {Condition}")}; END",
            < 11 => $"CREATE {Any("", "", "TEMP ")}TABLE c{random.Next(8)} AS {Any(Query(), WideJoin())}",
            < 13 => $"ALTER TABLE {Table} "
                + Any(
                    $"ADD c {Any("", "TEXT", "REAL")} DEFAULT {Any(Number, "'open'", "(-1.50)")}",
                    "DROP c",
                    "RENAME c TO d",
                    "ADD e AS (a || b)"
                ),
            < 15 => Any(
                $"DROP INDEX i{random.Next(12)}",
                $"DROP TRIGGER g{random.Next(3)}",
                $"DROP VIEW {View}",
                $"DROP TABLE c{random.Next(8)}",
                $"DROP TABLE {Target}"
            ),
            _ => Any("VACUUM", "REINDEX", $"PRAGMA user_version = {Number}", $"ALTER TABLE {VirtualTable} RENAME TO {VirtualTable}"),
        };

    private string Addition() =>
        Any(
            CreateTable(NewTable),
            CreateTable($"IF NOT EXISTS {Table}"),
            $"CREATE TABLE {NewTable}(a REFERENCES {Table}(a) ON DELETE CASCADE, b)",
            $"CREATE TABLE {NewTable}(a, b, FOREIGN KEY (a, b) REFERENCES {Table}(a, b) ON DELETE SET NULL)",
            $"CREATE TABLE c{Number} AS {Query()}",
            CreateIndex(),
            CreateIndex().Replace(" INDEX ", " INDEX IF NOT EXISTS ", StringComparison.Ordinal),
            $"CREATE TRIGGER g{Number} AFTER {Any("INSERT", "DELETE")} ON {Table} BEGIN {InsertValues(Target)}; END",
            Any(CreateView($"IF NOT EXISTS {View}"), $"DROP TABLE IF EXISTS {NewTable}", $"ALTER TABLE {NewTable} RENAME TO {NewTable}")
        );

    private string RowWrite()
    {
        var (verb, table) = (Any("INSERT", "INSERT OR IGNORE", "INSERT OR IGNORE", "REPLACE", "INSERT OR ROLLBACK"), VirtualTable);
        return random.Next(12) switch
        {
            < 2 => InsertValues(Target),
            < 7 => $"{verb} INTO {Target}(a, b) {Query()}",
            < 8 => $"{verb} INTO {Table} SELECT * FROM {Table}",
            < 9 => $"UPDATE {Target} SET {Column} = {Any(Value, $"(SELECT a FROM {Source})", "a + 1")} WHERE {Condition}",
            < 11 => $"DELETE FROM {Target}{Any("", $" WHERE {Condition}", $" WHERE {Condition}")}",
            _ => Any(
                $"INSERT INTO {table}({table}) VALUES ('{Any("rebuild", "optimize", "integrity-check", "merge=2,2", "automerge=2")}')",
                $"INSERT INTO {table}({table}, rank) VALUES "
                    + Any("('secure-delete', 1)", "('pgsz', 64)", "('merge', 4)", "('rank', 'bm25(2.0)')")
            ),
        };
    }

    private string Query()
    {
        var table = VirtualTable;
        return random.Next(10) switch
        {
            < 6 =>
                $"SELECT x.{Column}, y.{Column} FROM {Source} x, {Source} y{Any("", "", " WHERE x.a = y.b", " WHERE x.a < y.a")} LIMIT 8",
            < 7 => $"SELECT {Any("", "DISTINCT ")}a, b FROM {Source} WHERE {Condition} LIMIT 4",
            < 9 => $"SELECT rowid, {Any("a", table, table, "rank", $"length(matchinfo({table}))")} FROM {table} "
                + Any("LIMIT 4", $"WHERE {table} MATCH 'w*' LIMIT 4"),
            _ => Any(
                "SELECT rootpage, name FROM sqlite_master LIMIT 3",
                $"SELECT cid, name FROM pragma_table_info('{Source}')",
                "SELECT last_insert_rowid(), changes()",
                "SELECT tbl, rowid FROM sqlite_stat1 LIMIT 9"
            ),
        };
    }

    private string WideJoin() =>
        $"SELECT * FROM {string.Join(", ", Enumerable.Range(0, random.Next(2, 9)).Select(i => $"{Table} x{i}"))} LIMIT 3";

    private string Pragma() =>
        Any(
            $"PRAGMA {Any("table_info", "table_xinfo", "index_list", "foreign_key_check")}({Any(Source, VirtualTable)})",
            $"PRAGMA table_info({VirtualTable})",
            $"PRAGMA {Any("foreign_keys", "defer_foreign_keys", "short_column_names", "automatic_index", "reverse_unordered_selects")} = "
                + Any("0", "1", "''"),
            Any(
                "PRAGMA table_list",
                "PRAGMA quick_check",
                $"PRAGMA result_info('{SchemaChange().Replace("'", "''", StringComparison.Ordinal)}')"
            )
        );

    private string InsertValues(string table) => $"INSERT OR IGNORE INTO {table}(a, b) VALUES {Several(8, () => $"({Value}, {Value})")}";

    private string CreateTable(string name) =>
        $"CREATE TABLE {name}"
        + Any(
            "(a, b)",
            "(a, b)",
            "(a INTEGER, b TEXT)",
            "(id INTEGER PRIMARY KEY, a, b)",
            "(id INTEGER PRIMARY KEY AUTOINCREMENT, a REAL, b TEXT COLLATE NOCASE)",
            $"(a, b, PRIMARY KEY ({Several(3, () => Column)})){Any("", " WITHOUT ROWID")}",
            Any(
                "(v AS (a + 1), a, s AS (b || a) STORED, b UNIQUE ON CONFLICT REPLACE)",
                "(v AS (a + 1), a, b PRIMARY KEY DESC) WITHOUT ROWID",
                "(a ANY, b ANY DEFAULT '1' CHECK (b <> 7)) STRICT",
                $"(a UNIQUE, b, parent DEFAULT 1 REFERENCES {name}(a) ON DELETE CASCADE ON UPDATE SET NULL)"
            )
        );

    private string CreateVirtualTable(string name) =>
        $"CREATE VIRTUAL TABLE {name} USING "
        + Any(
            isGrowing ? "fts5(a, b)" : "fts3(a, b)",
            isGrowing ? "fts5(a, b, detail=column)" : "fts4(a, b)",
            "fts5(a, b)",
            "fts5(a, b, prefix=1)",
            "rtree(id, low, a, +b)",
            Any(
                isGrowing ? "fts5(a, b)" : $"fts4(content={Table})",
                $"fts5(a, b, content={Table})",
                "fts5(a, b, content='', contentless_delete=1)"
            )
        );

    private string CreateIndex() =>
        $"CREATE {Any("", "", "UNIQUE ")}INDEX i{random.Next(12)} ON {Table}({Any("a", "b", "b DESC, a", "a + b")})"
        + Any("", "", " WHERE a > 5", " -- why;;");

    private string CreateView(string name) => $"CREATE VIEW {name}(a, b) AS {Query()}";

    private string Several(int countMax, Func<string> item) =>
        string.Join(", ", Enumerable.Range(0, random.Next(countMax) + 1).Select(_ => item()));

    private string Any(params ReadOnlySpan<string> choices) => choices[random.Next(choices.Length)];
}
