using System.Globalization;
using System.Text.Unicode;
using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Tests.Support;
using DistDb.Tests.Support.Sql;
using DistDb.Tools;
using DistDb.Tools.Shell;
using Microsoft.Data.Sqlite;
using SQLitePCL;

namespace DistDb.Tests.System.Tools;

/// <summary>
/// A database stays unchanged on each path through the tools: backup and restore; the shell's dump loaded into SQLite, with import and with
/// the shell; the sqlite3 program's dump loaded with import; and CSV. Otherwise, the tool has named the difference.
/// </summary>
public sealed class RoundTripTests(SharedNode shared) : IClassFixture<SharedNode>, IDisposable
{
    private static int _databaseCount;

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-round-trip-");

    public static TheoryData<string> Schemas =>
        [.. RoundTripSchemas.All.Keys.Where(name => TestSize.Of(small: name is not ("a shop" or "the widest table"), large: true))];

    public static TheoryData<string> Features =>
        [
            .. SqlFeatures
                .All.Where(feature => !feature.IsOfItsTime)
                .Where((_, i) => i % TestSize.Of(small: 8, large: 1) == 0)
                .Select(feature => feature.Name),
        ];

    public static TheoryData<int> Seeds => [.. TestSize.Seeds(small: 1, large: 40)];

    public static TheoryData<int> ValueSeeds => [.. TestSize.Seeds(small: 1, large: 3)];

    private ProcessCluster Cluster => shared.Cluster;

    public void Dispose() => _folder.Delete(recursive: true);

    [Theory]
    [MemberData(nameof(Schemas))]
    public async Task All_types_of_tables_survive_a_round_trip(string name)
    {
        var original = PathOf("original.db");
        using (var connection = PlainSqlite.Open(original))
        {
            PlainSqlite.Run(connection, RoundTripSchemas.All[name]);
        }

        await ShouldSurviveAsync(original);
    }

    [Theory]
    [MemberData(nameof(Seeds))]
    public async Task Generated_databases_survive_a_round_trip(int seed)
    {
        var original = PathOf("original.db");
        RandomDatabase.Write(original, seed);

        await ShouldSurviveAsync(original, withCsv: true);
    }

    /// <summary>Outside of a STRICT table, ANY is a numeric type, for which an import does not guess whether a word is base64.</summary>
    [Fact]
    public async Task Words_in_a_column_of_the_type_ANY_survive_CSV()
    {
        var original = PathOf("original.db");
        await SqliteProgram.RunAsync(
            original,
            "CREATE TABLE t(a ANY); INSERT INTO t VALUES ('test'); CREATE TABLE s(a ANY) STRICT; INSERT INTO s VALUES ('test')"
        );

        await ShouldSurviveAsync(original, withCsv: true);
    }

    /// <summary>An import trims dates, and reads a blank one as NULL, so the export must advise against that.</summary>
    [Fact]
    public async Task Blank_and_padded_dates_survive_CSV()
    {
        var original = PathOf("original.db");
        await SqliteProgram.RunAsync(
            original,
            "CREATE TABLE t(a DATE, b DATETIME, c DATE, d DATE); INSERT INTO t VALUES ('', ' ', ' 2026-01-31', '2026-01-31 ')"
        );

        await ShouldSurviveAsync(original, withCsv: true);
    }

    [Theory]
    [MemberData(nameof(ValueSeeds))]
    public async Task All_values_survive_a_round_trip(int seed)
    {
        var original = PathOf("original.db");
        using (var connection = PlainSqlite.Open(original))
        {
            PlainSqlite.Run(
                connection,
                """
                CREATE TABLE plain (a);
                CREATE TABLE typed (i INTEGER, r REAL, n NUMERIC, t TEXT, b BLOB);
                CREATE TABLE exact (k ANY PRIMARY KEY, t TEXT) STRICT, WITHOUT ROWID;
                """
            );
            using var transaction = connection.BeginTransaction();
            foreach (var value in TestValues.All(seed))
            {
                Insert(connection, "INSERT INTO plain VALUES ($value)", value);
                Insert(connection, "INSERT INTO typed VALUES ($value, $value, $value, $value, $value)", value);
                Insert(
                    connection,
                    "INSERT OR IGNORE INTO exact SELECT $value, CAST($value AS TEXT) WHERE $value IS NOT NULL AND "
                        + "instr($value, char(0)) = 0 AND (typeof($value) <> 'real' OR abs($value) > 1e-290)",
                    value
                );
            }

            transaction.Commit();
        }

        await ShouldSurviveAsync(original);
    }

