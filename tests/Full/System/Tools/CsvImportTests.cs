using System.Globalization;
using DistDb.Node.Database.Files;
using DistDb.Tests.Support;
using DistDb.Tools;

namespace DistDb.Tests.System.Tools;

public sealed class CsvImportTests(SharedNode shared) : IClassFixture<SharedNode>, IDisposable
{
    private static int _tableCount;

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-csv-");
    private readonly string _table = string.Create(CultureInfo.InvariantCulture, $"csv{Interlocked.Increment(ref _tableCount)}");

    private ProcessNode Node => shared.Cluster.Master;

    public void Dispose() => _folder.Delete(recursive: true);

    [Theory]
    [InlineData("TEXT", "3\n3.5\n1.10\n1e3\n", """[["3"],["3.5"],["1.10"],["1e3"]]""")]
    [InlineData("VARCHAR(9)", "3\n00601\n", """[["3"],["00601"]]""")]
    [InlineData("INTEGER", "3\n00601\n+5\n1e3\n9223372036854775807\n", """[[3],[601],[5],[1000],[9223372036854775807]]""")]
    [InlineData("REAL", "3\n1.10\n47.779833\n9e999\n.5\n", "[[3.0],[1.1],[47.779833],[9e999],[0.5]]")]
    [InlineData("DECIMAL(9,2)", "3\n1.10\n2.0\n47.779833\n", "[[3],[1.1],[2],[47.779833]]")]
    [InlineData("", "3\n5\n", "[[3],[5]]")]
    [InlineData("", "3\n1.10\n", "[[3],[1.1]]")]
    [InlineData("BLOB", "AP8=\n\"\"\n", """[[{"base64":"AP8="}],[{"base64":""}]]""")]
    public async Task CSV_values_are_converted_to_the_column_type(string type, string csv, string rows)
    {
        (await Node.ExecAsync($"CREATE TABLE {_table} (v {type})")).IsOk.Should().BeTrue();

        await ImportAsync("v\n" + csv);

        (await RowsAsync()).Should().Be(rows);
    }

    [Theory]
    [InlineData(";", "a;b\n1;x,y\n")]
    [InlineData("\\t", "a\tb\n1\tx,y\n")]
    [InlineData("\t", "a\tb\n1\tx,y\n")]
    [InlineData("|", "a|b\n1|\"x,y\"\n")]
    [InlineData(" ", "a b\n1 x,y\n")]
    public async Task Any_single_character_can_separate_fields(string separator, string csv)
    {
        await ImportAsync(csv, "--separator", separator);

        (await RowsAsync()).Should().Be("""[[1,"x,y"]]""");
    }

    [Theory]
    [InlineData(";;")]
    [InlineData("\"")]
    [InlineData("x")]
    [InlineData("")]
    [InlineData("\\n")]
    public async Task Invalid_separators_are_rejected(string separator)
    {
        var result = await RunAsync("a\n1\n", "--separator", separator);

        result.ExitCode.Should().Be(ExitCode.Failure);
        result.Error.Should().Contain($"\"{separator}\" is not a valid separator option; it must be a single character");
    }

    [Fact]
    public async Task CSV_files_exported_from_spreadsheets_can_be_imported()
    {
        (await Node.ExecAsync($"CREATE TABLE {_table} (id INTEGER PRIMARY KEY, name TEXT NOT NULL, note TEXT, age INTEGER)"))
            .IsOk.Should()
            .BeTrue();

        await ImportAsync("\ufeffid,name,note,age,,\r\n1,Ann,,41,,\r\n2,,x,\r\n3,\"\",,7,,,,\r\n");

        (await RowsAsync()).Should().Be("""[[1,"Ann",null,41],[2,"","x",null],[3,"",null,7]]""");
    }

