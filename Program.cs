using System.CommandLine;
using DistDb.Node.Engine;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Platform;
using DistDb.Tools;
using DistDb.Tools.Admin;
using DistDb.Tools.Backup;
using DistDb.Tools.Bench;
using DistDb.Tools.Launcher;
using DistDb.Tools.Migrate;
using DistDb.Tools.NodeCommands;
using DistDb.Tools.Run;
using DistDb.Tools.Shell;
using DistDb.Tools.ShowAll;

namespace DistDb;

/// <summary>The entry point. Runs the command from the command line.</summary>
internal static class Program
{
    private static async Task<int> Main(string[] args)
    {
        HostSystem.Current.UseUtf8Console();
        try
        {
            SqliteLibrary.Initialize();
            EnvironmentFile.Load();
        }
        catch (Exception e) when (e is DllNotFoundException or ToolException)
        {
            await Console.Error.WriteLineAsync($"distdb: {e.Message}");
            return ExitCode.Failure;
        }

        // A node handles signals itself and has its own shutdown timeout. The parser would end it too early.
        return await ToolRunner.InvokeAsync(CreateRoot(), args, new() { ProcessTerminationTimeout = null });
    }

    /// <summary>Creates the root command with all subcommands.</summary>
    internal static RootCommand CreateRoot()
    {
        var root = new RootCommand("DistDb, a replicated SQLite database");
        root.Options.OfType<VersionOption>().Single().Action = new VersionAction(
            BuildVersion.Current,
            BuildVersion.Commit,
            SqliteLibrary.Bundled.Version
        );
        root.Add("Start a cluster", [ClusterTool.Create(), InitTool.Create(), .. NodeCommand.Create()]);
        root.Add("Work with data", [ShellTool.Create(), RunTool.Create(), MigrateTool.Create(), ChangesTool.Create(), OutboxTool.Create()]);
        root.Add("Try and measure", [SendDummyTool.Create(), ShowAllTool.Create(), BenchTool.Create()]);
        root.Add("Monitor", [StatusTool.Create(), HealthTool.Create(), DoctorTool.Create(), ActivityTool.Create(), VerifyTool.Create()]);
        root.Add(
            "Administer",
            [
                MembersTool.Create(),
                PromoteTool.Create(),
                SettingsTool.Create(),
                ResetTimeTool.Create(),
                TokenTool.Create(),
                CompactTool.Create(),
            ]
        );
        root.Add(
            "Back up and copy",
            [BackupTool.Create(), RestoreTool.Create(), DecryptTool.Create(), ImportTool.Create(), MoveTool.Create()]
        );
        root.Add("Get help", [CompletionTool.Create(), ManualTool.Create(BuildVersion.Current)]);
        return root;
    }
}