    [Theory]
    [MemberData(nameof(Features))]
    public async Task All_SQLite_features_survive_a_round_trip(string name)
    {
        var feature = SqlFeatures.All.Single(f => f.Name == name);
        var original = PathOf("original.db");
        using (var connection = PlainSqlite.Open(original))
        {
            if (
                feature.Module is { } module
                && PlainSqlite.Texts(connection, $"SELECT name FROM pragma_module_list WHERE name = '{module}'").Count == 0
            )
            {
                return;
            }

            foreach (var step in feature.Steps.Where(step => !step.Fails))
            {
                PlainSqlite.Run(connection, $"PRAGMA foreign_keys = ON; BEGIN; {string.Join("; ", step.Statements)}; COMMIT;");
            }
        }

        await ShouldSurviveAsync(original, feature.Module);
    }

    [Theory]
    [InlineData("v_content", "fts5(a, content=v_content)")]
    [InlineData("v_content", "fts4(a, content='')")]
    [InlineData("v_docsize", "fts5(a, columnsize=0)")]
    [InlineData("v_stat", "fts3(a)")]
    public async Task Dump_has_the_version_and_tables_that_are_named_like_shadow_tables(string table, string module)
    {
        var (database, copy, dump) = (NewDatabase(), NewDatabase(), PathOf("dump.sql"));
        (await Cluster.Master.PostAsync($$"""{"command":"create_db","database":"{{database}}"}""")).IsOk.Should().BeTrue();
        var script = $"CREATE TABLE {table} AS SELECT 'kept' AS a; CREATE VIRTUAL TABLE v USING {module}; PRAGMA user_version = 7;";
        await RunAsync("shell", "--database", database, "-c", script, "-c", $".once {dump}", "-c", ".dump");

        await RunAsync("import", copy, dump);
        var query = $"SELECT * FROM {table}, pragma_user_version";
        (await Cluster.Master.PostAsync($$"""{"command":"query","database":"{{copy}}","query":"{{query}}"}"""))
            .Rows.Should()
            .Be("""[["kept",7]]""");
    }

    [Fact]
    public async Task Database_with_orphans_is_imported_with_a_warning_and_keeps_its_foreign_keys()
    {
        const string Warning = "*The table \"c\" has 1 row whose foreign key refers to a missing row of \"p\"*";
        await SqliteProgram.RunAsync(
            PathOf("old.db"),
            "CREATE TABLE p(id INTEGER PRIMARY KEY); CREATE TABLE c(p REFERENCES p ON DELETE CASCADE); "
                + "INSERT INTO p VALUES (1); INSERT INTO c VALUES (1), (9)"
        );
        var (file, dump, backup, copy) = (NewDatabase(), NewDatabase(), NewDatabase(), NewDatabase());

        (await RunAsync("import", file, PathOf("old.db"))).Error.Should().Match(Warning).And.NotContain("= off");
        await RunAsync(
            "shell",
            "--database",
            file,
            "-c",
            $".once {PathOf("dump.sql")}",
            "-c",
            ".dump",
            "-c",
            $".backup {PathOf("backup.db")}"
        );
        (await RunAsync("import", dump, PathOf("dump.sql"))).Error.Should().Match(Warning);
        (await RunAsync("restore", backup, "--from", PathOf("backup.db"))).Error.Should().Match(Warning);
        await RunAsync("shell", "-c", $"CREATE DATABASE {copy} TEMPLATE {file}");

        foreach (var database in (string[])[file, dump, backup, copy])
        {
            (await TryRunAsync("shell", "--database", database, "-c", "INSERT INTO c VALUES (8)")).Error.Should().Contain("FOREIGN KEY");
            (await QueryAsync(database, "DELETE FROM p; SELECT p FROM c")).Should().Be("p 9");
            (await QueryAsync(database, "PRAGMA foreign_key_check(\"c\")")).Should().EndWith("c,2,p,0");
        }

        (await Cluster.Master.VerifyAsync(repair: false)).Json.GetProperty("outcome").GetString().Should().Be("equal");
    }

