using System.Text.Json;
using System.Text.Json.Nodes;
using DistDb.Tests.Support;

namespace DistDb.Tests.Mission;

/// <summary>
/// A master and two nodes, as a client sees them. Each test uses its own tables.
/// <para>A busy machine can cause an election at any time. A real client then sends its request again with the same id, and so does this
/// class. It does so only after errors that an election or a slow node can cause, and notes each in the test's output.</para>
/// </summary>
public abstract class MissionCluster : IAsyncLifetime
{
    /// <param name="token">The first admin token, which all requests send; null for a cluster without tokens.</param>
    private protected MissionCluster(string? token)
    {
        Variables = token is null ? [] : new() { ["DISTDB_TOKEN"] = token };
        Processes = ProcessCluster.Create(2, _ => [], _ => Variables);
        foreach (var node in Processes.Nodes)
        {
            node.Authenticate(token);
        }
    }

    internal ProcessCluster Processes { get; }

    internal ProcessNode this[int node] => Processes[node];

    /// <summary>The environment of nodes and tools.</summary>
    private protected Dictionary<string, string> Variables { get; }

    public abstract ValueTask InitializeAsync();

    public virtual ValueTask DisposeAsync()
    {
        GC.SuppressFinalize(this);
        return Processes.DisposeAsync();
    }

    /// <summary>Whether a client should send its request again after this error (docs/errors.md).</summary>
    internal static bool IsTemporary(string? code) => code is "no_quorum" or "outcome_unknown" or "not_ready" or "timeout";

    /// <summary>Sends a JSON request to <c>/query</c>, with a new id unless it has one. The answer may be an error.</summary>
    /// <param name="node">The node's id.</param>
    /// <param name="json">The request.</param>
    /// <param name="token">Another token than the admin's.</param>
    internal Task<Answer> SendAsync(int node, string json, string? token = null)
    {
        var body = JsonNode.Parse(json)!;
        body["id"] ??= Guid.NewGuid().ToString();
        return UntilFinalAsync(() =>
            this[node]
                .SendAsync(
                    new(HttpMethod.Post, "/query")
                    {
                        Content = new StringContent(body.ToJsonString()),
                        Headers = { Authorization = token is null ? null : new("Bearer", token) },
                    }
                )
        );
    }

    /// <summary>Sends a JSON request that must succeed.</summary>
    internal async Task<Answer> ShouldAcceptAsync(int node, string json, string? token = null)
    {
        var answer = await SendAsync(node, json, token);
        answer.Status.Should().Be(200, "node {0} must accept {1}, but answered {2}", node, json, answer.Text);
        return answer;
    }

    /// <summary>Sends a JSON request that must fail with this status and error code.</summary>
    internal async Task<Answer> ShouldRefuseAsync(int node, string json, int status, string code, string? token = null)
    {
        var answer = await SendAsync(node, json, token);
        (answer.Status, answer.Code).Should().Be((status, code), "node {0} must refuse {1}, but answered {2}", node, json, answer.Text);
        return answer;
    }

    /// <summary>Executes a statement that must succeed.</summary>
    internal Task<Answer> WriteAsync(int node, string query, string database = "main") =>
        ShouldAcceptAsync(
            node,
            JsonSerializer.Serialize(
                new
                {
                    command = "exec",
                    query,
                    database,
                }
            )
        );

    /// <summary>Returns the rows of a node's own replica as JSON, with all acknowledged writes.</summary>
    internal async Task<string> ReadAsync(int node, string query, string database = "main")
    {
        var answer = await ShouldAcceptAsync(
            node,
            JsonSerializer.Serialize(
                new
                {
                    command = "query",
                    query,
                    database,
                }
            )
        );
        answer.Json.GetProperty("node").GetInt32().Should().Be(node);
        return answer.Rows;
    }

    /// <summary>Checks that every node returns these rows, such as <c>[[1,"a"]]</c>.</summary>
    internal async Task ShouldHaveEverywhereAsync(string query, string rows, string database = "main")
    {
        foreach (var node in Processes.Nodes)
        {
            (await ReadAsync(node.Id, query, database)).Should().Be(rows, "node {0} has all acknowledged writes and no others", node.Id);
        }
    }

    /// <summary>Runs a command of <c>distdb</c> in the cluster's folder. It must succeed.</summary>
    /// <returns>Its standard output.</returns>
    internal async Task<string> RunToolAsync(params string[] arguments)
    {
        using var tool = DistDbProcess.Start(Processes.Folder, Variables, [.. arguments, "--base-port", $"{Processes.BasePort}"]);
        var exitCode = await tool.WaitForExitAsync(TimeSpan.FromMinutes(2));
        exitCode.Should().Be(0, "distdb {0} must succeed, but printed:\n{1}{2}", arguments[0], tool.Output, tool.Errors);
        return tool.Output;
    }

    /// <summary>Waits for a condition. If that fails, the error contains the nodes' logs.</summary>
    internal Task WaitUntilAsync(string condition, Func<Task<bool>> isTrue) => Wait.UntilAsync(condition, isTrue, ReadLogs);

    private protected virtual string ReadLogs() => Processes.Logs;

    /// <summary>Sends a request until its answer is final. It must be safe to repeat.</summary>
    private async Task<Answer> UntilFinalAsync(Func<Task<Answer>> send)
    {
        Answer answer = null!;
        await WaitUntilAsync("the cluster gives a final answer", async () =>
        {
            answer = await send();
            if (!IsTemporary(answer.Code))
            {
                return true;
            }

            TestContext.Current.TestOutputHelper?.WriteLine($"Sending the request again after {answer.Text}");
            return false;
        });
        return answer;
    }
}
