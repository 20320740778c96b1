using DistDb.Tests.Support;

namespace DistDb.Tests.System.Resources;

/// <summary>Nodes on different processors compute the same values.</summary>
public sealed class ProcessorTests
{
    /// <summary>Without FMA, glibc 2.36 computes another last bit for about one argument in a thousand.</summary>
    [Fact]
    public async Task Replicas_are_equal_if_one_processor_is_older()
    {
        Dictionary<string, string> older = new() { ["GLIBC_TUNABLES"] = "glibc.cpu.hwcaps=-FMA,-AVX2", ["DOTNET_EnableAVX2"] = "0" };
        await using var cluster = ProcessCluster.Create(2, _ => [], id => id == 2 ? older : []);
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        string[] writes =
        [
            "CREATE TABLE t (x, e AS (exp(x / 99.0)) STORED, p AS (pow(x, 1.3)) STORED, "
                + "h AS (sinh(x / 99.0)) STORED, a AS (atan2(x, 7)) STORED)",
            "CREATE INDEX i ON t (sin(x))",
            "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 10000) INSERT INTO t (x) SELECT n FROM c",
        ];
        foreach (var sql in writes)
        {
            (await cluster.Master.ExecAsync(sql)).Status.Should().Be(200);
        }

        foreach (var node in cluster.Nodes)
        {
            (await node.StrongQueryAsync("SELECT x FROM t WHERE sin(x) = 0.7510270550472057")).Rows.Should().Be("[[692]]");
        }

        (await cluster.Master.VerifyAsync(repair: false)).Json.GetProperty("outcome").GetString().Should().Be("equal");
    }
}
