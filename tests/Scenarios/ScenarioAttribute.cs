using System.Runtime.CompilerServices;
using DistDb.Tests.Simulator;
using DistDb.Tests.Support;
using Xunit.Sdk;
using Xunit.v3;

namespace DistDb.Tests.Scenarios;

/// <summary>
/// A test that runs in an <see cref="EventLoop"/>, with the seed of <see cref="TestSize"/>. So it has the same schedule on every machine.
/// It must wait with the cluster's clock, and must not start threads or call <see cref="Task.Run(Action)"/>.
/// </summary>
[XunitTestCaseDiscoverer(typeof(ScenarioDiscoverer))]
public sealed class ScenarioAttribute([CallerFilePath] string? sourceFilePath = null, [CallerLineNumber] int sourceLineNumber = -1)
    : FactAttribute(sourceFilePath, sourceLineNumber);

/// <summary>
/// As <see cref="ScenarioAttribute"/>, for a test with data. Each row has its own loop and cluster, which is expensive. Plain
/// <c>dotnet test</c> therefore runs only the first row, and the other rows are extended tests (docs/testing.md).
/// </summary>
[XunitTestCaseDiscoverer(typeof(ScenarioDiscoverer))]
public sealed class ScenarioTheoryAttribute([CallerFilePath] string? sourceFilePath = null, [CallerLineNumber] int sourceLineNumber = -1)
    : TheoryAttribute(sourceFilePath, sourceLineNumber);

/// <summary>A class whose scenarios all begin with the same cluster. xUnit's own set-up would run outside of their loop.</summary>
internal interface IScenarioSetting
{
    /// <summary>Starts the cluster of one scenario. It is checked and disposed afterwards.</summary>
    Task<ScenarioCluster> StartAsync();
}

/// <summary>Finds the test cases as xUnit does, and gives them another runner.</summary>
public sealed class ScenarioDiscoverer : IXunitTestCaseDiscoverer
{
    public async ValueTask<IReadOnlyCollection<IXunitTestCase>> Discover(
        ITestFrameworkDiscoveryOptions discoveryOptions,
        IXunitTestMethod testMethod,
        IFactAttribute factAttribute
    )
    {
        IXunitTestCaseDiscoverer usual = factAttribute is ITheoryAttribute ? new TheoryDiscoverer() : new FactDiscoverer();
        var found = await usual.Discover(discoveryOptions, testMethod, factAttribute);
        foreach (var variant in found.Skip(1).OfType<XunitTestCase>())
        {
            variant.Traits["Suite"] = ["extended"];
        }

        return [.. found.Select(test => test is ExecutionErrorTestCase ? test : new ScenarioTestCase((XunitTestCase)test))];
    }
}

/// <summary>A test case whose method runs in an <see cref="EventLoop"/>.</summary>
public sealed class ScenarioTestCase : XunitTestCase, ISelfExecutingXunitTestCase
{
    [Obsolete("For xUnit's deserializer.")]
    public ScenarioTestCase() { }

    public ScenarioTestCase(XunitTestCase test)
        : base(
            test.TestMethod,
            test.TestCaseDisplayName,
            test.UniqueID,
            test.Explicit,
            traits: test.Traits,
            testMethodArguments: test.TestMethodArguments,
            sourceFilePath: test.SourceFilePath,
            sourceLineNumber: test.SourceLineNumber
        ) { }

    public async ValueTask<RunSummary> Run(
        ExplicitOption explicitOption,
        IMessageBus messageBus,
        object?[] constructorArguments,
        ExceptionAggregator aggregator,
        CancellationTokenSource cancellationTokenSource,
        ParallelMode parallelMode,
        ExecutionScheduler scheduler,
        FixtureMappingManager methodFixtureMappings
    )
    {
        // Some runners leave the rows of a theory until it runs.
        var tests = await (
            TestMethod.DataAttributes.Count > 0 && TestMethodArguments.Length == 0
                ? new XunitDelayEnumeratedTheoryTestCase(TestMethod, TestCaseDisplayName, UniqueID, Explicit, skipTestWithoutData: false)
                : (XunitTestCase)this
        ).CreateTests();
        return await new CaseRunner().Run(
            this,
            tests,
            messageBus,
            aggregator,
            cancellationTokenSource,
            parallelMode,
            scheduler,
            TestCaseDisplayName,
            SkipReason,
            explicitOption,
            constructorArguments,
            methodFixtureMappings
        );
    }

    private sealed class CaseRunner : XunitTestCaseRunner
    {
        protected override async ValueTask<RunSummary> RunTest(XunitTestCaseRunnerContext ctxt, IXunitTest test)
        {
            await using var context = new ScenarioContext(ctxt, test);
            await context.InitializeAsync();
            return await new TestRunner().RunAsync(context);
        }
    }

    private sealed class TestRunner : XunitTestRunner
    {
        public ValueTask<RunSummary> RunAsync(ScenarioContext context) => Run(context);
    }

    private sealed class ScenarioContext(XunitTestCaseRunnerContext parent, IXunitTest test)
        : XunitTestRunnerContext(
            test,
            parent.ExplicitOption,
            parent.MessageBus,
            parent.Aggregator.Clone(),
            parent.CancellationTokenSource,
            parent.ParallelMode,
            parent.Scheduler,
            parent.BeforeAfterTestAttributes,
            parent.ConstructorArguments,
            parent.CaseFixtureMappings
        )
    {
        protected override object? InvokeTestMethod(object? testClassInstance) => EventLoop.RunAsync(TestSize.Seed, async () =>
            {
                var setting = testClassInstance as IScenarioSetting;
                await using var cluster = setting is null ? null : await setting.StartAsync();
                await (Task)base.InvokeTestMethod(testClassInstance)!;
                await (cluster?.CheckAsync() ?? Task.CompletedTask);
            });
    }
}
