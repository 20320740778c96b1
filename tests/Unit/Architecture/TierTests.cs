using System.Text.RegularExpressions;
using DistDb.Tests.Support;

namespace DistDb.Tests.Unit.Architecture;

/// <summary>Each test is in a tier, and uses only what its tier allows (docs/testing.md).</summary>
public sealed class TierTests
{
    private const string ProcessesAndWaiting =
        @"\b(Process|Socket|TcpListener|Stopwatch)\b[.(]|Task\.Delay|Thread\.Sleep|DistDbProcess|Process(Cluster|Node)|Tests\.Mission";

    private static readonly string[] _tiers =
    [
        "Unit",
        "Scenarios",
        "Simulator",
        "RaftSimulator",
        "Mission",
        "Full/Integration",
        "Full/System",
    ];

    [Fact]
    public void Every_test_is_in_a_tier()
    {
        const string Test = @"\[(Fact|Theory|Scenario|ScenarioTheory)\b";
        FindFiles("", Test).Should().NotBeEmpty().And.BeSubsetOf(_tiers.Append("Ecosystem").SelectMany(tier => FindFiles(tier, Test)));
    }

    [Theory]
    [InlineData("Unit", ProcessesAndWaiting)]
    [InlineData("Full/Integration", @"DistDbProcess|\bProcess(Cluster|Node)|Tests\.(Mission|System)")]
    public void Tier_does_not_use_what_belongs_to_a_slower_one(string tier, string forbidden) =>
        FindFiles(tier, forbidden).Should().BeEmpty();

    [Fact]
    public void The_mission_needs_no_signals_and_no_files_of_Linux() =>
        FindFiles("Mission", @"Posix|\.(Pause|Terminate|StopAsync)\(|MemoryBytes|WithFileSizeLimit|""/(proc|bin)/").Should().BeEmpty();

    /// <summary>A test with a random seed can fail for a commit that has nothing to do with the failure.</summary>
    [Fact]
    public void No_test_draws_its_own_seed() =>
        _tiers
            .SelectMany(tier =>
                FindFiles(tier, @"Random\.Shared|new Random\(\)|RandomNumberGenerator\.GetInt32|QuickThrowOnFailure(?!\s*\.WithReplay)")
            )
            .Should()
            .BeEmpty($"seeds come from {nameof(TestSize)}");

    /// <summary>The C# files below a folder of <c>tests</c> that match a regular expression.</summary>
    private static IEnumerable<string> FindFiles(string folder, string pattern) =>
        Directory
            .EnumerateFiles(Path.GetFullPath(Repository.PathOf($"tests/{folder}")), "*.cs", SearchOption.AllDirectories)
            .Where(path => Path.GetFileName(path) != $"{nameof(TierTests)}.cs" && Regex.IsMatch(File.ReadAllText(path), pattern));
}
