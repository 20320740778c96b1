using System.CommandLine;
using DistDb.Node.Database;
using DistDb.Node.Platform;
using DistDb.Node.Replication;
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
        foreach (var command in NodeCommand.Create())
        {
            root.Add(command);
        }

        root.Add(ClusterTool.Create());
        root.Add(InitTool.Create());
        root.Add(RunTool.Create());
        root.Add(ShellTool.Create());
        root.Add(MigrateTool.Create());
        root.Add(StatusTool.Create());
        root.Add(HealthTool.Create());
        root.Add(DoctorTool.Create());
        root.Add(ActivityTool.Create());
        root.Add(OutboxTool.Create());
        root.Add(ShowAllTool.Create());
        root.Add(ChangesTool.Create());
        root.Add(SendDummyTool.Create());
        root.Add(PromoteTool.Create());
        root.Add(MembersTool.Create());
        root.Add(SettingsTool.Create());
        root.Add(VerifyTool.Create());
        root.Add(CompactTool.Create());
        root.Add(BenchTool.Create());
        root.Add(TokenTool.Create());
        root.Add(BackupTool.Create());
        root.Add(RestoreTool.Create());
        root.Add(DecryptTool.Create());
        root.Add(ImportTool.Create());
        root.Add(MoveTool.Create());
        root.Add(CompletionTool.Create());
        root.Add(ManualTool.Create(BuildVersion.Current));
        return root;
    }
}
