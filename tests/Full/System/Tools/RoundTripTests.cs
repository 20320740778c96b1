using System.Globalization;
using System.Text.RegularExpressions;
using DistDb.Node.Database.Files;
using DistDb.Tests.Support;
using DistDb.Tests.Support.Sql;
using DistDb.Tools;
using Microsoft.Data.Sqlite;
using SQLitePCL;

namespace DistDb.Tests.System.Tools;

/// <summary>
/// A database stays unchanged on each path through the tools: backup and restore; the shell's dump loaded into SQLite, with import and with
/// the shell; and the sqlite3 program's dump loaded with import.
/// </summary>
public sealed partial class RoundTripTests(SharedNode shared) : IClassFixture<SharedNode>, IDisposable
{
    private static int _databaseCount;

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-round-trip-");

    public static TheoryData<string> Schemas => [.. RoundTripSchemas.All.Keys];

    public static TheoryData<string> Features =>
        [.. SqlFeatures.All.Where(feature => !feature.IsOfItsTime).Select(feature => feature.Name)];

    private ProcessCluster Cluster => shared.Cluster;

    public void Dispose() => _folder.Delete(recursive: true);

    [Theory]
    [MemberData(nameof(Schemas))]
    public async Task All_types_of_tables_survive_a_round_trip(string name)
    {
        var original = Path.Combine(_folder.FullName, "original.db");
        using (var connection = PlainSqlite.Open(original))
        {
            PlainSqlite.Run(connection, RoundTripSchemas.All[name]);
        }

        await ShouldSurviveAsync(original);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public async Task All_values_survive_a_round_trip(int seed)
    {
        var original = Path.Combine(_folder.FullName, "original.db");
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
        var original = Path.Combine(_folder.FullName, "original.db");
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
        var (database, copy, dump) = (NewDatabase(), NewDatabase(), Path.Combine(_folder.FullName, "dump.sql"));
        (await Cluster.Master.PostAsync($$"""{"command":"create_db","database":"{{database}}"}""")).IsOk.Should().BeTrue();
        var script = $"CREATE TABLE {table} AS SELECT 'kept' AS a; CREATE VIRTUAL TABLE v USING {module}; PRAGMA user_version = 7;";
        await RunAsync("shell", "--database", database, "-c", script, "-c", $".dump {dump}");

        await RunAsync("import", copy, dump);
        var query = $"SELECT * FROM {table}, pragma_user_version";
        (await Cluster.Master.PostAsync($$"""{"command":"query","database":"{{copy}}","query":"{{query}}"}"""))
            .Rows.Should()
            .Be("""[["kept",7]]""");
    }

    [Fact]
    public async Task Import_rejects_a_pipe()
    {
        var command = $"echo 'CREATE TABLE t(a);' | distdb import piped /dev/stdin --url {Cluster.Master.Address}";
        var (exitCode, output) = await BashCommand.RunAsync(_folder.FullName, command);
        exitCode.Should().Be(ExitCode.WrongUsage, output);
        output.Should().Contain("Save it in a file first");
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
    private async Task ShouldSurviveAsync(string original, string? module = null)
    {
        var expected = DatabaseContent.Of(original);

        var restored = NewDatabase();
        await RunAsync("restore", restored, "--from", original);
        await ShouldHoldAsync(restored, expected, "restored from a file");
        var backup = Path.Combine(_folder.FullName, "backup.db");
        await RunAsync("backup", restored, "--to", backup);
        ShouldBe(expected, DatabaseContent.Of(backup), "backed up");

        // Contentless full-text tables cannot be dumped as SQL; the dump reports this.
        expected = WithoutContentless(expected);
        var dump = Path.Combine(_folder.FullName, "dump.sql");
        await RunAsync("shell", "--database", restored, "-c", $".dump {dump}");
        var isKnownToProgram =
            module is null
            || (await SqliteProgram.RunAsync(":memory:", $"SELECT count(*) FROM pragma_module_list WHERE name = '{module}'")).Trim() == "1";
        if (isKnownToProgram)
        {
            var (loadCode, loadOutput) = await BashCommand.RunAsync(_folder.FullName, "sqlite3 -bail loaded.db < dump.sql");
            loadCode.Should().Be(0, loadOutput);
            var loaded = DatabaseContent.Of(Path.Combine(_folder.FullName, "loaded.db"));
            ShouldBe(expected, WithoutContentless(loaded), "dumped, and loaded by sqlite3");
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
        exitCode.Should().Be(0, output);
        await ShouldHoldAsync(typed, expected, "dumped, and loaded by the shell");

        if (isKnownToProgram)
        {
            await ShouldImportDumpOfProgramAsync();
        }

        foreach (var database in (string[])[restored, imported, typed])
        {
            (await Cluster.Master.PostAsync($$"""{"command":"drop_db","database":"{{database}}"}""")).IsOk.Should().BeTrue();
        }
    }

    /// <summary>The sqlite3 program loses some data, such as text after a NUL, so its own dump may fail to load.</summary>
    private async Task ShouldImportDumpOfProgramAsync()
    {
        var foreign = NewDatabase();
        var script = Path.Combine(_folder.FullName, "sqlite3.sql");
        var (exitCode, output) = await BashCommand.RunAsync(_folder.FullName, "sqlite3 original.db .dump > sqlite3.sql");
        exitCode.Should().Be(0, output);
        if (Load(script, Path.Combine(_folder.FullName, "expected.db")) is not { } error)
        {
            await RunAsync("import", foreign, script);
            await ShouldHoldAsync(
                foreign,
                DatabaseContent.Of(Path.Combine(_folder.FullName, "expected.db")),
                "dumped by sqlite3 and imported"
            );
        }
        else
        {
            // Import also loads a dump whose only error is the missing sqlite_sequence. That table remains in a database after its
            // AUTOINCREMENT tables have been dropped.
            var isLoaded = error.Contains("no such table: sqlite_sequence", StringComparison.Ordinal);
            var import = await FakeCluster.RunToolAsync("import", foreign, script, "--url", Cluster.Master.Address.ToString());
            if (isLoaded)
            {
                import.Error.Should().BeEmpty();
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

    private async Task RunAsync(params string[] arguments)
    {
        var result = await FakeCluster.RunToolAsync([.. arguments, "--url", Cluster.Master.Address.ToString()]);
        result.ExitCode.Should().Be(ExitCode.Success, result.Error);
    }

    [GeneratedRegex("^contentless[45]_.*: ")]
    private static partial Regex ContentlessRow();

    private async Task ShouldHoldAsync(string database, IReadOnlyList<string> expected, string way)
    {
        // After a linearizable read, this node's file contains all writes.
        (await Cluster.Master.PostAsync($$"""{"command":"query","database":"{{database}}","query":"SELECT 1","consistency":"strong"}"""))
            .IsOk.Should()
            .BeTrue();
        var actual = DatabaseContent.Of(Cluster.Master.PathOf(database));
        ShouldBe(expected, expected.Any(ContentlessRow().IsMatch) ? actual : WithoutContentless(actual), way);
    }

    private static IReadOnlyList<string> WithoutContentless(IReadOnlyList<string> lines) =>
        [.. lines.Where(line => !ContentlessRow().IsMatch(line))];

    private static void ShouldBe(IReadOnlyList<string> expected, IReadOnlyList<string> actual, string way)
    {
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
