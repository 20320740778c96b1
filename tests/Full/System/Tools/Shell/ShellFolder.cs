using DistDb.Tests.Support;

namespace DistDb.Tests.System.Tools.Shell;

/// <summary>A directory and an empty database, for command lines as users type them.</summary>
internal sealed class ShellFolder(ProcessCluster cluster) : IDisposable
{
    private readonly Shops _shops = new(cluster);
    private bool _hasDatabase;

    /// <summary>The database, which commands find in <c>$DB</c>.</summary>
    public string Database => _shops["a"];

    public string PathOf(string name) => Path.Combine(_shops.Folder, name);

    public void Write(string name, string text) => _shops.Write(name, text);

    public string Read(string name) => File.ReadAllText(PathOf(name));

    /// <summary>Runs a command line, and returns its output followed by its errors.</summary>
    public async Task<string> RunAsync(string command, int exitCode = 0)
    {
        if (!_hasDatabase)
        {
            _hasDatabase = true;
            await _shops.CreateAsync("a");
        }

        var result = await BashCommand.RunAsync(_shops.Folder, command, ("DISTDB_URL", $"{cluster.Master.Address}"), ("DB", Database));
        result.ExitCode.Should().Be(exitCode, result.Output);
        result.Output.Should().NotContain("   at ", "users get no stack trace");
        return result.Output;
    }

    /// <summary>Pipes a script into the shell.</summary>
    public Task<string> ShellAsync(string script, int exitCode = 0)
    {
        Write("script.txt", script);
        return RunAsync("distdb shell $DB < script.txt", exitCode);
    }

    /// <summary>Returns the rows of a query as CSV, with spaces between them.</summary>
    public Task<string> QueryAsync(string sql) => _shops.QueryAsync(sql);

    public void Dispose() => _shops.Dispose();
}
