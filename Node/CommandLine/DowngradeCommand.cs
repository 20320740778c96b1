using System.CommandLine;
using DistDb.Node.Raft;
using DistDb.Node.Storage;

namespace DistDb.Node.CommandLine;

/// <summary>The command <c>downgrade &lt;id&gt;</c>: converts a stopped node's Raft log to the format of the previous version.</summary>
internal static class DowngradeCommand
{
    /// <param name="id">The node.</param>
    public static Command Create(Argument<int> id)
    {
        var data = new LocationOptionGroup().Data;
        var command = new Command(
            "downgrade",
            """
            Convert the log of a stopped node for the previous version of DistDb

            Run it as the owner of the node's files. Then start that version; this one would convert the log back.
            """
        )
        {
            id,
            data,
        };
        command.SetAction(parsed => Run(parsed.GetValue(data)!, new(parsed.GetValue(id)), parsed.InvocationConfiguration));
        return command;
    }

    /// <summary>Returns exit code 0 if successful, 1 if not, and 2 for wrong usage.</summary>
    private static int Run(string dataFolder, NodeId node, InvocationConfiguration console)
    {
        if (dataFolder.Length == 0 || !NodeFolder.HasLog(dataFolder, node))
        {
            console.Error.WriteLine($"Node {node} has no log in \"{dataFolder}\". Specify the id and the data folder (--data) of a node.");
            return 2;
        }

        try
        {
            PrivateFiles.RestrictNewFiles();
            var folder = new NodeFolder(dataFolder, node);
            using var held = NodeLock.Acquire(folder.Path);
            RaftStorage.Downgrade(folder.RaftLogPath, node);
            console.Output.WriteLine($"{folder.RaftLogPath} has the previous format. Now start node {node} with the previous version.");
            return 0;
        }
        catch (Exception e) when (e is NodeLockedException or RaftStorageException or IOException or UnauthorizedAccessException)
        {
            console.Error.WriteLine(e.Message);
            return 1;
        }
    }
}
