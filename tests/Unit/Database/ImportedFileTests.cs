using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Native;
using DistDb.Tests.Support.Sql;
using Microsoft.Data.Sqlite;

namespace DistDb.Tests.Unit.Database;

/// <summary>External files: valid ones are imported unchanged, invalid ones are rejected with a reason.</summary>
public sealed class ImportedFileTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-foreign-");
    private readonly List<string> _warnings = [];

    private string File => Path.Combine(_folder.FullName, "file.db");

    public void Dispose() => _folder.Delete(recursive: true);

    [Theory]
    [InlineData(
        "CREATE TABLE t(a INTEGER PRIMARY KEY, b TEXT DEFAULT CURRENT_TIMESTAMP, c TEXT AS (b || 1)) STRICT; "
            + "CREATE UNIQUE INDEX i ON t(b) WHERE a > 1"
    )]
    [InlineData(
        "CREATE TABLE t(a CHECK (json_valid(a)), b AS (json_extract(a, '$.b'))); CREATE INDEX i ON "
            + "t(json_extract(a, '$.c')); INSERT INTO t VALUES ('{\"b\":1,\"c\":2}')"
    )]
    [InlineData(
        "CREATE TABLE t(a PRIMARY KEY, b) WITHOUT ROWID; CREATE VIEW v AS SELECT * FROM later; CREATE TRIGGER g "
            + "AFTER INSERT ON t BEGIN INSERT INTO later VALUES (1); END"
    )]
    [InlineData(
        "CREATE VIRTUAL TABLE f USING fts5(x, content=''); INSERT INTO f VALUES ('a b'); CREATE VIRTUAL TABLE g "
            + "USING fts4(x); INSERT INTO g VALUES ('a'); CREATE VIRTUAL TABLE r USING rtree(i, a, b)"
    )]
    [InlineData("CREATE VIRTUAL TABLE f USING fts4(x, content=''); INSERT INTO f(docid, x) VALUES (1, 'a')")]
    [InlineData("CREATE TABLE t(x); CREATE VIRTUAL TABLE f USING fts4(x, content='t'); INSERT INTO f(docid, x) VALUES (1, 'a')")]
    [InlineData(
        "PRAGMA page_size = 1024; PRAGMA auto_vacuum = FULL; CREATE TABLE t(a AUTOINCREMENT_NOT, i INTEGER PRIMARY "
            + "KEY AUTOINCREMENT); INSERT INTO t(a) VALUES (1); ANALYZE"
    )]
    [InlineData(
        "PRAGMA journal_mode = WAL; CREATE TABLE p(id PRIMARY KEY); CREATE TABLE c(p REFERENCES p); INSERT INTO p "
            + "VALUES (1); INSERT INTO c VALUES (1), (NULL)"
    )]
    [InlineData("CREATE TABLE \"a \"\"b\"(\"select\"); CREATE TABLE \"ü\"(a); CREATE INDEX \"i j\" ON \"a \"\"b\"(\"select\")")]
    [InlineData("CREATE TABLE t(a INTEGER PRIMARY KEY) WITHOUT ROWID; INSERT INTO t VALUES (9223372036854775807)")]
    [InlineData("CREATE TABLE t(a INTEGER PRIMARY KEY AUTOINCREMENT); DROP TABLE t; INSERT INTO sqlite_sequence VALUES ('next', 1000)")]
    [InlineData("CREATE VIEW v AS SELECT * FROM main.z; CREATE TABLE z(a UNIQUE); CREATE INDEX i ON z(a); CREATE TABLE a(a UNIQUE)")]
    [InlineData("")]
    public void Supported_files_are_accepted_without_changes(string sql)
    {
        Make(sql);
        var before = Dump();
        Prepare().Should().BeNull();
        Dump().Should().Equal(before);
        Scalar("PRAGMA page_size").Should().Be(4096L);
        Scalar("PRAGMA auto_vacuum").Should().Be(2L);
        Scalar("PRAGMA journal_mode").Should().Be("delete");
    }

    [Theory]
    [InlineData("CREATE TABLE t(a, b); CREATE INDEX i ON t(a DESC)")]
    [InlineData("CREATE TABLE t(a, b, UNIQUE (b DESC, a))")]
    [InlineData("CREATE TABLE t(a, b, c AS (a || b)); CREATE INDEX i ON t(a DESC)")]
    public void File_in_the_legacy_format_keeps_its_rowids(string schema)
    {
        using (var connection = Open())
        {
            PlainSqlite.Configure(connection, SqliteConfig.LegacyFileFormat, 1);
            PlainSqlite.Run(connection, $"{schema}; INSERT INTO t(rowid, a, b) VALUES (10, 'b', 1), (20, 'c', 2), (30, 'a', 3)");
        }

        Prepare().Should().BeNull();

        Scalar("SELECT group_concat(rowid || a, ' ' ORDER BY rowid) FROM t").Should().Be("10b 20c 30a");
        Scalar("PRAGMA integrity_check").Should().Be("ok");
    }

    [Theory]
    [InlineData("PRAGMA encoding = 'UTF-16'; CREATE TABLE t(a)", "*UTF-16*")]
    [InlineData("CREATE TABLE t(a); INSERT INTO t VALUES (1), (zeroblob(135000000))", "*table \"t\"*(rowid = 2)*128 MiB*")]
    [InlineData("CREATE TABLE \"it's\"(a); INSERT INTO \"it's\"(rowid) VALUES (9223372036854775807)", "*reserved rowid*")]
    [InlineData(
        "CREATE TABLE t(a INTEGER PRIMARY KEY, rowid, oid, _rowid_); INSERT INTO t(a) VALUES (9223372036854775807)",
        "*reserved rowid*"
    )]
    [InlineData("CREATE VIRTUAL TABLE f USING fts5(a); INSERT INTO f(rowid, a) VALUES (9223372036854775807, 'a')", "*reserved rowid*")]
    [InlineData("CREATE TABLE t(a DEFAULT (load_extension('x')))", "*table \"t\"*load_extension()*")]
    [InlineData("CREATE VIEW _distdb_view AS SELECT 1", "*reserved*")]
    [InlineData("CREATE TABLE t(a); CREATE VIEW v AS SELECT a REGEXP 'x' FROM t", "*view \"v\" is not supported*regexp()*")]
    [InlineData(
        "CREATE TABLE t(a); CREATE INDEX i ON t(a); PRAGMA writable_schema = ON; UPDATE sqlite_master SET sql = "
            + "'CREATE INDEX i ON t(a COLLATE EF_DECIMAL)' WHERE name = 'i'",
        "*EF_DECIMAL*"
    )]
    [InlineData("CREATE TABLE t(a REFERENCES _distdb_state)", "*reserved*")]
    [InlineData(
        "PRAGMA writable_schema = ON; INSERT INTO sqlite_master VALUES ('table', 't', 't', 0, 'CREATE VIRTUAL TABLE t USING dbstat')",
        "*module*"
    )]
    [InlineData(
        "CREATE TABLE t(a); ANALYZE; PRAGMA writable_schema = ON; UPDATE sqlite_master SET sql = 'CREATE TABLE "
            + "sqlite_stat1(tbl REFERENCES _distdb_state,idx,stat)' WHERE name = 'sqlite_stat1'",
        "*sqlite_stat1*"
    )]
    [InlineData(
        "CREATE TABLE t(a); PRAGMA writable_schema = ON; UPDATE sqlite_master SET name = 'sqlite_t', tbl_name = "
            + "'sqlite_t', sql = 'CREATE TABLE sqlite_t(a REFERENCES _distdb_state)'",
        "*sqlite_t*"
    )]
    [InlineData(
        "CREATE TABLE t(a); PRAGMA writable_schema = ON; UPDATE sqlite_master SET sql = 'CREATE TABLE t(a, b, nonsense(' WHERE name = 't'",
        "*SQLite*"
    )]
    [InlineData(
        "CREATE VIRTUAL TABLE f USING fts5(a); PRAGMA writable_schema = ON; UPDATE sqlite_master SET rootpage = 3 WHERE name = 'f'",
        "*was not written by SQLite*"
    )]
    [InlineData(
        "CREATE TABLE t(a); CREATE TABLE u(b); PRAGMA writable_schema = ON; UPDATE sqlite_master SET rootpage = "
            + "(SELECT rootpage FROM sqlite_master WHERE name = 'u') WHERE name = 't'",
        "*SQLite found damage in the file*"
    )]
    public void Unsupported_files_are_rejected_with_a_reason(string sql, string reason)
    {
        Make(sql);
        Prepare()!.Detail.Should().Match(reason).And.Contain("Nothing was changed");
        _folder.GetFiles().Should().OnlyContain(f => f.Name.StartsWith("file.db", StringComparison.Ordinal) && !f.Name.Contains("schema"));
    }

    /// <summary>uuid4() is a function of sqlean, and the types of vectors are those of libSQL 0.5.29 for Node.js.</summary>
    [Theory]
    [InlineData(
        "CREATE TABLE p(id PRIMARY KEY); CREATE TABLE c(p REFERENCES p); INSERT INTO c VALUES (1), (2)",
        "The table \"c\" has 2 rows whose foreign key refers to a missing row of \"p\"*"
    )]
    [InlineData("CREATE TABLE c(p REFERENCES gone)", "*table \"c\" refers to the table \"gone\", which does not exist*")]
    [InlineData("CREATE TABLE t(id DEFAULT (uuid4()))", "*default of the column \"id\" of the table \"t\" fails*uuid4*")]
    [InlineData("CREATE TABLE t(a DEFAULT (sqlite_version()))", "*default of the column \"a\"*not available in writes*")]
    [InlineData("CREATE TABLE t(v F64_BLOB(2))", "*column \"v\" of the table \"t\"*F64_BLOB(2)*vector32*")]
    [InlineData("CREATE TABLE t(v float1bit (8))", "*column \"v\"*vector32*")]
    [InlineData(
        "CREATE TABLE t(a); CREATE TRIGGER g AFTER INSERT ON t BEGIN SELECT count(*) FROM pragma_table_info('t'); END",
        "*trigger \"g\"*cannot be read in a write*"
    )]
    [InlineData(
        "CREATE TABLE t(k PRIMARY KEY, a, b); INSERT INTO t VALUES ('x', zeroblob(34000000), zeroblob(34000000))",
        "*table \"t\"*(\"k\" = 'x')*64 MiB*--max-result*"
    )]
    public void Import_names_what_will_not_work(string sql, string warning)
    {
        Make(sql);

        Prepare().Should().BeNull();

        _warnings.Should().ContainSingle().Which.Should().Match(warning);
    }

    [Fact]
    public void Backup_with_a_value_that_an_import_would_refuse_is_restored()
    {
        Make("CREATE TABLE t(a); INSERT INTO t VALUES (zeroblob(135000000))");
        global::System.IO.File.Move(File, File + ".copy");
        BackupFile.Write(File + ".copy", File, new("shop", Index: 7, TimeMs: 0, Guid.NewGuid(), ForeignKeys: true));

        Prepare().Should().BeNull();

        _warnings.Should().ContainSingle().Which.Should().Contain("128 MiB");
    }

    [Fact]
    public void Import_does_not_warn_about_what_works()
    {
        Make(
            """
            CREATE TABLE t(a DEFAULT word, b DEFAULT [a(b], c DEFAULT (hex(randomblob(4)) -- a note
                ), d DEFAULT CURRENT_TIMESTAMP, e DEFAULT (changes() + last_insert_rowid()), f FLOAT8 DEFAULT -1, g F32_BLOB(3),
                h PRIMARY KEY REFERENCES T);
            CREATE VIRTUAL TABLE s USING fts5(a);
            CREATE VIRTUAL TABLE r USING rtree(id, x, y);
            CREATE TRIGGER g AFTER UPDATE ON t BEGIN INSERT INTO s VALUES (new.a); DELETE FROM r; END
            """
        );

        Prepare().Should().BeNull();

        _warnings.Should().BeEmpty();
    }

    [Theory]
    [InlineData("fts5(x)", "d_content", "CREATE TABLE ''d_content''(id INTEGER PRIMARY KEY REFERENCES _distdb_state, c0)")]
    [InlineData("fts5(x)", "d_data", "CREATE TABLE ''d_data''(id INTEGER PRIMARY KEY, block BLOB NOT NULL REFERENCES d_content)")]
    [InlineData("rtree(i, a, b)", "d_node", "CREATE TABLE \"d_node\"(nodeno INTEGER PRIMARY KEY, data BLOB)")]
    public void Shadow_tables_get_their_standard_definitions(string module, string table, string definition)
    {
        var definitionOf = $"SELECT sql FROM sqlite_master WHERE name = '{table}'";
        Make($"CREATE VIRTUAL TABLE d USING {module}; INSERT INTO d VALUES (1{(module[0] == 'r' ? ", 2, 3" : "")})");
        var usual = Scalar(definitionOf);
        Make($"PRAGMA writable_schema = ON; UPDATE sqlite_master SET sql = '{definition}' WHERE name = '{table}'");
        Scalar(definitionOf).Should().NotBe(usual);
        Prepare().Should().BeNull();
        Scalar(definitionOf).Should().Be(usual);
        Scalar("SELECT count(*) FROM d").Should().Be(1L);
        Scalar("PRAGMA integrity_check").Should().Be("ok");
    }

    [Theory]
    [InlineData("CREATE TABLE ''d_content''(id INTEGER PRIMARY KEY, c0, c1)")]
    [InlineData("CREATE TABLE ''d_content''(id, c0)")]
    public void Shadow_tables_with_wrong_columns_are_rejected(string definition)
    {
        Make(
            "CREATE VIRTUAL TABLE d USING fts5(x); PRAGMA writable_schema = ON; UPDATE sqlite_master SET sql = "
                + $"'{definition}' WHERE name = 'd_content'"
        );
        Prepare()!.Detail.Should().Contain("\"d_content\"").And.Contain("columns");
    }

    [Theory]
    [InlineData("fts5(x)", "INSERT INTO d(d, rank) VALUES ('crisismerge', 2)", "UPDATE d_data SET block = x'0000ffff0102' WHERE id > 10")]
    [InlineData("fts4(x)", "", "UPDATE d_segdir SET root = x'00ff'")]
    public void Damaged_full_text_index_fails_only_the_affected_write(string module, string setting, string damage)
    {
        // Enough segments that the next write merges them.
        var writes = string.Concat(Enumerable.Repeat("INSERT INTO d VALUES ('a b');", 16));
        Make($"CREATE TABLE t(a); CREATE VIRTUAL TABLE d USING {module}; {writes} {setting}; {damage}");
        Prepare().Should().BeNull();
        using var writer = DatabaseWriter.Open(File, new());

        writer.Begin(new(1, 5, 0));
        Execute("INSERT INTO d VALUES ('c')")
            .Should()
            .BeOfType<WriteOutcome.Failed>()
            .Which.Failure.Detail.Should()
            .Contain("full-text index is damaged")
            .And.Contain("Nothing was changed");
        writer.TransactionLost.Should().BeTrue();
        writer.Rollback();

        writer.Begin(new(1, 5, 0));
        Execute("INSERT INTO t VALUES (1)").Should().BeOfType<WriteOutcome.Succeeded>();
        Execute("INSERT INTO d(d) VALUES ('rebuild')").Should().BeOfType<WriteOutcome.Succeeded>();
        Execute("INSERT INTO d VALUES ('c')").Should().BeOfType<WriteOutcome.Succeeded>();
        writer.Commit();

        WriteOutcome Execute(string sql) =>
            writer.Execute(new() { Statements = [TestDatabase.Sql(sql)] }, 0, new(MayChangeSchema: true), Timeout.InfiniteTimeSpan);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(15)]
    [InlineData(4096)]
    public void Files_that_are_not_databases_are_rejected(int length)
    {
        global::System.IO.File.WriteAllBytes(File, new byte[length]);
        Prepare()!.Detail.Should().Contain("not a SQLite file");
    }

    [Fact]
    [Trait("Suite", "extended")]
    public void Damaged_database_files_are_rejected()
    {
        Make(
            "CREATE TABLE t(a, b); CREATE INDEX i ON t(a); WITH RECURSIVE s(n) AS (SELECT 1 UNION ALL SELECT n + 1 "
                + "FROM s LIMIT 2000) INSERT INTO t SELECT n, hex(n) FROM s"
        );
        var good = global::System.IO.File.ReadAllBytes(File);
        var random = new Random(1);
        for (var i = 0; i < 200; i++)
        {
            var bad = (byte[])good.Clone();
            for (var n = random.Next(1, 20); n > 0; n--)
            {
                bad[random.Next(bad.Length)] = (byte)random.Next(256);
            }

            global::System.IO.File.WriteAllBytes(File, bad);
            if (Prepare() is null)
            {
                // If the damage is not detected, it may only affect values.
                Scalar("SELECT group_concat(integrity_check) FROM pragma_integrity_check").Should().Be("ok");
            }
        }
    }

    [Fact]
    public void Backup_metadata_is_removed_on_import()
    {
        using (var database = new DatabaseSet(_folder.CreateSubdirectory("set").FullName, new()))
        {
            database.Open(0);
            database.Lead(new(1, 5, 0), [new() { Statements = [TestDatabase.Sql("CREATE TABLE t(a)")] }]).Batch.Should().NotBeNull();
            using var pin = database.PinNow(["main"]);
            pin.Open("main").CopyTo(File + ".copy");
        }

        var description = new BackupDescription("main", 1, 5, Guid.NewGuid(), ForeignKeys: false);
        BackupFile.Write(File + ".copy", File, description);
        BackupFile.Describe(File).Should().Be(description);
        Scalar("SELECT group_concat(name) FROM sqlite_master").Should().Be("t,_distdb_backup");
        Prepare().Should().BeNull();
        Scalar("SELECT group_concat(name) FROM sqlite_master").Should().Be("t");
        BackupFile.Describe(File).Should().BeNull();
    }

    [Theory]
    [InlineData("PRAGMA ignore_check_constraints = ON; CREATE TABLE t(a CHECK (a > 1)); INSERT INTO t VALUES (1)")]
    [InlineData(
        "CREATE TABLE t(a); CREATE UNIQUE INDEX i ON t(round(a, 2)); INSERT INTO t VALUES (1), (1.01); "
            + "PRAGMA writable_schema = ON; UPDATE sqlite_master SET sql = replace(sql, '2', '1')"
    )]
    public void Violated_constraints_are_not_reported_as_damage(string sql)
    {
        Make(sql);

        var failure = Prepare()!;

        failure.Code.Should().Be(FailureCode.Constraint);
        failure.Detail.Should().NotContainAny("damage", "internal");
    }

    [Theory]
    [InlineData("type = 'TABLE'")]
    [InlineData("type = CAST(type AS BLOB)")]
    [InlineData("name = CAST(name AS BLOB)")]
    [InlineData("name = 'T', sql = 'create table t(a)'")]
    [InlineData("sql = 'create table t(a)'")]
    public void Table_with_an_unusual_row_in_the_schema_is_never_lost(string change)
    {
        Make($"CREATE TABLE t(a); INSERT INTO t VALUES (1); PRAGMA writable_schema = ON; UPDATE sqlite_master SET {change}");
        if (Prepare() is { } refusal)
        {
            refusal.Code.Should().Be(FailureCode.BadRequest);
        }

        Scalar("SELECT a FROM t").Should().Be(1L);
    }

    private Failure? Prepare() => ImportedFile.Prepare(File, foreignKeys: true, SqliteExtensions.None, _warnings, default);

    private void Make(string sql)
    {
        using var connection = Open();
        using var command = connection.CreateCommand();

        // Set a value, because a SQLite file without any page is empty and not valid.
        command.CommandText = sql + "; PRAGMA user_version = 7";
        command.ExecuteNonQuery();
    }

    private object? Scalar(string sql)
    {
        using var connection = Open();
        using var command = connection.CreateCommand();
        command.CommandText = sql;
        return command.ExecuteScalar();
    }

    /// <summary>The schema and the rows of each table, with the rowids if they are accessible.</summary>
    private List<string> Dump()
    {
        using var connection = Open();
        List<string> lines =
        [
            .. Rows(connection, "SELECT type || name || ifnull(sql, '') FROM sqlite_master ORDER BY rowid"),
            .. Rows(connection, "PRAGMA user_version"),
        ];
        foreach (
            var table in Rows(
                connection,
                "SELECT name FROM sqlite_master WHERE type = 'table' AND sql NOT LIKE 'CREATE VIRTUAL%' ORDER BY name"
            )
        )
        {
            lines.AddRange(Rows(connection, $"SELECT * FROM \"{table.Replace("\"", "\"\"", StringComparison.Ordinal)}\""));
        }

        return lines;
    }

    private static List<string> Rows(SqliteConnection connection, string sql)
    {
        using var command = connection.CreateCommand();
        command.CommandText = sql;
        using var reader = command.ExecuteReader();
        List<string> rows = [];
        while (reader.Read())
        {
            rows.Add(
                string.Join(
                    '|',
                    Enumerable
                        .Range(0, reader.FieldCount)
                        .Select(i => reader.GetValue(i) is byte[] blob ? Convert.ToHexString(blob) : $"{reader.GetValue(i)}")
                )
            );
        }

        return rows;
    }

    private SqliteConnection Open() => PlainSqlite.Open(File);
}
