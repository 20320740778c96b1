using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Machine.Disk;

namespace DistDb.Node.Cluster;

/// <summary>
/// Determines whether a disk is busy or dead when a file operation takes a long time, by forcing a write to the log. On a busy disk, that
/// write completes. On a dead disk, it blocks the Raft loop, so the heartbeats stop after a second and another node becomes the leader
/// (<see cref="HeartbeatRepeater"/>). Without the probe, a leader whose write is waiting for a database file would never touch its log, and
/// would remain the leader forever.
/// <para>It has its own timer, because the other periodic work uses the disk.</para>
/// </summary>
internal sealed partial class DiskProbe : IDisposable
{
    /// <summary>Each probe costs a sync, which a busy disk can hardly afford.</summary>
    private const int ProbeIntervalTicks = 5;

    private readonly DiskAccount _disk;
    private readonly RaftLoop _raft;
    private readonly ILogger _logger;
    private readonly ITimer _timer;
    private readonly Lock _lock = new();
    private int _pauseTicks;
    private bool _wasHanging;

    /// <summary>Starts the timer.</summary>
    public DiskProbe(DiskAccount disk, RaftLoop raft, TimeProvider time, ILogger logger)
    {
        (_disk, _raft, _logger) = (disk, raft, logger);
        _timer = time.CreateTimer(_ => Tick(), null, DiskWatch.TickInterval, DiskWatch.TickInterval);
    }

    public void Dispose() => _timer.Dispose();

    private void Tick()
    {
        lock (_lock)
        {
            _disk.Watch.Tick();
            if (_disk.Watch.Age == TimeSpan.Zero)
            {
                _pauseTicks = 0;
            }
            else if (--_pauseTicks < 0)
            {
                _pauseTicks = ProbeIntervalTicks;
                _raft.ProbeDisk();
            }

            var isHanging = _disk.Watch.IsHanging;
            if (isHanging && !_wasHanging)
            {
                LogHangs(_disk.Folder, (int)_disk.Watch.Age.TotalSeconds);
            }
            else if (_wasHanging && !isHanging)
            {
                LogResponds(_disk.Folder);
            }

            _wasHanging = isHanging;
        }
    }

    [LoggerMessage(
        EventId = 448,
        Level = LogLevel.Error,
        Message = "The disk of {Folder} hangs: a file operation has been blocked for {Seconds} s. This node is not ready, and resumes "
            + "automatically if the disk recovers. Check the disk and the kernel log."
    )]
    private partial void LogHangs(string folder, int seconds);

    [LoggerMessage(EventId = 449, Level = LogLevel.Information, Message = "The disk of {Folder} responds again.")]
    private partial void LogResponds(string folder);
}
