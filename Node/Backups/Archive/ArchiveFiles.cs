using DistDb.Node.Backups.ObjectStorage;

namespace DistDb.Node.Backups.Archive;

/// <summary>
/// The segments in the archive of a running node. All methods throw an <see cref="IOException"/> or an
/// <see cref="UnauthorizedAccessException"/> if it cannot be used.
/// </summary>
internal sealed class ArchiveFiles(LogArchiveOptions options) : IDisposable
{
    private readonly ObjectStore? _store = options.Location is { } location ? ObjectStore.Open(location, TimeProvider.System) : null;

    /// <summary>The segments of some timelines, in no particular order.</summary>
    public async Task<IReadOnlyList<ArchiveSegment>> ListAsync(Func<Guid, bool> includes, CancellationToken cancellationToken)
    {
        var all =
            _store is not null ? ArchiveSegment.Find(await _store.ListAsync(ArchiveSegment.NameStart, cancellationToken))
            : Directory.Exists(options.Folder) ? ArchiveSegment.List(options.Folder)
            : [];
        return [.. all.Where(s => includes(s.TimelineId))];
    }

    /// <summary>
    /// Deletes the segments of a timeline that end before an entry. Each node's newest segment stays, because the node continues after it.
    /// </summary>
    public async Task DeleteBeforeAsync(Guid timelineId, long index, CancellationToken cancellationToken)
    {
        var segments = await ListAsync(id => id == timelineId, cancellationToken);
        var older = segments.GroupBy(s => s.Node).SelectMany(own => own.OrderBy(s => s.Last).SkipLast(1));
        foreach (var segment in older.Where(s => s.Last.Value < index))
        {
            if (_store is null)
            {
                File.Delete(segment.Path);
            }
            else
            {
                await _store.DeleteAsync(segment.Path, cancellationToken);
            }
        }
    }

    public void Dispose() => _store?.Dispose();
}
