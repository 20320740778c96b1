using DistDb.Node.Backups.ObjectStorage;
using DistDb.Node.Raft;

namespace DistDb.Node.Backups.Archive;

/// <summary>
/// Uploads the segments that <see cref="LogArchiver"/> has written to a local directory. They are on disk until the store has them, so an
/// outage only delays the upload. The newest segment stays in the directory, because the archiver continues after it.
/// </summary>
/// <param name="open">Opens the archive; called when it is first used.</param>
internal sealed class ArchiveUploader(string folder, Func<ObjectStore> open, TimeProvider time) : IDisposable
{
    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan _retryInterval = TimeSpan.FromSeconds(10);

    /// <summary>Interval at which a persistent failure is reported again.</summary>
    private static readonly TimeSpan _failureReportInterval = TimeSpan.FromMinutes(5);

    private readonly HashSet<string> _uploaded = [];
    private ObjectStore? _store;
    private StoreFeatures? _features;
    private long? _failureReportedAt;
    private long _uploadedIndex;
    private string? _uploadedEnd;

    /// <summary>Creates an uploader for an archive in an object store; null if the archive is a directory.</summary>
    public static ArchiveUploader? Create(LogArchiveOptions options, TimeProvider time) =>
        options.Location is { } location ? new(options.Folder, () => ObjectStore.Open(location, time), time) : null;

    /// <summary>The last entry in the archive; zero if not known yet.</summary>
    public LogIndex UploadedIndex => new(Interlocked.Read(ref _uploadedIndex));

    /// <summary>Called with the reason, and the number and size of the waiting segments, repeatedly while the archive fails.</summary>
    public Action<string, int, long> Failed { get; set; } = (_, _, _) => { };

    /// <summary>Called when all waiting segments were uploaded after a failure.</summary>
    public Action Recovered { get; set; } = () => { };

    /// <summary>Uploads segments when they are closed, until cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            while (true)
            {
                var isDone = await TryUploadAsync(cancellationToken);
                await Task.Delay(isDone ? _interval : _retryInterval, time, cancellationToken);
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // The node stops.
        }
    }

    /// <summary>Uploads the last segment. If this is cancelled, it happens at the next start.</summary>
    public async Task FinishAsync(CancellationToken cancellationToken = default)
    {
        try
        {
            await TryUploadAsync(cancellationToken);
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // The segment is on disk.
        }
    }

    public void Dispose() => _store?.Dispose();

    /// <summary>Uploads all closed segments. Returns false after a failure, which is reported.</summary>
    private async Task<bool> TryUploadAsync(CancellationToken cancellationToken)
    {
        if (!Directory.Exists(folder))
        {
            return true;
        }

        Queue<ArchiveSegment> waiting = [];
        try
        {
            // Before the segments are listed: an end in the store must never be ahead of its segments, or a restore takes them for lost.
            var end = Directory.GetFiles(folder).Where(f => LogEnd.TryParse(f) is not null).MaxBy(f => LogEnd.TryParse(f)!.TimeMs);
            var segments = ArchiveSegment.List(folder).OrderBy(s => s.First).ToList();
            waiting = new(segments.Where(s => !_uploaded.Contains(s.Path)));
            while (waiting.TryPeek(out var segment))
            {
                await UploadAsync(segment, cancellationToken);
                waiting.Dequeue();
                _uploaded.Add(segment.Path);
                Interlocked.Exchange(ref _uploadedIndex, segment.Last.Value);
            }

            foreach (var segment in segments.Where(s => segments.Exists(o => o.TimelineId == s.TimelineId && o.Last > s.Last)))
            {
                File.Delete(segment.Path);
                _uploaded.Remove(segment.Path);
            }

            await UploadEndAsync(Path.GetFileName(end), cancellationToken);
            if (_failureReportedAt is not null)
            {
                _failureReportedAt = null;
                Recovered();
            }

            return true;
        }
        catch (Exception e) when (e is not OperationCanceledException || !cancellationToken.IsCancellationRequested)
        {
            // No failure of an upload is a reason to stop the node: the segments are on disk.
            if (_failureReportedAt is not { } reportedAt || time.GetElapsedTime(reportedAt) >= _failureReportInterval)
            {
                _failureReportedAt = time.GetTimestamp();
                Failed(e.Message, waiting.Count, waiting.Sum(s => new FileInfo(s.Path) is { Exists: true } file ? file.Length : 0));
            }

            return false;
        }
    }

    /// <summary>Replaces this node's <see cref="LogEnd"/> in the store.</summary>
    private async Task UploadEndAsync(string? name, CancellationToken cancellationToken)
    {
        if (name is null || name == _uploadedEnd)
        {
            return;
        }

        _store ??= open();
        await _store.WriteAsync(name, [], cancellationToken);
        foreach (var earlier in await _store.ListAsync(LogEnd.NameStartOf(name), cancellationToken))
        {
            if (earlier != name)
            {
                await _store.DeleteAsync(earlier, cancellationToken);
            }
        }

        _uploadedEnd = name;
    }

    private async Task UploadAsync(ArchiveSegment segment, CancellationToken cancellationToken)
    {
        _store ??= open();
        _features ??= await StoreFeatures.CheckAsync(_store, cancellationToken);
        await using var file = new FileStream(segment.Path, FileMode.Open, FileAccess.Read, FileShare.Read | FileShare.Delete);
        await using var upload = _store.BeginUpload(Path.GetFileName(segment.Path), file.Length, outageMax: TimeSpan.Zero);
        await file.CopyToAsync(upload, cancellationToken);
        await upload.CompleteAsync(cancellationToken);
    }
}
