using DistDb.Tests.Harness.Fuzz;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Harness;

/// <summary>
/// Whatever is sent, nodes keep running, responses are JSON with a stable error code, and replicas stay identical. <c>tests/run.sh fuzz</c>
/// runs a longer version.
/// </summary>
public sealed class FuzzTests(ITestOutputHelper output)
{
    [Fact]
    public async Task Random_and_malformed_requests_receive_valid_responses()
    {
        var count = TestSize.Of(small: 2000, large: 4000);
        var report = await FuzzRun.RunAsync(new() { Count = count, Seed = TestSize.Seed }, output.WriteLine);
        output.WriteLine(report.ToString());
        report.IsClean.Should().BeTrue(report.ToString());
        report
            .Answers.Keys.Should()
            .Contain(
                ["ok", "bad_request", "sql_error", "constraint", "forbidden", "not_master", "no_such_database"],
                "otherwise little was tried"
            );
    }

    [Fact]
    [Trait("Suite", "large")]
    public void Requests_are_determined_by_seed_and_position()
    {
        for (var i = 0; i < 200; i++)
        {
            FuzzRequests.At(7, i).ToString().Should().Be(FuzzRequests.At(7, i).ToString());
        }

        Enumerable.Range(0, 200).Select(i => FuzzRequests.At(8, i).ToString()).Distinct().Count().Should().BeGreaterThan(150);
    }
}