    [Fact]
    public async Task Dump_of_a_database_without_foreign_keys_says_how_to_keep_that_setting()
    {
        var (database, copy) = (NewDatabase(), NewDatabase());
        await RunAsync("shell", "-c", $"CREATE DATABASE {database} WITH foreign_keys = off");
        const string Script = "CREATE TABLE p(id PRIMARY KEY); CREATE TABLE c(p REFERENCES p)";

        var dump = await RunAsync("shell", "--database", database, "-c", Script, "-c", $".once {PathOf("dump.sql")}", "-c", ".dump");

        dump.Error.Should().Contain("CREATE DATABASE name WITH foreign_keys = off");
        await RunAsync("shell", "-c", $"CREATE DATABASE {copy} WITH foreign_keys = off");
        await RunAsync("import", copy, PathOf("dump.sql"));
        (await QueryAsync(copy, "INSERT INTO c VALUES (9); SELECT p FROM c")).Should().Be("p 9");
    }

    [Fact]
    public async Task Dump_that_ends_early_is_not_imported()
    {
        var database = NewDatabase();
        await RunAsync("shell", "-c", $"CREATE DATABASE {database}");
        var dump = await RunAsync("shell", "--database", database, "-c", "CREATE TABLE t AS SELECT 1", "-c", ".dump");
        await File.WriteAllTextAsync(PathOf("dump.sql"), dump.Output[..dump.Output.IndexOf("INSERT", StringComparison.Ordinal)]);

        (await TryRunAsync("import", database, PathOf("dump.sql"), "--replace")).Error.Should().Match("*incomplete*Nothing was imported*");
    }

    /// <summary>The files of sqlite3 3.40.1. Those of macOS have 12 reserved bytes too.</summary>
    [Theory]
    [InlineData(".filectrl reserve_bytes 12", false)]
    [InlineData(".filectrl reserve_bytes 8", true)]
    [InlineData("PRAGMA encoding = 'UTF-16'", true)]
    public async Task File_of_another_format_is_converted_or_the_advice_keeps_its_content(string setting, bool isRefused)
    {
        const string Script = "CREATE TABLE t(a); INSERT INTO t(rowid, a) VALUES (5, 'Köln'); PRAGMA user_version = 7";
        (await BashCommand.RunAsync(_folder.FullName, $"sqlite3 app.db \"{setting}\" \"{Script}\"")).ExitCode.Should().Be(0);
        if (isRefused && setting.StartsWith('.'))
        {
            // A checksum at the end of the last page.
            await File.WriteAllBytesAsync(PathOf("app.db"), [.. (await File.ReadAllBytesAsync(PathOf("app.db")))[..^1], 1]);
        }

        var database = NewDatabase();
        var import = await TryRunAsync("import", database, PathOf("app.db"));

        import.ExitCode.Should().Be(isRefused ? ExitCode.Failure : ExitCode.Success, import.Error);
        if (isRefused)
        {
            var advice = import.Error[import.Error.IndexOf("sqlite3 FILE", StringComparison.Ordinal)..].Trim().Replace("FILE", "app.db");
            (await BashCommand.RunAsync(_folder.FullName, advice)).ExitCode.Should().Be(0);
            await RunAsync("import", database, PathOf("dump.sql"));
        }

        (await QueryAsync(database, "SELECT t.rowid AS id, * FROM t, pragma_user_version")).Should().Be("id,a,user_version 5,Köln,7");
    }

    [Fact]
    public async Task File_of_the_wrong_kind_gets_the_right_command()
    {
        await File.WriteAllTextAsync(PathOf("rows.tsv"), "a\tb\n1\t2\n");
        await File.WriteAllTextAsync(PathOf("dump.sql"), "CREATE TABLE t(a);");

        (await TryRunAsync("import", "main", PathOf("rows.tsv"))).Error.Should().Contain("specify it with --table");
        await RunAsync("import", "main", PathOf("rows.tsv"), "--table", "tabs");
        (await QueryAsync("main", "SELECT b FROM tabs")).Should().Be("b 2");
        (await TryRunAsync("restore", "main", "--from", PathOf("dump.sql"))).Error.Should().Contain("use 'distdb import'");
        (await TryRunAsync("import", "main", PathOf("dump.sql"))).Error.Should().Contain("--replace");
    }

