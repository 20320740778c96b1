using System.CommandLine;
using DistDb.Node.Backups.Recovery;
using DistDb.Node.Engine;
using DistDb.Node.Host;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Machine.Settings;
using DistDb.Node.Raft;
using DistDb.Node.Storage;

namespace DistDb.Tools.NodeCommands;

/// <summary>
/// The command <c>recover &lt;id&gt; &lt;n&gt; --force</c>, for a permanent loss of the majority: makes a stopped node the only member of a
/// new cluster. Shows the node's state and asks for confirmation before it changes anything.
/// </summary>
internal static class RecoverCommand
{
    /// <param name="count">The initial number of nodes, excluding the master.</param>
    public static Command Create(Argument<int> id, Argument<int> count)
    {
        var location = new LocationOptionGroup();
        var force = new Option<bool>("--force") { Description = "Required, to confirm that the other nodes are permanently lost." };
        var yes = new Option<bool>("--yes") { Description = "Do not ask for confirmation." };
        var command = new Command(
            "recover",
            """
            Start a new cluster with the data of one stopped node, after a majority was permanently lost

            The node becomes the only member and the master. Writes that only the other nodes have are lost.
            """
        )
        {
            id,
            count,
            force,
            yes,
        };
        command.AddRange(location.All);
        command.SetAction(parsed =>
        {
            var (output, error) = (parsed.InvocationConfiguration.Output, parsed.InvocationConfiguration.Error);
            try
            {
                var place = location.Read(parsed, new(parsed.GetValue(id)), parsed.GetValue(count), Uri.UriSchemeHttp);
                return Run(place, parsed.GetValue(force), parsed.GetValue(yes), output, error);
            }
            catch (SettingsException e)
            {
                error.WriteLine(e.Message);
                return 2;
            }
        });
        return command;
    }

    /// <summary>Returns exit code 0 if successful, 1 if not, and 2 for wrong usage.</summary>
    private static int Run(NodeLocation place, bool isForced, bool isConfirmed, TextWriter output, TextWriter error)
    {
        var path = NodeFolder.PathOf(place.DataFolder, place.Id);
        if (!Directory.Exists(path))
        {
            error.WriteLine(
                $"The directory {path} does not exist. Specify the id and the data directory (--data) of a node of the cluster."
            );
            return 2;
        }

        try
        {
            PrivateFiles.RestrictNewFiles();
            var folder = new NodeFolder(place.DataFolder, place.Id);
            var found = ClusterRecovery.Inspect(folder);
            Describe(found, place, output);
            if (!isForced)
            {
                error.WriteLine("Nothing was changed. If the other nodes are permanently lost, add --force.");
                return 2;
            }

            if (!isConfirmed && !Confirm(place.Id, output))
            {
                error.WriteLine("Nothing was changed.");
                return 1;
            }

            var initial = Membership.OfVoters(place.Nodes);
            var done = ClusterRecovery.Recover(folder, place.Addresses[place.Id].GetLeftPart(UriPartial.Authority), initial);
            output.WriteLine(
                $"Node {place.Id} is now the only member and the master of the new cluster {done.NewClusterId}. Start it as before."
            );
            output.WriteLine(
                "Then start each of the other nodes once with --rebuild and --join <address of this node>, with or without its old files."
            );
            return 0;
        }
        catch (Exception e)
            when (e is NodeLockedException or RaftStorageException or StorageFailedException or IOException or UnauthorizedAccessException)
        {
            error.WriteLine(e.Message);
            return 1;
        }
    }

    private static void Describe(RecoverySummary found, NodeLocation place, TextWriter output)
    {
        var others = (found.OldMembership ?? Membership.OfVoters(place.Nodes)).Members.Where(m => m.Id != found.Node).ToList();
        output.WriteLine($"Node {found.Node} in {NodeFolder.PathOf(place.DataFolder, place.Id)}");
        output.WriteLine($"  cluster     {(found.OldClusterId is { } id ? id.ToString() : "unknown")}");
        output.WriteLine($"  log         ends at entry {found.LastIndex} of term {found.LastTerm}");
        output.WriteLine(
            $"  data        at entry {found.AppliedIndex}; the recovery applies the remaining log entries, acknowledged or not"
        );
        if (found.MissingDatabases.Count > 0)
        {
            output.WriteLine(
                $"  missing     {string.Join(", ", found.MissingDatabases)}; these databases stay unusable until they are restored"
            );
        }

        output.WriteLine(
            "  removed     "
                + $"{(others.Count == 0 ? "no nodes" : string.Join(", ", others.Select(o => $"node {o.Id} {o.Address}".TrimEnd())))}"
        );
        output.WriteLine(
            "Writes that only the other nodes have are lost. If several nodes survived, recover the one whose log "
                + "ends with the highest term, and then the highest entry."
        );
    }

    private static bool Confirm(NodeId id, TextWriter output)
    {
        output.Write($"Type \"node {id}\" to continue: ");
        output.Flush();
        return Console.In.ReadLine()?.Trim() == $"node {id}";
    }
}
