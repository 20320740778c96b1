using DistDb.Tests.Support;

namespace DistDb.Tests.System.Api;

/// <summary>Another user of the machine, who cannot open a node's files, connects to a cluster without tokens.</summary>
public sealed class LocalUserTests
{
    private const string Select = """/query -d '{"command":"query","query":"SELECT a FROM t"}'""";

    [Fact]
    public async Task Another_user_needs_a_token()
    {
        await using var cluster = await ProcessCluster.StartAsync(0);
        (await cluster.Master.ExecAsync("CREATE TABLE t AS SELECT 'private' AS a")).IsOk.Should().BeTrue();
        var port = cluster.BasePort;
        string[] requests =
        [
            Select,
            """/query -d '{"command":"exec","query":"DROP TABLE t"}'""",
            "/tokens/init -d ''",
            "/backup",
            "/calls",
        ];
        foreach (var host in (string[])["127.0.0.1", "[::1]", "[::ffff:127.0.0.1]"])
        {
            foreach (var request in requests)
            {
                (await CurlAsync($"{host}:{port}{request}")).Should().EndWith("403").And.Contain("distdb token init", request);
            }

            (await CurlAsync($"{host}:{port}/health/ready?verbose")).Should().EndWith("200", "probes need no access");
            (await CurlAsync($"{host}:{port}{Select}", user: 0)).Should().Contain("private");
        }

        var token = (await cluster.Master.PostAsync("/tokens/init", "")).Json.GetProperty("token").GetString();

        (await CurlAsync($"localhost:{port}{Select} -H 'Authorization: Bearer {token}'")).Should().Contain("private");
    }

    /// <summary>Returns the body, followed by the status.</summary>
    private static async Task<string> CurlAsync(string arguments, int user = 12345)
    {
        if (!Environment.IsPrivilegedProcess)
        {
            throw Prerequisites.Missing("root");
        }

        var other = $"{Prerequisites.Program("setpriv")} --reuid {user} --regid {user} --clear-groups";
        return (await BashCommand.RunAsync("/", $"{other} curl -q -sg --noproxy '*' -w '%{{http_code}}' {arguments}")).Output;
    }
}
