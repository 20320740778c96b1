using System.Text.RegularExpressions;
using DistDb.Tests.Support;

namespace DistDb.Tests.Unit.Architecture;

/// <summary>Each test is in a tier, and uses only what its tier allows.</summary>
public sealed class TierTests
{
    [Fact]
    public void Every_test_is_in_a_tier() =>
        typeof(TierTests)
            .Assembly.GetTypes()
            .Where(type => type.GetMethods().Any(method => method.IsDefined(typeof(FactAttribute), inherit: true)))
            .Select(type => type.Namespace!.Split('.')[2])
            .Distinct()
            .Should()
            .BeEquivalentTo("Unit", "Integration", "System");

    [Theory]
    [InlineData(
        "Unit",
        @"\b(Process|Socket|TcpListener|Stopwatch|CCompiler|SqliteProgram)\b[.(]|Task\.Delay|Thread\.Sleep|Tests\.(Integration|System)"
    )]
    [InlineData("Integration", @"DistDbProcess|Tests\.System")]
    public void Tier_does_not_use_what_belongs_to_a_slower_one(string tier, string forbidden) =>
        Directory
            .EnumerateFiles(Repository.PathOf($"tests/{tier}"), "*.cs", SearchOption.AllDirectories)
            .Where(path => Path.GetFileName(path) != $"{nameof(TierTests)}.cs" && Regex.IsMatch(File.ReadAllText(path), forbidden))
            .Should()
            .BeEmpty();
}
