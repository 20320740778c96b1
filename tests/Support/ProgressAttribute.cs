using System.Reflection;
using DistDb.Tests.Mission;
using DistDb.Tests.Scenarios;
using Xunit.v3;

[assembly: DistDb.Tests.Support.Progress]

namespace DistDb.Tests.Support;

/// <summary>
/// Prints the progress about every ten seconds, because <c>dotnet test</c> prints either nothing or a line for each test. The longest tests
/// run first, so a plain count would stay near zero for most of the run. The percentage therefore weighs each test by its kind.
/// </summary>
[AttributeUsage(AttributeTargets.Assembly)]
public sealed class ProgressAttribute : BeforeAfterTestAttribute
{
    private const long IntervalMs = 10_000;

    private static readonly Lock _lock = new();

    // A theory whose rows are known only when it runs is one test case with many tests. The set counts such a theory once.
    private static readonly HashSet<string> _finished = [];
    private static long _dueAtMs = Environment.TickCount64 + IntervalMs;
    private static int _totalCount;
    private static int _totalWeight;
    private static int _finishedWeight;

    /// <summary>Announces the test cases of this run, before the first one starts.</summary>
    internal static void Expect(IReadOnlyCollection<IXunitTestCase> testCases) =>
        (_totalCount, _totalWeight) = (testCases.Count, testCases.Sum(WeightOf));

    public override void After(MethodInfo methodUnderTest, IXunitTest test)
    {
        using var scope = _lock.EnterScope();
        _finishedWeight += _finished.Add(test.TestCase.UniqueID) ? WeightOf(test.TestCase) : 0;
        if (Environment.TickCount64 < _dueAtMs)
        {
            return;
        }

        // In a terminal, MSBuild shows the output of a test when that ends, but holds diagnostic messages back until the whole run ends.
        // Elsewhere, it shows only diagnostic messages, which test.runsettings turns on.
        _dueAtMs = Environment.TickCount64 + IntervalMs;
        var progress = $"About {100 * _finishedWeight / _totalWeight}% done ({_finished.Count} of {_totalCount} tests)";
        if (Environment.GetEnvironmentVariable("_MSBUILDTLENABLED") == "1")
        {
            TestContext.Current.TestOutputHelper?.WriteLine(progress);
        }
        else
        {
            TestContext.Current.SendDiagnosticMessage($"{progress}, now in {methodUnderTest.DeclaringType?.Name}");
        }
    }

    /// <summary>The average processor time of a test of this kind, as a multiple of that of a unit test.</summary>
    private static int WeightOf(IXunitTestCase test) =>
        test.TestCollection.CollectionDefinition == typeof(MissionClusters) ? 80
        : test is ScenarioTestCase ? 7
        : 1;
}
