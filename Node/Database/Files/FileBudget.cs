using DistDb.Node.Engine;
using DistDb.Node.Machine.Disk;
using Microsoft.Data.Sqlite;
using SQLitePCL;

namespace DistDb.Node.Database.Files;

/// <summary>
/// Limits the time and memory of optional work on a backup. The tenant's schema decides what that work costs: a generated column that takes
/// 0.2 s per row makes an integrity check last for hours, while other databases wait for their backup or restore.
/// </summary>
internal sealed class FileBudget : IDisposable
{
    /// <summary>SQLite checks an ordinary file at least ten times as fast.</summary>
    private const double BytesPerSecond = 2 << 20;

    /// <summary>
    /// A row takes about ten SQLite instructions, and there are few allocations in between that could notice the time limit.
    /// </summary>
    private const int InstructionsBetweenLooks = 50;

    /// <summary>The time for a small file, which is enough on a busy machine.</summary>
    private static readonly TimeSpan _timeMin = TimeSpan.FromSeconds(5);

    private readonly TimeProvider _time;
    private readonly DatabaseOptions? _bounds;
    private readonly CancellationToken _cancellation;
    private readonly CancellationTokenSource _end;
    private readonly CancellationTokenRegistration _cancelling;

    /// <summary>Starts the time limit, which applies to all work together.</summary>
    /// <param name="path">The file, whose size determines the time.</param>
    /// <param name="isLimited">False if only the token ends the work.</param>
    /// <param name="cancellation">Cancels the work, also within a statement.</param>
    public FileBudget(string path, bool isLimited, CancellationToken cancellation)
    {
        (_time, _bounds, _cancellation) = (DiskAccount.RuntimeOf(path).Time, isLimited ? new() : null, cancellation);
        _end = new(
            isLimited ? _timeMin + TimeSpan.FromSeconds(new FileInfo(path).Length / BytesPerSecond) : Timeout.InfiniteTimeSpan,
            _time
        );
        _cancelling = cancellation.Register(_end.Cancel);
    }

    /// <summary>Whether some work was stopped. All later work is skipped.</summary>
    public bool IsSpent { get; private set; }

    /// <summary>Cancelled when the time limit is reached.</summary>
    public CancellationToken Ended => _end.Token;

    /// <summary>Runs statements on the calling thread. False if they were stopped or skipped.</summary>
    public bool TryRun(SqliteConnection connection, Action work)
    {
        var limits = new StatementLimits(share: null, _time);
        raw.sqlite3_progress_handler(connection.Handle, InstructionsBetweenLooks, _ => limits.IsCancelled ? 1 : 0, null);
        try
        {
            return TryRun(limits, work);
        }
        finally
        {
            raw.sqlite3_progress_handler(connection.Handle, 0, null, null);
        }
    }

    /// <inheritdoc cref="TryRun(SqliteConnection, Action)"/>
    /// <param name="work">Runs the statements.</param>
    public bool TryRun(StatementLimits limits, Action work)
    {
        limits.Set(Timeout.InfiniteTimeSpan, Ended, _bounds);
        limits.Arm();
        try
        {
            if (!IsSpent)
            {
                work();
            }
        }
        catch (Exception e) when (e is SqliteException or StorageFailedException && IsOver())
        {
            // The limit has interrupted a statement, or refused its memory.
        }
        finally
        {
            IsSpent |= IsOver();
            limits.Disarm();
            limits.Clear();
        }

        _cancellation.ThrowIfCancellationRequested();
        return !IsSpent;

        bool IsOver() => _end.IsCancellationRequested || limits.Exceeded is not null;
    }

    public void Dispose()
    {
        _cancelling.Dispose();
        _end.Dispose();
    }
}
