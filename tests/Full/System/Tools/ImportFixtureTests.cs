using System.Text.Json;
using DistDb.Tests.Support;
using DistDb.Tools;

namespace DistDb.Tests.System.Tools;

/// <summary>The tool's side of <c>tests/Fixtures/imports</c>, whose README describes the cases.</summary>
public sealed class ImportFixtureTests(SharedNode shared) : IClassFixture<SharedNode>
{
    private static readonly Case[] _cases = JsonSerializer.Deserialize<Case[]>(
        File.ReadAllText(PathOf("cases.json")),
        JsonSerializerOptions.Web
    )!;

    public static TheoryData<int, string> Cases => [.. _cases.Select((one, number) => (number, one.File))];

    private ProcessNode Node => shared.Cluster.Master;

    [Theory]
    [MemberData(nameof(Cases))]
    public async Task File_is_imported_like_in_the_console(int number, string file)
    {
        var (_, values, error, warning) = _cases[number];
        var database = $"fixture_{number}";

        var result = await FakeCluster.RunToolAsync("import", database, PathOf(file), "--url", $"{Node.Address}");

        result.ExitCode.Should().Be(error is null ? ExitCode.Success : ExitCode.Failure, result.Error);
        if (error is not null)
        {
            result.Error.Should().ContainEquivalentOf(error);
            (await SendAsync("query", "SELECT 1 FROM imported")).Code.Should().Be("no_such_database");
            return;
        }

        result.Error.Should().Match($"*{warning}*");
        var lists = string.Join(", ", values!.Keys.Select(column => $"group_concat(quote({column}), ' ')"));
        var row = (await SendAsync("query", $"SELECT {lists} FROM imported")).Json.GetProperty("rows")[0];
        row.EnumerateArray().Select(list => list.GetString()).Should().Equal(values.Values);

        Task<Answer> SendAsync(string command, string query) =>
            Node.PostAsync($$"""{"command":"{{command}}","database":"{{database}}","query":"{{query}}"}""");
    }

    private static string PathOf(string name) => Repository.PathOf($"tests/Fixtures/imports/{name}");

    private sealed record Case(string File, OrderedDictionary<string, string>? Values, string? Error, string? Warning);
}
