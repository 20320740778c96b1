using System.Runtime.CompilerServices;
using DistDb.Tests.Support;

namespace DistDb.Tests.System;

/// <summary>
/// A three-node cluster shared by all API tests, with slow elections like a <see cref="SharedCluster"/>. Rejected requests must not change
/// its content.
/// </summary>
public sealed class ApiCluster : IAsyncLifetime
{
    internal ProcessCluster Cluster { get; private set; } = null!;

    public async ValueTask InitializeAsync()
    {
        Cluster = await ProcessCluster.StartAsync(nodeCount: 2, "--slow-elections");
        (await Cluster.Master.ExecAsync("CREATE TABLE t (id INTEGER PRIMARY KEY, a UNIQUE, b CHECK (b <> 'bad'), c NOT NULL DEFAULT 0)"))
            .IsOk.Should()
            .BeTrue();
        (await Cluster.Master.ExecAsync("INSERT INTO t (a, b) VALUES (1, 'one'), (2, 'two')")).IsOk.Should().BeTrue();
        (await Cluster.Master.ExecAsync("CREATE TABLE child (t INTEGER REFERENCES t (id))")).IsOk.Should().BeTrue();
        await Cluster.ConvergeAsync();
    }

    public async ValueTask DisposeAsync()
    {
        if (Cluster is not null)
        {
            await Cluster.DisposeAsync();
        }
    }

    /// <summary>
    /// Sends a request that must be rejected. Checks the status, the error code, problem details without a stack trace, unchanged content,
    /// and that the nodes keep running.
    /// </summary>
    /// <returns>The response, for further checks.</returns>
    internal async Task<Answer> ShouldRefuseAsync(
        Func<Task<Answer>> send,
        int status,
        string code,
        [CallerArgumentExpression(nameof(send))] string what = ""
    )
    {
        var before = await Cluster.ConvergeAsync();
        var answer = await send();
        answer.Status.Should().Be(status, $"that is the status of {code} for {what}, but: {answer.Text}");
        answer.ContentType.Should().Be("application/problem+json");
        answer.Code.Should().Be(code, answer.Text);
        answer.Json.GetProperty("status").GetInt32().Should().Be(status);
        answer.Json.GetProperty("type").GetString().Should().Be("urn:distdb:problem:" + code);
        answer.Json.GetProperty("title").GetString().Should().NotBeNullOrWhiteSpace();
        answer.Detail.Should().NotBeNullOrWhiteSpace();
        answer.Text.Should().NotContain("   at ").And.NotContain("Exception").And.NotContain("DistDb.Node");
        (await Cluster.ConvergeAsync()).Should().Be(before, "what is refused changes nothing");
        Cluster.Nodes.Should().OnlyContain(n => n.IsRunning);
        return answer;
    }
}
