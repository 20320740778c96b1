using DistDb.Node.Backups.ObjectStorage;
using DistDb.Node.Commands;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Raft;

namespace DistDb.Node.Backups.Archive;

/// <summary>
/// Makes sure that the archive contains the same writes as the cluster's log, before a node adds to it. They differ if the nodes run
/// on old copies of their directories, such as a restored disk snapshot or a clone of another cluster. The archive would then mix two
/// histories, and a restore would get some rows of each. So the cluster begins a new timeline instead (docs/design/backups.md). Not thread
/// safe.
/// </summary>
internal sealed class ArchiveCheck(LogArchiveOptions options, NodeId node, ITimelineGuard guard)
{
    private Guid? _checked;

    // What remains to be compared while this node has not reached it. With a new list each time, a lagging node never would.
    private (Guid Timeline, Queue<NodeArchive> Archives)? _remaining;

    /// <summary>The cluster's timeline if the node may archive under it; otherwise null.</summary>
    public Timeline? Timeline => guard.Current is { } current && current.Id == _checked ? current : null;

    /// <summary>Compares the archive with the log, unless that is done. Call it again while <see cref="Timeline"/> is null.</summary>
    /// <exception cref="IOException">The archive cannot be read, or the cluster has not accepted the new timeline.</exception>
    /// <exception cref="UnauthorizedAccessException">The archive cannot be read.</exception>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        if (guard.Current is not { } current || current.Id == _checked)
        {
            return;
        }

        using var downloads = OpenDownloads(cancellationToken);
        if (_remaining?.Timeline != current.Id)
        {
            // The segments of other nodes count too. This node may have been stopped before it had archived any of the abandoned writes.
            var found =
                from segment in List(downloads, ArchiveSegment.NameStartOf(current.Id))
                orderby segment.Node.Value
                group segment by segment.Node into segments
                let newest = segments.MaxBy(segment => segment.Last)
                select new NodeArchive([.. segments], newest, LastWriteIn(newest, newest.Last, downloads));
            _remaining = (current.Id, new(found));
        }

        for (var archives = _remaining.Value.Archives; archives.TryPeek(out var archive); archives.Dequeue())
        {
            switch (await guard.ContainsAsync(archive.Newest.Last.Value, archive.LastWrite, cancellationToken))
            {
                case null:
                    return;
                case false:
                    _remaining = null;
                    await BranchAsync(current, archive, downloads, cancellationToken);
                    return;
            }
        }

        (_checked, _remaining) = (current.Id, null);
    }

    /// <summary>
    /// Makes the next <see cref="RunAsync"/> compare again if the archive already has a segment like the one that this node is about to
    /// close. A node with the same id on a copy of its directory has then written it.
    /// </summary>
    /// <inheritdoc cref="RunAsync" path="/exception"/>
    public void LookForRival(LogIndex first, CancellationToken cancellationToken)
    {
        using var downloads = OpenDownloads(cancellationToken);
        if (_checked is { } id && List(downloads, $"{ArchiveSegment.NameStartOf(id, node)}{first}-").Count > 0)
        {
            _checked = null;
        }
    }

    /// <summary>Begins a new timeline after the last entry that the log has in common with the segments of one node.</summary>
    private async Task BranchAsync(Timeline current, NodeArchive archive, ArchiveDownloads downloads, CancellationToken cancellationToken)
    {
        // Once two logs differ, they never agree again, so a binary search finds their last common entry.
        var (segments, newest, _) = archive;
        var (common, different) = (Math.Min(guard.BaseIndex, newest.Last.Value - 1), newest.Last.Value);
        while (different - common > 1)
        {
            var middle = common + ((different - common) / 2);
            (common, different) = await ContainsAsync(new(middle)) == true ? (middle, different) : (common, middle);
        }

        await guard.BranchAsync(current, common, newest.Location, cancellationToken);

        // An entry that the archive lacks counts as different. That only makes the branch earlier than it had to be.
        async Task<bool?> ContainsAsync(LogIndex index) =>
            segments.Find(segment => segment.First.Previous <= index && index <= segment.Last) is { } segment
                ? await guard.ContainsAsync(index.Value, LastWriteIn(segment, index, downloads), cancellationToken)
                : false;
    }

    /// <summary>Null if the segment cannot be used, for example without its key. That must not stop the archive for ever.</summary>
    private static long? LastWriteIn(ArchiveSegment segment, LogIndex index, ArchiveDownloads downloads)
    {
        try
        {
            using var reader = new ArchiveSegmentReader(segment, downloads);
            return reader.LastWriteAt(index);
        }
        catch (Exception e) when (ArchiveSegmentReader.Explain(segment, e) is { } failure)
        {
            return failure.InnerException is ObjectStoreException { IsTransient: true, IsDamage: false }
                ? throw new IOException(failure.Message, failure)
                : null;
        }
    }

    private ArchiveDownloads OpenDownloads(CancellationToken cancellationToken)
    {
        // A process that was killed may have left it.
        var folder = Path.Combine(options.DraftFolder, $".check-node{node}");
        FileRemoval.DeleteFolderIfExists(folder);
        return new(folder, options.Keys, cancellationToken);
    }

    private List<ArchiveSegment> List(ArchiveDownloads downloads, string start) =>
        options.Location is null && !Directory.Exists(options.Folder) ? [] : downloads.List(options.Target, start).Segments;

    /// <summary>The segments that one node has written, and the checksum of the last write in them.</summary>
    private sealed record NodeArchive(List<ArchiveSegment> Segments, ArchiveSegment Newest, long? LastWrite);
}
