using System.Reflection;
using Xunit.v3;

[assembly: DistDb.Tests.Support.Progress]

namespace DistDb.Tests.Support;

/// <summary>
/// Prints the progress about every ten seconds, because <c>dotnet test</c> prints either nothing or a line for each test.
/// </summary>
[AttributeUsage(AttributeTargets.Assembly)]
public sealed class ProgressAttribute : BeforeAfterTestAttribute
{
    private const long IntervalMs = 10_000;

    private static readonly Lock _lock = new();
    private static long _dueAtMs = Environment.TickCount64 + IntervalMs;
    private static int _count;

    public override void Before(MethodInfo methodUnderTest, IXunitTest test)
    {
        using var scope = _lock.EnterScope();
        _count++;
        if (Environment.TickCount64 < _dueAtMs)
        {
            return;
        }

        // In a terminal, MSBuild shows the output of a test when that ends, but holds diagnostic messages back until the whole run ends.
        // Elsewhere, it shows only diagnostic messages, which test.runsettings turns on.
        _dueAtMs = Environment.TickCount64 + IntervalMs;
        if (Environment.GetEnvironmentVariable("_MSBUILDTLENABLED") == "1")
        {
            TestContext.Current.TestOutputHelper?.WriteLine($"Running test {_count}");
        }
        else
        {
            TestContext.Current.SendDiagnosticMessage($"Running test {_count}, in {methodUnderTest.DeclaringType?.Name}");
        }
    }
}
