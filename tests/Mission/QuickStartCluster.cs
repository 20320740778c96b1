using System.Diagnostics;
using System.Globalization;
using System.Text.RegularExpressions;
using DistDb.Tests.Support;

namespace DistDb.Tests.Mission;

/// <summary>The README's cluster: <c>distdb cluster 2</c> starts it. Tests leave its nodes running.</summary>
public sealed partial class QuickStartCluster() : MissionCluster(token: null)
{
    private DistDbProcess? _launcher;
    private Process[] _nodes = [];

    public override async ValueTask InitializeAsync()
    {
        string[] arguments = ["cluster", "2", "--base-port", $"{Processes.BasePort}", "--data", Processes.Folder];
        var launcher = _launcher = DistDbProcess.Start(Processes.Folder, Variables, arguments);
        await Wait.UntilAsync(
            "distdb cluster lists its nodes",
            () => launcher.HasExited || ProcessIds().Count(launcher.Output) == 3,
            () => launcher.Output + launcher.Errors,
            TimeSpan.FromMinutes(2)
        );
        launcher.HasExited.Should().BeFalse("the cluster must start, but printed:\n{0}", launcher.Errors);
        _nodes =
        [
            .. ProcessIds()
                .Matches(launcher.Output)
                .Select(id => Process.GetProcessById(int.Parse(id.Value, CultureInfo.InvariantCulture))),
        ];
    }

    public override async ValueTask DisposeAsync()
    {
        // Without their launcher, the nodes would stop by themselves, but still write files while the folder is deleted.
        foreach (var node in _nodes)
        {
            node.Kill();
            node.Dispose();
        }

        using (_launcher)
        {
            if (_nodes.Length > 0)
            {
                // It exits after its last node.
                await _launcher!.WaitForExitAsync(TimeSpan.FromMinutes(1));
            }
        }

        await base.DisposeAsync();
    }

    private protected override string ReadLogs() =>
        string.Concat(Directory.GetFiles(Path.Combine(Processes.Folder, "logs")).Order().Select(ReadLog));

    private static string ReadLog(string path)
    {
        using var log = new StreamReader(new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite));
        return $"--- {Path.GetFileName(path)} ---\n{log.ReadToEnd()}";
    }

    [GeneratedRegex(@"(?<=  process )\d+")]
    private static partial Regex ProcessIds();
}
