using DistDb.Tests.Support;

namespace DistDb.Tests.System.Cluster;

/// <summary>What operators and clients see while a cluster is incomplete, or after it has split (docs/design/membership.md).</summary>
public sealed class FormationTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Every_response_names_the_missing_nodes_of_a_new_cluster(bool hasTokens)
    {
        var variables = hasTokens ? Tenant.Environment.ToDictionary() : [];
        await using var cluster = ProcessCluster.Create(2, _ => [], _ => variables);
        cluster[1].Start();
        cluster[2].Start();
        cluster[1].Authenticate(hasTokens ? GuardedCluster.Admin : null);

        await Wait.ForAsync(() => cluster[1].Current().Should().Contain($"Waiting for node 0 at {cluster[0].Address.OriginalString}, "));

        (await cluster[1].ExecAsync("INSERT INTO t VALUES (1)")).Detail.Should().Contain("waiting for node 0,");
        (await cluster[1].LocalQueryAsync("SELECT 1")).Detail.Should().Contain("waiting for node 0,");
        var doctor = await FakeCluster.RunToolAsync("doctor", "--url", $"{cluster[1].Address}");
        doctor.ExitCode.Should().NotBe(0);
        (doctor.Output + doctor.Error).ReplaceLineEndings(" ").Should().MatchRegex(@"waiting\s+for\s+node\s+0,").And.NotContain("recover");
    }

    [Fact]
    public async Task Another_cluster_at_the_address_of_a_member_is_a_critical_problem()
    {
        await using var cluster = await ProcessCluster.StartAsync();
        await cluster.ConvergeAsync();
        await cluster[2].StopAsync();
        var recovered = await FakeCluster.RunToolAsync([
            "recover",
            "2",
            "2",
            "--data",
            cluster.Folder,
            "--base-port",
            $"{cluster.BasePort}",
            "--force",
            "--yes",
        ]);
        recovered.ExitCode.Should().Be(0, recovered.Error);

        cluster[2].Start();

        await Wait.ForAsync(async () =>
            (await FakeCluster.RunToolAsync("doctor", "--json", "--url", $"{cluster[0].Address}"))
                .Output.Should()
                .ContainAll("other_cluster", "Another cluster responds at the address of node 2")
        );

        // The advice.
        await cluster[2].StopAsync();
        cluster[2].Start("--rebuild", "--join", $"{cluster[0].Address}");
        await cluster.WaitUntilReadyAsync();
        await Wait.ForAsync(async () => (await cluster[0].GetAsync("/status")).Text.Should().NotContain("foreign_nodes\":["));
    }
}
