using DistDb.Node.Commands;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// Committed entries that the query history does not contain yet. Entries that follow each other closely share one commit of the history.
/// The rows do not depend on this, so they are the same on all replicas. After a crash, the missing ones are created from the log (ADR 32).
/// <para>Only the writing thread may use it, except for members that are marked as thread safe.</para>
/// </summary>
internal sealed class HistoryBuffer(DatabaseCache databases)
{
    private readonly List<(EntryContext Context, WriteBatch Batch)> _entries = [];
    private volatile TaskCompletionSource? _written;
    private long _lastIndex = -1;
    private long _lastAtMs;
    private int _pauseCount;

    /// <summary>When <see cref="Flush"/> must be called, in <see cref="Environment.TickCount64"/>; null if the buffer is empty.</summary>
    public long? DueAtMs { get; private set; }

    /// <summary>Whether the history contains all committed entries. Thread safe.</summary>
    public bool IsEmpty => _written is null;

    /// <summary>Completes when the current entries are written or abandoned. Thread safe.</summary>
    public Task Written => _written?.Task ?? Task.CompletedTask;

    private long DelayMs => (long)databases.Options.HistoryDelay.TotalMilliseconds;

    /// <summary>
    /// Whether an entry with rows for the history may be added. Operations may not, because they can close or read all files.
    /// </summary>
    public bool Accepts(long index, WriteBatch batch)
    {
        var now = Environment.TickCount64;
        var followsClosely = index == _lastIndex + 1 && now - _lastAtMs < DelayMs;
        (_lastIndex, _lastAtMs) = (index, now);
        return followsClosely && Volatile.Read(ref _pauseCount) == 0 && batch.Writes.All(w => w.Command.Operation is null);
    }

    /// <summary>Adds an entry that was just committed to the other databases.</summary>
    public void Add(EntryContext context, WriteBatch batch)
    {
        _entries.Add((context, batch));
        _written ??= new(TaskCreationOptions.RunContinuationsAsynchronously);
        DueAtMs ??= Environment.TickCount64 + DelayMs;
    }

    /// <summary>Accepts no entries until <see cref="Resume"/>, so that the buffer stays empty after the next flush. Thread safe.</summary>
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
            foreach (var (context, batch) in _entries)
            {
                writer.History!.Add(context.Index, batch);
            }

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
        DueAtMs = null;
        Interlocked.Exchange(ref _written, null)?.TrySetResult();
    }
}
