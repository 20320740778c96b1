using DistDb.Node.Machine.Platform;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Requests;

namespace DistDb.Node.Api.Status;

/// <summary>Reads the state of this node's machine. Thread safe.</summary>
/// <param name="monitor">Measures the files.</param>
/// <param name="directory">The tokens, which may expire.</param>
/// <param name="certificateExpiresAt">Returns when the current certificate expires; null without TLS.</param>
/// <param name="instruments">The durations of disk syncs.</param>
internal sealed class MachineMonitor(
    LocalDatabases local,
    INodeMonitor monitor,
    TokenDirectory directory,
    Func<DateTimeOffset?> certificateExpiresAt,
    NodeInstruments instruments,
    MachineSettings settings,
    TimeProvider time
)
{
    /// <summary>Nodes report their status several times a second; directories and limits are read less often.</summary>
    private static readonly TimeSpan _readInterval = TimeSpan.FromSeconds(10);

    private readonly Lock _lock = new();
    private MachineStatus? _last;
    private long _readAt;

    /// <summary>The current state. Some values can be a few seconds old.</summary>
    public MachineStatus Describe(NodeView view)
    {
        var room = view.DiskRoom;
        lock (_lock)
        {
            if (_last is null || time.GetElapsedTime(_readAt) >= _readInterval)
            {
                (_last, _readAt) = (Read(), time.GetTimestamp());
            }

            return _last with
            {
                DiskFreeBytes = room.IsKnown ? Math.Max(0, room.FreeBytes) : null,
                DiskReserveBytes = room.ReserveBytes,
                DiskKeptBytes = room.KeptBytes,
                IsDiskStalled = room.IsStalled,
                IsDiskHanging = view.IsDiskHanging,
                LogAheadS = monitor.LogLeadMs / 1000.0,
                Time = time.GetUtcNow(),
                LogSyncMs = instruments.LogSyncMs,
                TokenExpiresAt = FindTokenExpiry(time.GetUtcNow()),
                ValidTokenCount = directory.Current?.CountValid(time.GetUtcNow().ToUnixTimeMilliseconds()),
            };
        }
    }

    private MachineStatus Read() =>
        new()
        {
            Time = time.GetUtcNow(),
            DiskFreeBytes = null,
            LogSyncMs = instruments.LogSyncMs,
            OpenFiles = Try(HostSystem.Current.CountOpenFiles),
            OpenFilesMax = HostSystem.Current.FindOpenFilesMax(),
            CertificateExpiresAt = certificateExpiresAt(),
            DatabaseBytes = local.TotalBytes,
            LargestWalBytes = monitor.MeasureStorage().LargestWalBytes,
            Settings = settings.Common,
            IsOnNetwork = settings.IsOnNetwork,
            HasBackupKey = settings.HasBackupKey,
            ReadableSecrets = [.. settings.SecretFiles.Where(path => Try<bool>(() => PrivateFiles.IsReadableByAll(path)) == true)],
        };

    /// <summary>When the next token expires.</summary>
    private DateTimeOffset? FindTokenExpiry(DateTimeOffset now) =>
        directory.Current?.ExpiringFrom(now.ToUnixTimeMilliseconds() + 1).FirstOrDefault()?.ExpiresMs is { } ms
            ? DateTimeOffset.FromUnixTimeMilliseconds(ms)
            : null;

    /// <summary>Null if the operating system does not provide the value.</summary>
    private static T? Try<T>(Func<T?> read)
        where T : struct
    {
        try
        {
            return read();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }
}
