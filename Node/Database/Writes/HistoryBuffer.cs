using DistDb.Node.Commands;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// Committed entries that the query history does not contain yet. Entries that follow each other closely share one commit of the history.
/// The rows do not depend on this, so they are the same on all replicas. After a crash, the missing ones are created from the log (ADR 32).
/// <para>Only the writing thread may use it, except for members that are marked as thread safe.</para>
/// </summary>
internal sealed class HistoryBuffer(DatabaseCache databases)
{
    /// <summary>With this many writes, the buffer is due immediately. Their rows delay the next entry by a few milliseconds.</summary>
    public const int WritesMax = 500;

    private readonly List<(EntryContext Context, WriteBatch Batch)> _entries = [];
    private volatile PendingFlush? _written;
    private long _dueAtMs;
    private int _writeCount;
    private long _lastIndex = -1;
    private long _lastAtMs;
    private int _pauseCount;

    /// <summary>Raised on a reader's thread when <see cref="DueIn"/> has become earlier.</summary>
    public event Action? Requested;

    /// <summary>The time until <see cref="Flush"/> must be called, at least zero; null if the buffer is empty.</summary>
    public TimeSpan? DueIn =>
        _entries.Count == 0 ? null
        : _written is { IsRequested: true } || _writeCount >= WritesMax ? TimeSpan.Zero
        : TimeSpan.FromMilliseconds(Math.Max(0, _dueAtMs - Environment.TickCount64));

    /// <summary>Whether the history contains all committed entries. Thread safe.</summary>
    public bool IsEmpty => _written is null;

    private long DelayMs => (long)databases.Options.HistoryDelay.TotalMilliseconds;

    /// <summary>Adds entries that were just committed to the other databases. Flushes unless more are likely to follow.</summary>
    /// <param name="entries">Those with rows for the history; may be empty.</param>
    /// <param name="mayWait">False after an operation, because it can close or read all files.</param>
    /// <inheritdoc cref="DatabaseWriter.Commit" path="/exception"/>
    public void Add(List<(EntryContext Context, WriteBatch Batch)> entries, bool mayWait)
    {
        var now = Environment.TickCount64;
        var followsClosely = entries.Count > 0 && entries[0].Context.Index == _lastIndex + 1 && now - _lastAtMs < DelayMs;
        if (entries.Count > 0)
        {
            (_lastIndex, _lastAtMs) = (entries[^1].Context.Index, now);
            _dueAtMs = _entries.Count == 0 ? now + DelayMs : _dueAtMs;
            _writeCount += entries.Sum(e => e.Batch.Writes.Count);
            _entries.AddRange(entries);
            _written ??= new();
        }

        if (!mayWait || !followsClosely || Volatile.Read(ref _pauseCount) > 0)
        {
            Flush();
        }
    }

    /// <summary>Makes the current entries due. Completes when they are written or abandoned. Thread safe.</summary>
    public Task RequestFlushAsync()
    {
        if (_written is not { } written)
        {
            return Task.CompletedTask;
        }

        written.IsRequested = true;
        Requested?.Invoke();
        return written.Task;
    }

    /// <summary>Until <see cref="Resume"/>, each <see cref="Add"/> flushes the buffer. Thread safe.</summary>
    public void Pause() => Interlocked.Increment(ref _pauseCount);

    /// <summary>Ends one <see cref="Pause"/>. Thread safe.</summary>
    public void Resume() => Interlocked.Decrement(ref _pauseCount);

    /// <summary>Writes all entries to the history in one commit.</summary>
    /// <inheritdoc cref="DatabaseWriter.Commit" path="/exception"/>
    public void Flush()
    {
        if (_entries.Count == 0)
        {
            return;
        }

        var name = DatabaseName.HistoryQuery.Value;
        var writer = databases.Get(name).Writer;

        // After a crash, the history can be ahead of the other files.
        _entries.RemoveAll(e => e.Context.Index <= writer.AppliedIndex);
        if (_entries.Count > 0)
        {
            writer.Begin(_entries[^1].Context with { ChangesBytesMax = null });
            writer.History!.Add(_entries);
            databases.MarkUnconfirmed(name);
            writer.Commit();
        }

        Clear();
    }

    /// <summary>Ends all waits, because the entries will not be written.</summary>
    public void Abandon() => _written?.TrySetResult();

    /// <summary>Removes all entries, and ends all waits.</summary>
    public void Clear()
    {
        _entries.Clear();
        _writeCount = 0;
        Interlocked.Exchange(ref _written, null)?.TrySetResult();
    }

    private sealed class PendingFlush() : TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)
    {
        /// <summary>Whether a reader waits for it.</summary>
        public bool IsRequested
        {
            get => Volatile.Read(ref field);
            set => Volatile.Write(ref field, value);
        }
    }
}