    [Theory]
    [InlineData("a,b\n1,2,3\n", "Line 2 has 3 fields, but the header has 2")]
    [InlineData("a,,b\n1,2,3\n", "Column 2 has no name in the header")]
    [InlineData("a,c\n1,2\n", "has no column \"c\"; it has a, b")]
    [InlineData("a,b\n1,AP8=\n1,text!\n", "Line 3, column \"b\": \"text!\" is not a blob in base64")]
    [InlineData("SQLite format 3\0", "The file is a SQLite file")]
    [InlineData("PK\u0003\u0004", "The file is a workbook")]
    [InlineData("-- MySQL dump 10.13\n", "The file is a MySQL dump")]
    [InlineData("--\n-- PostgreSQL database dump\n", "The file is a PostgreSQL dump")]
    [InlineData("a\n\"\"\n", "CHECK constraint failed")]
    [InlineData("", "The file is empty")]
    public async Task Invalid_CSV_files_are_rejected_without_importing_any_row(string csv, string reason)
    {
        (await Node.ExecAsync($"CREATE TABLE {_table} (a INTEGER CHECK (typeof(a) = 'integer'), b BLOB)")).IsOk.Should().BeTrue();

        var result = await RunAsync(csv);

        result.ExitCode.Should().Be(ExitCode.Failure);
        result.Error.Should().Contain(reason);
        (await RowsAsync()).Should().Be("[]");
    }

    [Fact]
    public async Task Rejection_by_the_table_names_the_file_and_the_outcome()
    {
        (await Node.ExecAsync($"CREATE TABLE {_table} (a UNIQUE)")).IsOk.Should().BeTrue();

        var result = await RunAsync("a\n1\n1\n");

        var (path, advice) = (Path.Combine(_folder.FullName, "data.csv"), "Nothing was imported; correct the file or the table.");
        result.Error.TrimEnd().Should().Be($"distdb: {path}: Line 3: UNIQUE constraint failed: {_table}.a. {advice}");
    }

    [Theory]
    [InlineData("a NOT NULL, b", ",1\n2,2", "Line 2: NOT NULL")]
    [InlineData("a CHECK (a < 3), b", "1,\"two\nlines\"\n\n2,x\n3,x\n4,x", "Line 6: CHECK")]
    [InlineData("a UNIQUE ON CONFLICT ROLLBACK, b", "1,1\n2,1\n1,1\n3,1", "Line 4: UNIQUE")]
    [InlineData("a INTEGER PRIMARY KEY, b", "1,1\nx,1", "Line 3, column")]
    [InlineData("a PRIMARY KEY, b REFERENCES SELF", "1,3\n2,3\n3,3\n3,1", "Line 5: UNIQUE")]
    [InlineData("a PRIMARY KEY, b REFERENCES SELF", "1,2\n2,9", "FOREIGN KEY")]
    public async Task A_rejected_row_is_named_by_its_line_if_that_is_certain(string columns, string rows, string error)
    {
        (await Node.ExecAsync($"CREATE TABLE {_table} ({columns.Replace("SELF", _table)})")).IsOk.Should().BeTrue();

        (await RunAsync($"a,b\n{rows}\n")).Error.Should().Contain($"data.csv: {error}");

        (await RowsAsync()).Should().Be("[]");
    }