    [Fact]
    public async Task Import_reads_a_pipe()
    {
        var command = $"echo 'CREATE TABLE t(a);' | distdb import piped /dev/stdin --url {Cluster.Master.Address}";
        var (exitCode, output) = await BashCommand.RunAsync(_folder.FullName, command);
        exitCode.Should().Be(ExitCode.Success, output);
        (await QueryAsync("piped", "SELECT count(a) AS n FROM t")).Should().Be("n 0");
    }

    private static void Insert(SqliteConnection connection, string sql, object value)
    {
        using var command = connection.CreateCommand();
        command.CommandText = sql;
        command.Parameters.AddWithValue("$value", value);
        command.ExecuteNonQuery();
    }

    /// <summary>Passes a SQLite file through all tools and compares the results.</summary>
    /// <param name="original">The file.</param>
    /// <param name="module">A required module that the installed sqlite3 program may lack, or null.</param>
    /// <param name="withCsv">Whether each table also passes through CSV.</param>
    private async Task ShouldSurviveAsync(string original, string? module = null, bool withCsv = false)
    {
        var expected = DatabaseContent.Of(original);

        var restored = NewDatabase();
        await RunAsync("import", restored, original);
        await ShouldHoldAsync(restored, expected, "imported from a file");
        var backup = PathOf("backup.db");
        await RunAsync("backup", restored, "--to", backup);
        ShouldBe(expected, DatabaseContent.Of(backup), "backed up");
        await RunAsync("restore", restored, "--from", backup, "--replace");
        await ShouldHoldAsync(restored, expected, "backed up and restored");

        var dump = PathOf("dump.sql");
        await RunAsync("shell", "--database", restored, "-c", $".once {dump}", "-c", ".dump");
        var isKnownToProgram =
            module is null
            || (await SqliteProgram.RunAsync(":memory:", $"SELECT count(*) FROM pragma_module_list WHERE name = '{module}'")).Trim() == "1";
        if (isKnownToProgram)
        {
            var (loadCode, loadOutput) = await BashCommand.RunAsync(_folder.FullName, "sqlite3 -bail loaded.db < dump.sql");
            loadCode.Should().Be(0, loadOutput);
            var loaded = DatabaseContent.Of(PathOf("loaded.db"));

            // The program's SQLite may be older than 3.54, and then stores -0.0 in a numeric column as 0 or 0.0.
            static List<string> WithPlainZeros(IEnumerable<string> rows) =>
                [.. rows.Select(row => row.Replace("-0#8000000000000000", "0").Replace(" 0#0", " 0"))];
            ShouldBe(WithPlainZeros(expected), WithPlainZeros(loaded), "dumped, and loaded by sqlite3");
        }

        var imported = NewDatabase();
        await RunAsync("import", imported, dump);
        await ShouldHoldAsync(imported, expected, "dumped and imported");
        var typed = NewDatabase();
        (await Cluster.Master.PostAsync($$"""{"command":"create_db","database":"{{typed}}"}""")).IsOk.Should().BeTrue();
        var (exitCode, output) = await BashCommand.RunAsync(
            _folder.FullName,
            $"distdb shell --url {Cluster.Master.Address} --database {typed} < dump.sql"
        );
        if (HasIndexWithoutText(original))
        {
            // Clients cannot write to the inner tables of an index.
            output.Should().Contain($"distdb import {typed} FILE");
            (await ReadAsync(typed, DatabaseContent.Of)).Should().Equal("\"header\" | 0 | 0");
        }
        else
        {
            exitCode.Should().Be(0, output);
            await ShouldHoldAsync(typed, expected, "dumped, and loaded by the shell");
        }

        if (withCsv)
        {
            await ShouldSurviveCsvAsync(original, restored);
        }

        if (isKnownToProgram)
        {
            await ShouldImportDumpOfProgramAsync();
        }

        foreach (var database in (string[])[restored, imported, typed])
        {
            (await Cluster.Master.PostAsync($$"""{"command":"drop_db","database":"{{database}}"}""")).IsOk.Should().BeTrue();
        }
    }

    private static bool HasIndexWithoutText(string path)
    {
        using var connection = PlainSqlite.Open(path);
        return PlainSqlite
            .Texts(connection, "SELECT sql FROM sqlite_master WHERE type = 'table' AND rootpage = 0")
            .Exists(sql => VirtualTableDefinition.Parse(sql).Content is not null);
    }

