using System.Globalization;
using DistDb.Tests.Support;
using DistDb.Tools;

namespace DistDb.Tests.System.Tools;

/// <summary>Databases with a common prefix that no other test uses, and a folder of migrations for them.</summary>
internal sealed class Shops(ProcessCluster cluster) : IDisposable
{
    private static int _count;

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-migrations-");
    private readonly string _prefix = string.Create(CultureInfo.InvariantCulture, $"shop{Interlocked.Increment(ref _count)}_");

    public string Folder => _folder.FullName;

    /// <summary>The options with which tools connect, except <c>--url</c>.</summary>
    public string[] Options { get; set; } = [];

    /// <summary>The command line that migrates all of them.</summary>
    public string[] Migrate => ["migrate", Folder, "--databases", this["*"], .. Connection];

    private string[] Connection => ["--url", string.Join(',', cluster.Nodes.Select(node => node.Address)), .. Options];

    /// <summary>The full name of a database.</summary>
    public string this[string name] => _prefix + name;

    public void Dispose() => _folder.Delete(recursive: true);

    public void Write(string file, string text) => File.WriteAllText(Path.Combine(Folder, file), text);

    /// <summary>
    /// Creates databases, a few at a time. The leader creates one after the other, so on a slow disk the last of hundreds of requests would
    /// reach its time limit in the queue.
    /// </summary>
    public async Task CreateAsync(params IEnumerable<string> names)
    {
        foreach (var some in names.Chunk(8))
        {
            var answers = await Task.WhenAll(some.Select(name => cluster.Master.ExecAsync($"CREATE DATABASE {this[name]}")));
            answers.Should().OnlyContain(answer => answer.IsOk);
        }
    }

    /// <summary>Gives a database tables that no migration has created, and records that with a baseline before all files.</summary>
    public async Task AdoptAsync(string name, string sql)
    {
        var folder = Directory.CreateDirectory(Path.Combine(Folder, "baseline"));
        await File.WriteAllTextAsync(Path.Combine(folder.FullName, "1.sql"), "SELECT 1");
        await ExecuteAsync(name, sql);
        await RunAsync(ExitCode.Success, ["migrate", folder.FullName, "--databases", this[name], "--baseline", "0", .. Connection]);
        folder.Delete(recursive: true);
    }

    public async Task DropAsync(string name) => (await cluster.Master.ExecAsync($"DROP DATABASE {this[name]}")).IsOk.Should().BeTrue();

    /// <summary>Runs <c>distdb migrate</c>, and returns its output without the prefix.</summary>
    public Task<string> MigrateAsync(int exitCode, params string[] options) => RunAsync(exitCode, [.. Migrate, .. options]);

    /// <summary>Runs <c>distdb shell</c>, and returns its output without the prefix.</summary>
    public Task<string> ShellAsync(int exitCode, params string[] options) => RunAsync(exitCode, ["shell", .. options, .. Connection]);

    public Task ExecuteAsync(string name, string sql) => ShellAsync(ExitCode.Success, "--database", this[name], "-c", sql);

    /// <summary>Runs a query in all of them, and returns the rows as CSV, with spaces between them.</summary>
    public async Task<string> QueryAsync(string sql) =>
        string.Join(
            ' ',
            (await ShellAsync(ExitCode.Success, "--databases", this["*"], "--consistency", "leased", "--csv", "-c", sql)).Split('\n')[1..]
        );

    private async Task<string> RunAsync(int exitCode, string[] arguments)
    {
        var result = await FakeCluster.RunToolAsync(arguments);
        var output = (result.Output + result.Error).Replace(_prefix, "", StringComparison.Ordinal).ReplaceLineEndings("\n").TrimEnd();
        result.ExitCode.Should().Be(exitCode, output);
        return output;
    }
}
