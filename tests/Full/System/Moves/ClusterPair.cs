using System.Text.Json;
using DistDb.Tests.Support;
using DistDb.Tools;

namespace DistDb.Tests.System.Moves;

/// <summary>Two clusters of three nodes, each with its own admin token.</summary>
public sealed class ClusterPair : IAsyncLifetime
{
    internal ProcessCluster Source { get; } = Create("the-source-admins-token-0123456789");

    internal ProcessCluster Target { get; } = Create("the-target-admins-token-0123456789");

    public async ValueTask InitializeAsync()
    {
        Source.StartAll();
        Target.StartAll();
        await Task.WhenAll(Source.WaitUntilReadyAsync(), Target.WaitUntilReadyAsync());
    }

    public async ValueTask DisposeAsync()
    {
        await Source.DisposeAsync();
        await Target.DisposeAsync();
    }

    /// <summary>The addresses of all nodes, separated by commas.</summary>
    internal static string AddressOf(ProcessCluster cluster) =>
        string.Join(',', cluster.Nodes.Select(node => node.Address.GetLeftPart(UriPartial.Authority)));

    /// <summary>The file with a cluster's admin token.</summary>
    internal static string TokenFileOf(ProcessCluster cluster) => Path.Combine(cluster.Folder, "admin.token");

    /// <summary>The arguments of <c>distdb</c> for a move, optionally with other addresses of the two clusters for the tool.</summary>
    internal static string[] ArgumentsOf(string database, ProcessCluster from, ProcessCluster to, (string From, string To)? via = null) =>
        [
            .. (string[])["move", database, "--url", via?.From ?? AddressOf(from), "--token-file", TokenFileOf(from)],
            .. (string[])["--to", via?.To ?? AddressOf(to), "--to-token-file", TokenFileOf(to), "--address", AddressOf(to)],
        ];

    /// <summary>Runs <c>distdb</c> in this process.</summary>
    internal static async Task<(int ExitCode, string Output)> RunAsync(params string[] arguments)
    {
        using var output = new StringWriter();
        var exitCode = await ToolRunner.InvokeAsync(DistDb.Program.CreateRoot(), arguments, new() { Output = output, Error = output });
        return (exitCode, $"{output}");
    }

    /// <summary>Moves a database, which must succeed.</summary>
    internal static async Task MoveAsync(string database, ProcessCluster from, ProcessCluster to)
    {
        var (exitCode, output) = await RunAsync(ArgumentsOf(database, from, to));
        exitCode.Should().Be(ExitCode.Success, output);
        output.Should().Contain($"{database} has moved to {AddressOf(to)}.");
    }

    /// <summary>Runs a statement as the admin. A read sees all acknowledged writes.</summary>
    internal static Task<Answer> SendAsync(ProcessCluster cluster, string database, string query) =>
        cluster.Master.PostAsync(
            query.StartsWith("SELECT", StringComparison.Ordinal)
                ? JsonSerializer.Serialize(
                    new
                    {
                        command = "query",
                        database,
                        query,
                        consistency = "strong",
                    }
                )
                : JsonSerializer.Serialize(
                    new
                    {
                        command = "exec",
                        database,
                        query,
                    }
                )
        );

    /// <summary>Creates a database at the source with the table <c>t(a)</c>, and returns a token for only it.</summary>
    internal async Task<string> CreateAsync(string database)
    {
        (await SendAsync(Source, "main", $"CREATE DATABASE {database}")).IsOk.Should().BeTrue();
        (await SendAsync(Source, database, "CREATE TABLE t (a TEXT)")).IsOk.Should().BeTrue();
        var created = await Source.Master.PostAsync(
            "/tokens",
            $$"""{"name":"{{database}}","role":"schema","databases":["{{database}}"]}"""
        );
        foreach (var node in Source.Nodes)
        {
            // A node accepts a token as soon as it is committed, which can be before the node has created the database's file.
            var query = $$"""{"command":"query","database":"{{database}}","query":"SELECT * FROM t"}""";
            await Source.WaitUntilAsync("each node has the token and the table", async () =>
                (await node.GetAsync("/tokens")).Text.Contains($"\"{database}\"", StringComparison.Ordinal)
                && (await node.PostAsync(query)).IsOk
            );
        }

        return created.Json.GetProperty("token").GetString()!;
    }

    private static ProcessCluster Create(string admin)
    {
        // The tests expect no errors, but an election on a busy machine can cost a transaction its write lock.
        var cluster = ProcessCluster.Create(2, _ => ["--slow-elections"], _ => new Dictionary<string, string> { ["DISTDB_TOKEN"] = admin });
        File.WriteAllText(TokenFileOf(cluster), admin);
        foreach (var node in cluster.Nodes)
        {
            node.Authenticate(admin);
        }

        return cluster;
    }
}
