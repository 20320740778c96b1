using System.Reflection;
using DistDb.Node.Database;
using Xunit.Abstractions;
using Xunit.Sdk;

[assembly: TestFramework("DistDb.Tests.Support.SkippingFramework", "DistDb.Tests")]

namespace DistDb.Tests.Support;

/// <summary>Skips the current test if this machine lacks something. <c>tests/run.sh</c> lists such tests, and in CI they fail.</summary>
internal static class Prerequisites
{
    /// <summary>The operating system's SQLite, as a second version.</summary>
    public static SqliteLibrary InstalledSqlite =>
        SqliteLibrary.Load("libsqlite3.so.0") ?? throw new MissingPrerequisiteException("libsqlite3-0");

    /// <summary>Returns the path of the first of these programs that is installed.</summary>
    public static string Program(params string[] names)
    {
        var folders = $"{Environment.GetEnvironmentVariable("PATH")}:/usr/sbin".Split(Path.PathSeparator);
        return names.SelectMany(_ => folders, (name, folder) => Path.Combine(folder, name)).FirstOrDefault(File.Exists)
            ?? throw new MissingPrerequisiteException(names[0]);
    }
}

/// <summary>Skips the current test.</summary>
/// <param name="what">What is missing.</param>
internal sealed class MissingPrerequisiteException(string what) : Exception($"Requires {what}");

/// <summary>Reports tests that end with a <see cref="MissingPrerequisiteException"/> as skipped; xunit 2 cannot.</summary>
public sealed class SkippingFramework(IMessageSink diagnostics) : XunitTestFramework(diagnostics)
{
    protected override ITestFrameworkExecutor CreateExecutor(AssemblyName assemblyName) =>
        new Executor(assemblyName, SourceInformationProvider, DiagnosticMessageSink);

    private sealed class Executor(AssemblyName assembly, ISourceInformationProvider source, IMessageSink diagnostics)
        : XunitTestFrameworkExecutor(assembly, source, diagnostics)
    {
        protected override void RunTestCases(
            IEnumerable<IXunitTestCase> tests,
            IMessageSink results,
            ITestFrameworkExecutionOptions options
        ) => base.RunTestCases(tests, new Sink(results), options);
    }

    private sealed class Sink(IMessageSink results) : Xunit.LongLivedMarshalByRefObject, IMessageSink
    {
        public bool OnMessage(IMessageSinkMessage message) =>
            results.OnMessage(
                message is ITestFailed failed
                && Array.IndexOf(failed.ExceptionTypes, typeof(MissingPrerequisiteException).FullName) is >= 0 and var index
                    ? new TestSkipped(failed.Test, failed.Messages[index])
                    : message
            );
    }
}
