using DistDb.Tests.Support;

namespace DistDb.Tests.System.Moves;

/// <summary>Runs the commands of <c>docs/tenants.md</c> with <c>samples/tenants</c>. The suite <c>kubernetes</c> adds faults.</summary>
[Trait("Suite", "large")]
public sealed class TenantsSampleTests
{
    [Fact]
    public async Task A_shop_signs_up_is_migrated_and_moves_as_documented()
    {
        await using var first = await ProcessCluster.StartAsync(0);
        await using var second = await ProcessCluster.StartAsync(0);
        var port = FreePorts.Find(1);
        var environment = new Dictionary<string, string>
        {
            ["PATH"] = $"{Path.GetDirectoryName(DistDbProcess.Executable)}:{Environment.GetEnvironmentVariable("PATH")}",
            ["DISTDB_URL"] = $"http://localhost:{first.BasePort}",
        };
        var blocks = Markdown
            .CodeBlocks("sh", Repository.Read("docs/tenants.md").Split("\n## Move a database")[0])
            .Select(block =>
                block
                    .Replace(":8080", $":{first.BasePort}", StringComparison.Ordinal)
                    .Replace(":9080", $":{second.BasePort}", StringComparison.Ordinal)
                    .Replace(":5000", $":{port}", StringComparison.Ordinal)
                    .Replace("curl ", "curl -sS --fail-with-body ", StringComparison.Ordinal)
                    .Replace(
                        "dotnet run --project samples/tenants --",
                        $"exec dotnet '{AppContext.BaseDirectory}tenants.dll'",
                        StringComparison.Ordinal
                    )
                    .Replace("samples/", $"{Repository.Root}/samples/", StringComparison.Ordinal)
            )
            .ToList();
        await RunAsync(blocks[0]);
        using var service = Start(blocks[1]);
        await first.WaitUntilAsync("the service has started", () => service.Output.Contains("Now listening", StringComparison.Ordinal));

        var output = await RunAsync(string.Concat(blocks.Skip(2)));

        output.Should().Contain("shop_7,1").And.EndWith("""[{"id":1,"article":"tea"},{"id":2,"article":"rice"}]""");
        (await second.Master.GetAsync("/databases?names=shop*")).Text.Should().Contain("shop_7").And.Contain("IsPaid");
        (
            await RunAsync(
                $"curl -s -o /dev/null -w '%{{http_code}} ' -X POST localhost:{port}/shops/7 "
                    + $"'localhost:{port}/shops/8/orders?article=a' -o /dev/null"
            )
        )
            .Should()
            .Be("409 404 ", "the name of a shop that has moved stays taken");

        DistDbProcess Start(string script) => DistDbProcess.StartProgram(first.Folder, environment, "bash", ["-ec", script]);

        async Task<string> RunAsync(string script)
        {
            using var shell = Start(script.Replace("shell --databases", "shell --csv --databases", StringComparison.Ordinal));
            (await shell.WaitForExitAsync(TimeSpan.FromMinutes(2))).Should().Be(0, shell.Output + shell.Errors);
            return shell.Output.Trim('\n');
        }
    }
}
