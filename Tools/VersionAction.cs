using System.CommandLine;
using System.CommandLine.Invocation;

namespace DistDb.Tools;

/// <summary><c>distdb --version</c>: prints the version of each component.</summary>
/// <param name="commit">Commit that it was built from; null if unknown.</param>
internal sealed class VersionAction(string version, string? commit, string sqlite) : SynchronousCommandLineAction
{
    public override int Invoke(ParseResult parseResult)
    {
        var output = parseResult.InvocationConfiguration.Output;
        output.WriteLine($"distdb {version}");
        if (commit is not null)
        {
            output.WriteLine($"commit {commit}");
        }

        output.WriteLine($"sqlite {sqlite}");
        output.WriteLine($"dotnet {Environment.Version}");
        return 0;
    }
}
