using DistDb.Node.Database;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Storage;

namespace DistDb.Node.Backups.Archive;

/// <summary>Archives the log while the node runs (docs/design/backups.md).</summary>
internal sealed partial class LogArchiving : IDisposable
{
    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(1);

    /// <summary>Short, because the node is stopping, or because a segment waits to be closed.</summary>
    private static readonly TimeSpan _storeWaitMax = TimeSpan.FromSeconds(3);

    /// <summary>Enough to close a segment at the next tick, and to upload it.</summary>
    private static readonly TimeSpan _requestWaitMax = TimeSpan.FromSeconds(10);

    private readonly RaftStorage _storage;
    private readonly ILogger _logger;
    private readonly TimeProvider _time;
    private readonly TimelineGuard _guard;
    private readonly ArchiveCheck _check;
    private readonly LogArchiver _archiver;
    private readonly DiskAccount _disk;
    private readonly ArchiveUploader? _uploader;
    private readonly LogArchiveOptions _options;

    // Null for an object store, which cannot be mistaken for a directory on the node's own disk.
    private readonly LocationMemory? _memory;
    private bool _hasVanished;
    private volatile FailureStatus? _writeFailure;
    private volatile FailureStatus? _uploadFailure;
    private volatile FailureStatus? _checkFailure;
    private volatile bool _isChecking = true;

    public LogArchiving(
        NodeFolder folder,
        LogArchiveOptions options,
        RaftStorage storage,
        DatabaseSet databases,
        Func<LogIndex> findLast,
        TimelineGuard guard,
        NodeRuntime runtime,
        ILogger logger
    )
    {
        var (self, time) = (folder.Node, runtime.Time);
        _memory = options.Location is null ? new(folder.UsedArchivePath, Path.GetFullPath(options.Folder)) : null;
        (_storage, _time, _logger, _options) = (storage, time, logger, options);
        (_guard, _check) = (guard, new(options, self, guard));

        // The archive may be on the node's disk.
        _disk = DiskAccount.Open(options.Folder, "the archive", runtime);
        Room = new(options, storage, databases, _disk);
        _archiver = new(options, self, storage, findLast, () => _check.Timeline, index => databases.FingerprintAt(index.Value), time)
        {
            Began = first =>
            {
                // The first segment is closed at once, so that an operator can rehearse a restore of a new cluster.
                _archiver!.Request(first);
                LogArchiveBegan(options.Target, first);
            },
            GapFound = (first, last) => LogArchiveGap(options.Target, first, last),
            Failed = reason =>
            {
                _writeFailure = new(time.GetUtcNow(), reason.TrimEnd('.'), IsResolved: false);
                LogArchiveFailed(options.Folder, reason.TrimEnd('.'), _storage.EntryBytes >> 20);
            },
            Recovered = () =>
            {
                _writeFailure = FailureStatus.Resolve(_writeFailure);
                LogArchiveRecovered(options.Folder);
            },
        };
        _uploader = ArchiveUploader.Create(options, time);
        if (_uploader is not null)
        {
            _uploader.Failed = (error, count, bytes) =>
            {
                var reason = FailureStatus.ReasonOf(options.Target, error);
                _uploadFailure = new(time.GetUtcNow(), reason, IsResolved: false);
                LogUploadFailed(options.Target, reason, count, bytes >> 20, options.Folder);
            };
            _uploader.Recovered = () =>
            {
                _uploadFailure = FailureStatus.Resolve(_uploadFailure);
                LogUploadRecovered(options.Target);
            };
        }
    }

    /// <summary>Keeps room for the backup that prunes the archive.</summary>
    public ArchiveRoom Room { get; }

    /// <inheritdoc cref="LogArchiver.ArchivedIndex"/>
    public LogIndex ArchivedIndex => _archiver.ArchivedIndex;

    /// <summary>
    /// The last entry in the archive. For an archive in an object store, <see cref="ArchivedIndex"/> also includes segments on this node's
    /// disk.
    /// </summary>
    public LogIndex StoredIndex => _uploader?.UploadedIndex ?? ArchivedIndex;

    /// <summary>The archive's current state. Thread safe.</summary>
    public ArchiveView View =>
        new(
            _options.Target,
            _options.Interval,
            StoredIndex,
            new[] { _writeFailure, _uploadFailure, _checkFailure }.OfType<FailureStatus>().MaxBy(f => (!f.IsResolved, f.At))
        );

    /// <summary>Whether the archive can be read, but has not been compared with the log yet. Thread safe.</summary>
    public bool IsChecking => _isChecking;

    /// <summary>Archives what is applied, until cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var uploading = _uploader?.RunAsync(cancellationToken) ?? Task.CompletedTask;
        using var timer = new PeriodicTimer(_interval, _time);

        // Until the first tick, a fast client could otherwise write as if no backup needed room.
        Room.Measure();
        try
        {
            while (await timer.WaitForNextTickAsync(cancellationToken))
            {
                await ConfirmEndAsync(cancellationToken);

                // A segment that is closed without the check could overlap one of another cluster with the same timeline.
                var isDue = _archiver.IsDue;
                await CheckAsync(isDue, cancellationToken);
                Sweep(isLast: false, isDue);
                if (uploading.IsFaulted)
                {
                    // An internal error, which stops the node.
                    break;
                }
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // The node stops.
        }

        await uploading;
    }

    /// <summary>Asks a majority where the log ends now, for at most a second. Thread safe.</summary>
    public async Task ConfirmEndAsync(CancellationToken cancellationToken) =>
        _archiver.ConfirmedEnd = await _guard.ConfirmEndAsync(cancellationToken) ?? _archiver.ConfirmedEnd;

