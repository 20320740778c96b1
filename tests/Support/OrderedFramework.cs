using System.Reflection;
using Xunit.Sdk;
using Xunit.v3;

[assembly: TestFramework(typeof(DistDb.Tests.Support.OrderedFramework))]

namespace DistDb.Tests.Support;

/// <summary>
/// xUnit's framework with two additions: it tells <see cref="ProgressAttribute"/> which tests the filter has selected, and it starts them
/// in the order of <see cref="LongestFirst"/>.
/// </summary>
public sealed class OrderedFramework : XunitTestFramework
{
    protected override ITestFrameworkExecutor CreateExecutor(Assembly assembly) =>
        new Executor(new XunitTestAssembly(assembly, configFilePath: null));

    private sealed class Executor(IXunitTestAssembly assembly) : XunitTestFrameworkExecutor(assembly)
    {
        public override async ValueTask RunTestCases(
            IReadOnlyCollection<IXunitTestCase> testCases,
            IMessageSink executionMessageSink,
            ITestFrameworkExecutionOptions executionOptions,
            CancellationToken cancellationToken
        )
        {
            ProgressAttribute.Expect(testCases);

            // xUnit queues a task for each collection. A thread of the pool would put these tasks into its own queue, from which it takes
            // the newest first, so the longest tests would often run last. Tasks that come from any other thread keep their order.
            await await Task.Factory.StartNew(
                () => base.RunTestCases(testCases, executionMessageSink, executionOptions, cancellationToken).AsTask(),
                cancellationToken,
                TaskCreationOptions.LongRunning,
                TaskScheduler.Default
            );
        }
    }
}