    /// <summary>Exports each table, follows the advice of the export, and imports the rows into a table of the same definition.</summary>
    private async Task ShouldSurviveCsvAsync(string original, string source)
    {
        using var file = PlainSqlite.Open(original);
        file.CreateFunction("is_utf8", (byte[]? bytes) => Utf8.IsValid(bytes));
        var (target, csv) = (NewDatabase(), PathOf("rows.csv"));
        await RunAsync("shell", "-c", $"CREATE DATABASE {target} WITH foreign_keys = off");
        const string Tables = """
            SELECT name, sql FROM sqlite_master
            WHERE name IN (SELECT name FROM pragma_table_list WHERE type = 'table') AND name NOT LIKE 'sqlite%'
            """;
        foreach (var (table, definition) in PlainSqlite.Read(file, Tables, row => (row.GetString(0), row.GetString(1))).ToList())
        {
            var export = await RunAsync("shell", "--database", source, "--csv", "-c", $"SELECT * FROM {SqlName.Quote(table)}");
            await File.WriteAllTextAsync(csv, export.Output);
            var warnings = PlainSqlite
                .Texts(file, $"SELECT name FROM pragma_table_xinfo({SqlLiteral.Of(SqlValue.From(table))})")
                .ToDictionary(
                    column => column,
                    column => export.Error.Split('\n').SingleOrDefault(line => line.Contains($"column {SqlName.Quote(column)} ")) ?? ""
                );
            var options = warnings.SelectMany(one =>
                ((string[])["=BLOB", "=TEXT"]).Where(one.Value.Contains).Select(type => $"--type={one.Key}{type}")
            );
            options = export.Error.Contains("--empty-rows true") ? options.Append("--empty-rows=true") : options;
            var lost = warnings.Where(one => one.Value.Contains(".dump") || HasInvalidText(table, one.Key)).Select(one => one.Key).ToList();

            await RunAsync("shell", "--database", target, "-c", definition);
            var import = await TryRunAsync(["import", target, csv, $"--table={table}", .. options]);
            if (lost.Count > 0 && import.Error.Contains("Nothing was imported"))
            {
                continue;
            }

            import.ExitCode.Should().Be(ExitCode.Success, import.Error);
            var kept = warnings.Keys.Except(lost.Count > 0 ? [.. lost, "computed"] : []).Select(SqlName.Quote);
            var values = kept.Select(column => $" || ' ' || typeof({column}) || hex({column}) || quote({column})");
            var query = $"SELECT 'row'{string.Concat(values)} FROM {SqlName.Quote(table)} ORDER BY 1";
            var actual = await ReadAsync(target, path =>
            {
                using var copy = PlainSqlite.Open(path, SqliteOpenMode.ReadOnly);
                return PlainSqlite.Texts(copy, query);
            });
            ShouldBe(PlainSqlite.Texts(file, query), actual, $"{definition} passes through CSV");
        }

        await RunAsync("shell", "-c", $"DROP DATABASE {target}");

        // Every query returns such a text as a blob (docs/sql.md), so an export cannot tell the two apart.
        bool HasInvalidText(string table, string column) =>
            PlainSqlite
                .Texts(
                    file,
                    $"SELECT 'found' FROM (SELECT {SqlName.Quote(column)} AS v FROM {SqlName.Quote(table)}) "
                        + "WHERE typeof(v) = 'text' AND NOT is_utf8(CAST(v AS BLOB))"
                )
                .Count > 0;
    }

    /// <summary>The sqlite3 program loses some data, such as text after a NUL, so its own dump may fail to load.</summary>
    private async Task ShouldImportDumpOfProgramAsync()
    {
        var foreign = NewDatabase();
        var script = PathOf("sqlite3.sql");
        var (exitCode, output) = await BashCommand.RunAsync(_folder.FullName, "sqlite3 original.db .dump > sqlite3.sql");
        exitCode.Should().Be(0, output);
        if (!Utf8.IsValid(await File.ReadAllBytesAsync(script)))
        {
            // The program prints invalid text as it is. That looks the same as a script that was saved in another encoding.
            (await TryRunAsync("import", foreign, script)).Error.Should().Contain("not valid UTF-8");
        }
        else if (Load(script, PathOf("expected.db")) is not { } error)
        {
            await RunAsync("import", foreign, script);
            await ShouldHoldAsync(foreign, DatabaseContent.Of(PathOf("expected.db")), "dumped by sqlite3 and imported");
        }
        else
        {
            // Import also loads a dump whose only error is the missing sqlite_sequence. That table remains in a database after its
            // AUTOINCREMENT tables have been dropped.
            var isLoaded = error.Contains("no such table: sqlite_sequence", StringComparison.Ordinal);
            var import = await FakeCluster.RunToolAsync("import", foreign, script, "--url", Cluster.Master.Address.ToString());
            if (isLoaded)
            {
                import.ExitCode.Should().Be(ExitCode.Success, import.Error);
            }
            else
            {
                error.Should().Contain("UNIQUE constraint failed");
                import.Error.Should().Contain("UNIQUE constraint failed");
            }
        }
    }