    /// <summary>
    /// Archives the entries up to an index without waiting for the interval, so that a restore can use them. It gives up if the archive
    /// fails or is slow; the restore then says where the archive ends. Thread safe.
    /// </summary>
    public async Task ArchiveAsync(LogIndex index, CancellationToken cancellationToken)
    {
        var began = _time.GetTimestamp();
        while (StoredIndex < index && View.LastFailure is not { IsResolved: false } && _time.GetElapsedTime(began) < _requestWaitMax)
        {
            _archiver.Request(index);
            await Task.Delay(_interval / 10, _time, cancellationToken);
        }
    }

    /// <summary>Archives the remaining entries. Call it after the node has stopped applying entries.</summary>
    public async Task FinishAsync()
    {
        using (var timeout = new CancellationTokenSource(_storeWaitMax, _time))
        {
            try
            {
                await CheckAsync(isClosing: true, timeout.Token);
            }
            catch (OperationCanceledException)
            {
                // The log keeps the entries until the next start.
            }
        }

        Sweep(isLast: true);
        if (_uploader is not null)
        {
            using var timeout = new CancellationTokenSource(_storeWaitMax, _time);
            await _uploader.FinishAsync(timeout.Token);
        }
    }

    public void Dispose()
    {
        _archiver.Dispose();
        _uploader?.Dispose();
        _disk.Dispose();
    }

    /// <summary>Compares the archive with the log when the node starts or the timeline changes, and looks for a second writer.</summary>
    private async Task CheckAsync(bool isClosing, CancellationToken cancellationToken)
    {
        try
        {
            if (isClosing)
            {
                using var timeout = _time.DeadlineAfter(_storeWaitMax).CancelAfter(cancellationToken);
                _check.LookForRival(ArchivedIndex.Next, timeout.Token);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or OperationCanceledException)
        {
            // An outage of the store must not stop the archive on this node's disk. Writing or uploading the segment reports it.
        }

        try
        {
            // A network share can also be unmounted while the node runs, which leaves an empty directory on the node's own disk.
            _hasVanished = true;
            _memory?.Observe(hasFiles: Directory.Exists(_options.Folder) && Directory.EnumerateFiles(_options.Folder).Any());
            _hasVanished = false;

            await _check.RunAsync(cancellationToken);
            (_checkFailure, _isChecking) = (FailureStatus.Resolve(_checkFailure), _check.Timeline is null);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            var reason = FailureStatus.ReasonOf(_options.Target, e.Message);
            if (_checkFailure is not { IsResolved: false })
            {
                LogCheckFailed(_options.Target, reason);
            }

            (_checkFailure, _isChecking) = (new(_time.GetUtcNow(), reason, IsResolved: false), false);
        }
    }

    /// <summary>Archives new entries while the disk has room for writes. After that, the log keeps the few entries that follow.</summary>
    private void Sweep(bool isLast, bool wasDue = true)
    {
        if (!_hasVanished)
        {
            // This comes first, because the backlog of a node that has just started could take the room of the next backup.
            Room.Measure();
            using var scope = new DiskScope(DiskUse.Write);
            var takenBytes = Room.TakenBytes;
            _archiver.Sweep(isLast, wasDue);
            Room.NoteCopied(takenBytes);
        }
    }

    [LoggerMessage(
        EventId = 450,
        Level = LogLevel.Information,
        Message = "The log archive in {Folder} begins at entry {First}. It requires a backup from that entry or later; "
            + "create one now if there is none."
    )]
    private partial void LogArchiveBegan(string folder, LogIndex first);

    [LoggerMessage(
        EventId = 451,
        Level = LogLevel.Warning,
        Message = "The log archive in {Folder} is missing entries {First} to {Last}, because this node received a snapshot instead. To "
            + "restore to a later point, use a new backup, or another node's archive."
    )]
    private partial void LogArchiveGap(string folder, LogIndex first, LogIndex last);

    [LoggerMessage(
        EventId = 452,
        Level = LogLevel.Warning,
        Message = "The log archive in {Folder} cannot be written: {Reason}. No data is lost: the log keeps all "
            + "entries that are not archived, and grows (now {LogMiB} MiB). Free disk space or check the "
            + "directory's permissions; to stop archiving, start the node without --archive."
    )]
    private partial void LogArchiveFailed(string folder, string reason, long logMiB);

    [LoggerMessage(
        EventId = 453,
        Level = LogLevel.Information,
        Message = "The log archive in {Folder} can be written again; no entries are missing."
    )]
    private partial void LogArchiveRecovered(string folder);

    [LoggerMessage(
        EventId = 454,
        Level = LogLevel.Warning,
        Message = "The log archive cannot be uploaded to {Target}: {Reason}. No data is lost: {Count} files ({MiB} MiB) wait in {Folder}. "
            + "Retrying; make sure that the disk has enough space."
    )]
    private partial void LogUploadFailed(string target, string reason, int count, long miB, string folder);

    [LoggerMessage(
        EventId = 455,
        Level = LogLevel.Information,
        Message = "All waiting files of the log archive were uploaded to {Target}."
    )]
    private partial void LogUploadRecovered(string target);

    [LoggerMessage(
        EventId = 469,
        Level = LogLevel.Warning,
        Message = "The log archive in {Target} cannot be continued yet: {Reason}. No data is lost: the log keeps all entries that are not "
            + "archived, and grows. Retrying; make sure that the disk has enough space."
    )]
    private partial void LogCheckFailed(string target, string reason);
}
