using DistDb.Node.Raft;

namespace DistDb.Node.Cluster.Consensus;

/// <summary>
/// Sends heartbeats while the Raft loop waits for the disk, so that a write that takes longer than an election timeout does not cost the
/// leader its leadership. It repeats the last message to each node, without entries. Raft tolerates repeated messages, so the only effect
/// is to delay an election, and that is limited: if the disk hangs, the repetition ends.
/// <para>Thread safe; called by the Raft loop and by its own timer.</para>
/// </summary>
internal sealed class HeartbeatRepeater : IDisposable
{
    /// <summary>The time that any log write is allowed to take. A single slow sync does not mean that the disk has failed.</summary>
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(1);

    // A slower disk is treated as failed.
    private const double BytesPerSecondMin = 2 << 20;

    private readonly Action<NodeId, Message> _send;
    private readonly TimeSpan _interval;
    private readonly TimeProvider _time;
    private readonly ITimer _timer;
    private readonly Lock _lock = new();
    private readonly Dictionary<NodeId, Message> _last = [];
    private long _writingSince;
    private long _repeatedAt;
    private TimeSpan _limit;
    private bool _isWriting;
    private bool _hasWritten;
    private bool _isTicking;

    /// <param name="send">Sends a message; may be called on any thread.</param>
    public HeartbeatRepeater(Action<NodeId, Message> send, TimeSpan interval, TimeProvider time)
    {
        _send = send;
        _interval = interval;
        _time = time;
        _repeatedAt = time.GetTimestamp();
        _timer = time.CreateTimer(_ => Tick(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Remembers a message that was sent, if it is worth repeating.</summary>
    public void Sent(Message message)
    {
        // A message that only reports a commit gets no response, but a leader needs responses to know which nodes are alive.
        if (message is AppendEntries { WantsAnswer: true } or InstallSnapshot or AppendEntriesAccepted or AppendEntriesRejected)
        {
            // Without the entries, so that they are not kept in memory.
            var repeatable = message is AppendEntries { Entries.Count: > 0 } append ? append with { Entries = [] } : message;
            lock (_lock)
            {
                _last[message.To] = repeatable;
            }
        }
    }

    /// <summary>Forgets all messages, because the term or this node's role has changed.</summary>
    public void Forget()
    {
        lock (_lock)
        {
            _last.Clear();
        }
    }

    /// <summary>Marks the beginning of a write. Dispose the result when the write has ended.</summary>
    public Writing During(long bytes)
    {
        lock (_lock)
        {
            _isWriting = _hasWritten = true;
            _writingSince = _time.GetTimestamp();
            _limit = _timeout + TimeSpan.FromSeconds(bytes / BytesPerSecondMin);
            if (!_isTicking)
            {
                // The timer runs only during writes, so an idle node sleeps.
                _isTicking = true;
                _timer.Change(_interval, _interval);
            }
        }

        return new(this);
    }

    /// <summary>
    /// Repeats the last message to a node unless one was sent within half an interval. (Timers are never exact, so a full interval would
    /// skip every second heartbeat.)
    /// </summary>
    public void Repeat(NodeId to)
    {
        Message? message = null;
        lock (_lock)
        {
            if (_time.GetElapsedTime(_repeatedAt) >= _interval / 2)
            {
                _repeatedAt = _time.GetTimestamp();
                message = _last.GetValueOrDefault(to);
            }
        }

        if (message is not null)
        {
            _send(to, message);
        }
    }

    public void Dispose() => _timer.Dispose();

    private void Tick()
    {
        Message[] messages;
        lock (_lock)
        {
            if (!_isWriting && !_hasWritten)
            {
                _isTicking = false;
                _timer.Change(Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
            }

            _hasWritten = false;
            var elapsed = _time.GetElapsedTime(_writingSince);
            if (!_isWriting || elapsed < _interval || elapsed > _limit)
            {
                return;
            }

            messages = [.. _last.Values];
        }

        foreach (var message in messages)
        {
            _send(message.To, message);
        }
    }

    private void End()
    {
        lock (_lock)
        {
            _isWriting = false;
        }
    }

    /// <summary>A write in progress.</summary>
    public readonly struct Writing(HeartbeatRepeater owner) : IDisposable
    {
        public void Dispose() => owner.End();
    }
}