    /// <summary>
    /// Runs a script until the first error, with the nodes' SQLite library, because others read some numbers differently.
    /// </summary>
    /// <returns>The error, or null.</returns>
    private static string? Load(string script, string path)
    {
        using var connection = PlainSqlite.Open(path);
        ReadOnlySpan<byte> rest = File.ReadAllBytes(script);
        while (rest.Length > 0)
        {
            var code = raw.sqlite3_prepare_v2(connection.Handle, rest, out var statement, out rest);
            using (statement)
            {
                while (code == raw.SQLITE_ROW || (code == raw.SQLITE_OK && !statement.IsInvalid))
                {
                    code = raw.sqlite3_step(statement);
                }
            }

            if (code is not (raw.SQLITE_OK or raw.SQLITE_DONE))
            {
                return raw.sqlite3_errmsg(connection.Handle).utf8_to_string();
            }
        }

        return null;
    }

    private static string NewDatabase() => string.Create(CultureInfo.InvariantCulture, $"trip{Interlocked.Increment(ref _databaseCount)}");

    private string PathOf(string file) => Path.Combine(_folder.FullName, file);

    /// <summary>Runs a script in the shell, and returns its lines of CSV, separated by spaces.</summary>
    private async Task<string> QueryAsync(string database, string sql) =>
        (await RunAsync("shell", "--database", database, "--csv", "-c", sql)).Output.Trim().ReplaceLineEndings(" ");

    private Task<ToolResult> TryRunAsync(params string[] arguments) =>
        FakeCluster.RunToolAsync([.. arguments, "--url", Cluster.Master.Address.ToString()]);

    private async Task<ToolResult> RunAsync(params string[] arguments)
    {
        var result = await TryRunAsync(arguments);
        result.ExitCode.Should().Be(ExitCode.Success, result.Error);
        return result;
    }

    private async Task ShouldHoldAsync(string database, IReadOnlyList<string> expected, string way) =>
        ShouldBe(expected, await ReadAsync(database, DatabaseContent.Of), way);

    /// <summary>Reads the master's file of a database.</summary>
    private async Task<T> ReadAsync<T>(string database, Func<string, T> read)
    {
        // After a linearizable read, this node's file contains all writes.
        (await Cluster.Master.PostAsync($$"""{"command":"query","database":"{{database}}","query":"SELECT 1","consistency":"strong"}"""))
            .IsOk.Should()
            .BeTrue();
        return read(Cluster.Master.PathOf(database));
    }

    private static void ShouldBe(IReadOnlyList<string> expected, IReadOnlyList<string> actual, string way)
    {
        // A numeric column stores the real -2^63 as the equal integer, but as a real if it comes from a text. No literal can express that.
        const string Lowest = "-9.223372036854776E+18#c3e0000000000000";
        if (way.StartsWith("dumped", StringComparison.Ordinal))
        {
            expected = [.. expected.Select(row => row.Replace(Lowest, $"{long.MinValue}")).Order(StringComparer.Ordinal)];
            actual = [.. actual.Select(row => row.Replace(Lowest, $"{long.MinValue}")).Order(StringComparer.Ordinal)];
        }

        actual
            .SequenceEqual(expected)
            .Should()
            .BeTrue(
                "it is the same when {0}, but for:\n{1}",
                way,
                string.Join(
                    "\n",
                    expected
                        .Except(actual)
                        .Take(10)
                        .Select(line => $"- {Short(line)}")
                        .Concat(actual.Except(expected).Take(10).Select(line => $"+ {Short(line)}"))
                )
            );

        static string Short(string line) => line.Length > 300 ? line[..300] + "..." : line;
    }
}
