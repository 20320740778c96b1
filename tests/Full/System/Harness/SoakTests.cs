using DistDb.Tests.Harness.Soak;
using DistDb.Tests.Harness.Soak.Faults;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Harness;

/// <summary>A short run with all types of faults. <c>tests/run.sh soak</c> runs longer ones.</summary>
[Trait("Suite", "large")]
public sealed class SoakTests(ITestOutputHelper output)
{
    [Theory]
    [InlineData(SoakSabotage.LocalReads, FindingKind.NotLinearizable)]
    [InlineData(SoakSabotage.RetriesWithoutId, FindingKind.NotLinearizable, FindingKind.Doubled)]
    [InlineData(SoakSabotage.InventedWrites, FindingKind.NotLinearizable, FindingKind.Lost, FindingKind.LocalRead)]
    [InlineData(SoakSabotage.SkippedDrops, FindingKind.WrongDatabases)]
    internal async Task Deliberate_faults_are_detected_by_the_soak_test(SoakSabotage sabotage, params FindingKind[] signs)
    {
        var options = new SoakOptions
        {
            Seed = 1,
            Duration = TimeSpan.FromMinutes(2),
            // Some errors are only found when the replicas are compared.
            RoundMax = TimeSpan.FromSeconds(10),
            HoldMax = TimeSpan.FromSeconds(1),
            RestMax = TimeSpan.FromSeconds(1),
            Sabotage = sabotage,
        };
        if (sabotage is SoakSabotage.InventedWrites or SoakSabotage.SkippedDrops)
        {
            // Errors in the clients' own records are found without faults and other nodes.
            options = options with { NodeCount = 1, FaultsAtOnce = 0 };
        }

        var report = await SoakRun.RunAsync(options, output.WriteLine);
        output.WriteLine(report.ToString());
        report.Findings.Select(f => f.Kind).Should().Contain(k => signs.Contains(k));
        report.KeptFolder.Should().NotBeNull("it is needed to find the cause");
        Directory.Delete(report.KeptFolder!, recursive: true);
    }

    [Fact]
    public async Task Pauses_above_the_limit_make_the_soak_test_fail()
    {
        var options = new SoakOptions
        {
            Seed = 1,
            Duration = TimeSpan.FromSeconds(1),
            NodeCount = 1,
            FaultsAtOnce = 0,
            WritePauseMax = TimeSpan.Zero,
        };
        var report = await SoakRun.RunAsync(options, output.WriteLine);
        report.Findings.Should().NotBeEmpty().And.OnlyContain(f => f.Kind == FindingKind.WritesPaused);
        Directory.Delete(report.KeptFolder!, recursive: true);
    }

    [Fact]
    public async Task No_write_is_lost_or_duplicated_and_no_read_is_stale_under_random_faults()
    {
        var report = await SoakRun.RunAsync(
            new()
            {
                Seed = TestSize.Seed,
                Duration = TimeSpan.FromSeconds(30),
                FaultCountMin = (FaultCatalogue.All.Count / 2) + 1,
                // Other tests run at the same time, and may take the processors for many seconds.
                WritePauseMax = TimeSpan.FromMinutes(1),
                HoldMax = TimeSpan.FromSeconds(3),
                RestMax = TimeSpan.FromSeconds(1),
            },
            output.WriteLine
        );
        output.WriteLine(report.ToString());
        report.IsClean.Should().BeTrue(report.ToString());
        report.Faults.Values.Sum().Should().BeGreaterThan(FaultCatalogue.All.Count / 2);
        report.Statistics.CheckedCount.Should().BeGreaterThan(8);
        report.Statistics.TransactionCheckCount.Should().BePositive();
    }
}