    [Fact]
    public async Task Generated_columns_of_an_export_are_computed_again()
    {
        (await Node.ExecAsync($"CREATE TABLE {_table} (a INTEGER, b AS (a*2), c AS (a*3) STORED)")).IsOk.Should().BeTrue();
        (await Node.ExecAsync($"INSERT INTO {_table} VALUES (2)")).IsOk.Should().BeTrue();
        await ExportAsync("main");

        (await RunAsync(csv: null)).Error.Should().BeEmpty();

        (await RowsAsync()).Should().Be("[[2,4,6],[2,4,6]]");
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task Exported_rows_are_identical_after_import(int seed)
    {
        const string Columns = "(i INTEGER, r REAL, n NUMERIC, t TEXT, b BLOB)";
        var values = TestValues.All(seed).ToList();
        var original = Path.Combine(_folder.FullName, "original.db");
        using (var connection = PlainSqlite.Open(original))
        {
            PlainSqlite.Run(connection, $"CREATE TABLE {_table} {Columns}");
            using var transaction = connection.BeginTransaction();
            foreach (var value in values)
            {
                using var command = connection.CreateCommand();
                command.CommandText = $"INSERT INTO {_table} VALUES ($i, $r, $n, $t, $b)";
                command.Parameters.AddWithValue("$i", value is long ? value : DBNull.Value);
                command.Parameters.AddWithValue("$r", value is double ? value : DBNull.Value);
                command.Parameters.AddWithValue("$n", value is long or double ? value : DBNull.Value);
                command.Parameters.AddWithValue("$t", value is string ? value : DBNull.Value);
                command.Parameters.AddWithValue("$b", value as byte[] ?? (object)DBNull.Value);
                command.ExecuteNonQuery();
            }

            transaction.Commit();
        }

        (await FakeCluster.RunToolAsync("restore", _table, "--from", original, "--url", Node.Address.ToString())).ExitCode.Should().Be(0);
        (await Node.ExecAsync($"CREATE TABLE {_table} {Columns}")).IsOk.Should().BeTrue();
        (await ExportAsync(_table)).Should().Contain("--empty-rows true");

        (await RunAsync(csv: null, "--empty-rows", "true")).Error.Should().BeEmpty();

        var copy = DatabaseContent.Of(Node.DatabasePath).Where(line => line.StartsWith($"{_table}: ", StringComparison.Ordinal));
        copy.Should().Equal(DatabaseContent.Of(original).Where(line => line.StartsWith($"{_table}: ", StringComparison.Ordinal)));
    }

    /// <summary>The blob is <c>jsonb('{"a":1}')</c> of SQLite 3.53.4, or has no padding in base64.</summary>
    [Theory]
    [InlineData("JSONB", "TBdhEzE=", true)]
    [InlineData("BINARY(3)", "AP8A", true)]
    [InlineData("", "TBdhEzE=", true)]
    [InlineData("TEXT", "TBdhEzE=", false)]
    public async Task Blob_in_a_column_of_another_type_does_not_silently_become_text(string type, string base64, bool isRefused)
    {
        var blob = $"x'{Convert.ToHexString(Convert.FromBase64String(base64))}'";
        (await Node.ExecAsync($"CREATE TABLE {_table} (doc {type})")).IsOk.Should().BeTrue();
        (await Node.ExecAsync($"INSERT INTO {_table} VALUES ({blob})")).IsOk.Should().BeTrue();
        var export = await ExportAsync("main");

        var import = await RunAsync(csv: null);

        import.ExitCode.Should().Be(isRefused ? ExitCode.Failure : ExitCode.Success, import.Error);
        import.Error.Should().Contain("--type doc=BLOB").And.Contain("--type doc=TEXT");
        export.Should().Contain("--type doc=BLOB");
        (await Node.ExecAsync($"DELETE FROM {_table}")).IsOk.Should().BeTrue();
        (await RunAsync(csv: null, "--base64", "doc")).Error.Should().BeEmpty();
        (await RunAsync(csv: null, "--text", "doc")).Error.Should().BeEmpty();
        (await RowsAsync()).Should().Be($$"""[[{"base64":"{{base64}}"}],["{{base64}}"]]""");
    }

    [Theory]
    [InlineData("PERIOD", "12/31/99")]
    [InlineData("UUID", "3fa2b1c07d5e4f6a8b9c0d1e2f3a4b5c")]
    [InlineData("JSON", "None")]
    public async Task Usual_text_is_not_taken_for_base64(string type, string text)
    {
        (await Node.ExecAsync($"CREATE TABLE {_table} (a {type})")).IsOk.Should().BeTrue();

        await ImportAsync($"a\n{text}\n");

        (await RowsAsync()).Should().Be($$"""[["{{text}}"]]""");
    }

    [Fact]
    public async Task Options_choose_the_types_of_a_new_table()
    {
        (await RunAsync("a,b\nAP8=,5\n", "--base64", "c")).Error.Should().Contain("has no column \"c\"");
        (await RunAsync(csv: null, "--replace")).ExitCode.Should().Be(ExitCode.WrongUsage);
        (await RunAsync(csv: null, "--base64", "a", "--text", "A")).Error.Should().Contain("only one type");

        await ImportAsync("a,b\nAP8=,5\n", "--base64", "a", "--text", "B");

        (await RowsAsync()).Should().Be("""[[{"base64":"AP8="},"5"]]""");
    }

    [Fact]
    public async Task Imported_CSV_files_are_identical_after_export()
    {
        // One column per text, with a number and words below it.
        var texts = TestValues.Texts.Where(text => text.Length < 1000).ToList();
        var csv =
            string.Join(',', texts.Select((_, i) => $"c{i}"))
            + "\r\n"
            + string.Join(',', texts.Select(Field))
            + "\r\n"
            + string.Join(',', texts.Select(_ => "word"))
            + "\r\n"
            + string.Join(',', texts.Select(_ => "42"))
            + "\r\n"
            + string.Join(',', texts.Select(_ => "word"))
            + "\r\n";

        await ImportAsync(csv);
        await ExportAsync("main");

        (await File.ReadAllTextAsync(Path.Combine(_folder.FullName, "data.csv"))).Should().Be(csv);

        static string Field(string text) =>
            text.Length == 0 || text != text.Trim() || text.AsSpan().IndexOfAny(",\"\r\n\ufeff") >= 0
                ? $"\"{text.Replace("\"", "\"\"", StringComparison.Ordinal)}\""
                : text;
    }

    [Fact]
    public async Task A_pipe_is_imported_and_the_tool_prints_the_types_that_it_chose()
    {
        var command = $"printf 'item;price\\ntea;9,50\\n' | distdb import main /dev/stdin --table {_table} --url {Node.Address}";

        var (preview, import) = (
            await BashCommand.RunAsync(_folder.FullName, $"{command} --preview"),
            await BashCommand.RunAsync(_folder.FullName, command)
        );

        preview.Output.Should().Contain("Would import 1 rows into the new table").And.Contain("tea | 9.5");
        import.Output.Should().Contain($"Created the table \"{_table}\" (\"item\" TEXT, \"price\" REAL).");
        (await RowsAsync()).Should().Be("""[["tea",9.5]]""");
    }

    /// <returns>The warnings.</returns>
    private async Task<string> ExportAsync(string database)
    {
        var (exitCode, output) = await BashCommand.RunAsync(
            _folder.FullName,
            $"distdb shell --url {Node.Address} --database {database} --csv -c 'SELECT * FROM {_table} ORDER BY rowid' > data.csv"
        );
        exitCode.Should().Be(0, output);
        return output;
    }

    private async Task<string> RowsAsync() => (await Node.QueryAsync($"SELECT * FROM {_table} ORDER BY rowid")).Rows;

    private async Task ImportAsync(string csv, params string[] options)
    {
        var result = await RunAsync(csv, options);
        result.ExitCode.Should().Be(ExitCode.Success, result.Error);
    }

    /// <param name="csv">The file's content; null to keep the existing file.</param>
    /// <param name="options">Additional arguments.</param>
    private async Task<ToolResult> RunAsync(string? csv, params string[] options)
    {
        var path = Path.Combine(_folder.FullName, "data.csv");
        if (csv is not null)
        {
            await File.WriteAllTextAsync(path, csv);
        }

        return await FakeCluster.RunToolAsync(["import", "main", path, "--table", _table, "--url", Node.Address.ToString(), .. options]);
    }
}
