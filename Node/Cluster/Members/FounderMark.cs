using DistDb.Node.Database.Files;
using DistDb.Node.Storage;

namespace DistDb.Node.Cluster.Members;

/// <summary>
/// Remembers that a node has founded a cluster alone. Such a node cannot tell a new cluster from a new disk, because its command line lists
/// no other node. Its cluster may therefore have existed already, with nodes that joined later and were not reachable
/// (docs/design/membership.md).
/// <code>
/// founded   empty; exists from the founding until the node finds an older cluster, or is recovered
/// split     why the node has stopped; it does not start while this exists
/// </code>
/// </summary>
internal sealed class FounderMark(NodeFolder folder)
{
    private readonly Lock _lock = new();

    private string FoundedPath => Path.Combine(folder.Path, "founded");

    private string SplitPath => Path.Combine(folder.Path, "split");

    /// <summary>Checks the marker files at startup. Markers that belong to an earlier log are deleted.</summary>
    /// <exception cref="RaftStorageException">
    /// The node has stopped because of an older cluster, and no operator has decided yet.
    /// </exception>
    public void Open(RaftStorage log)
    {
        if (log.IsVotingSuspended)
        {
            Clear();
        }
        else if (File.Exists(SplitPath))
        {
            throw new RaftStorageException(File.ReadAllText(SplitPath));
        }
    }

    /// <summary>Records that the node founds a cluster now. The record is on disk when this returns.</summary>
    /// <exception cref="IOException">The disk failed.</exception>
    public void Set() => DurableFile.Write(FoundedPath, "");

    /// <summary>Deletes the marks, because the node's cluster is the right one.</summary>
    public void Clear()
    {
        File.Delete(FoundedPath);
        File.Delete(SplitPath);
    }

    /// <summary>Handles a node of another cluster that has this node as a member, with an earlier log. Thread safe.</summary>
    /// <param name="address">Its URL.</param>
    /// <returns>Why this node must stop; null if it is not a founder.</returns>
    /// <exception cref="IOException">The disk failed.</exception>
    public string? OnClaim(int peer, string address)
    {
        lock (_lock)
        {
            if (!File.Exists(FoundedPath))
            {
                return null;
            }

            var reason =
                $"This node started a new cluster from an empty directory, but node {peer} at {address} lists it as a member of an older "
                + $"cluster. Its files are kept unchanged in {folder.Path}, with the writes that only the new cluster has. To return "
                + $"to the older cluster, start this node once with --rebuild --join {address}. To keep the "
                + $"new one, delete {SplitPath}.";

            // Otherwise a service manager would restart the node, and it would accept writes until that peer connects again.
            DurableFile.Write(SplitPath, reason);
            File.Delete(FoundedPath);
            return reason;
        }
    }
}
