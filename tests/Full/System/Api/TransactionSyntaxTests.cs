using DistDb.Tests.Support;
using Microsoft.Data.Sqlite;
using SQLitePCL;

namespace DistDb.Tests.System.Api;

/// <summary>DistDb parses transaction control itself. It must accept the same statements as SQLite, and report the same errors.</summary>
public sealed class TransactionSyntaxTests(SharedNode shared) : IClassFixture<SharedNode>
{
    private static readonly string[] _starts =
    [
        "BEGIN",
        "BEGIN DEFERRED",
        "begin exclusive transaction",
        "COMMIT",
        "END TRANSACTION",
        "ROLLBACK",
        "ROLLBACK TRANSACTION",
        "ROLLBACK TRANSACTION t TO",
        "ROLLBACK TO SAVEPOINT",
        "SAVEPOINT",
        "RELEASE",
    ];

    private static readonly string[] _ends =
    [
        "",
        ";",
        "banana",
        "s",
        "S /* comment */",
        "'s'",
        "[s]",
        "s s",
        "s.s",
        "\"ä\"",
        "Ä",
        "1",
        "1x",
        "x'00'",
        "'open",
        "(",
        "TO s",
        "SAVEPOINT",
        "TRANSACTION",
        "IMMEDIATE",
        "SELECT",
    ];

    [Fact]
    public async Task Statements_have_the_same_effect_as_in_SQLite()
    {
        var stream = new HranaClient(shared.Cluster.Master);
        foreach (var sql in _starts.SelectMany(_ => _ends, (start, end) => $"{start} {end}"))
        {
            await CompareAsync(stream, [sql, "ROLLBACK"]);
            await CompareAsync(stream, ["BEGIN", "SAVEPOINT s", "SAVEPOINT ä", sql, "RELEASE ä", "ROLLBACK"]);
        }
    }

    [Fact]
    public async Task Keywords_are_names_only_if_they_are_in_SQLite()
    {
        using var loadsLibrary = new SqliteConnection();
        var stream = new HranaClient(shared.Cluster.Master);
        raw.sqlite3_keyword_count().Should().BeGreaterThan(140);
        for (var i = 0; i < raw.sqlite3_keyword_count(); i++)
        {
            raw.sqlite3_keyword_name(i, out var keyword);
            await CompareAsync(stream, [$"RELEASE SAVEPOINT {keyword}"]);
        }
    }

    [Theory]
    [InlineData("BEGIN READONLY")]
    [InlineData("BEGIN TRANSACTION READONLY")]
    public async Task Transactions_can_be_read_only_as_in_libSQL(string begin)
    {
        var stream = new HranaClient(shared.Cluster.Master);
        (await stream.ExecuteAsync(begin)).Should().BeEmpty();
        (await stream.ExecuteAsync("CREATE TABLE t (a)")).Should().Contain("read-only");
        (await stream.ExecuteAsync("COMMIT")).Should().BeEmpty();
    }

    [Fact]
    public async Task Other_requests_report_the_syntax_error()
    {
        var node = shared.Cluster.Master;
        var begun = await node.PostAsync("/transactions", "{}");
        Answer[] answers =
        [
            await node.ExecAsync("BEGIN banana"),
            await node.QueryAsync("ROLLBACK banana"),
            await node.PostAsync($"/transactions/{begun.Json.GetProperty("id")}", """{"statements":[{"query":"COMMIT banana"}]}"""),
        ];
        await node.PostAsync($"/transactions/{begun.Json.GetProperty("id")}", """{"rollback":true}""");
        answers.Should().OnlyContain(a => a.Code == "sql_error" && a.Detail.Contains("near \"banana\": syntax error"));
    }

    private static async Task CompareAsync(HranaClient stream, string[] statements)
    {
        using var sqlite = new SqliteConnection("Data Source=:memory:");
        await sqlite.OpenAsync();
        foreach (var sql in statements)
        {
            var error = raw.sqlite3_exec(sqlite.Handle, sql) == raw.SQLITE_OK ? null : raw.sqlite3_errmsg(sqlite.Handle).utf8_to_string();
            var ours = await stream.ExecuteAsync(sql);
            (error is null ? ours.Length == 0 : ours.Contains(error, StringComparison.Ordinal))
                .Should()
                .BeTrue($"in {string.Join("; ", statements)}, SQLite reports <{error}> for {sql}, and DistDb <{ours}>");
        }
    }
}
