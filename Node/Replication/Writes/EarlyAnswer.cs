using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Reads;
using DistDb.Node.Storage;

namespace DistDb.Node.Replication.Writes;

/// <summary>
/// Answers the clients of an executed entry as soon as the log has committed it, before it is committed to the databases. Later reads wait
/// for the entry. The thread that finds the majority does this, so the clients need not wait for the write loop to wake up (ADR 34).
/// </summary>
internal sealed class EarlyAnswer(DatabaseSet databases, RaftStorage log, AppliedIndexWaiter waiter)
{
    // Held during the answers too: the write loop must not report later entries to PendingWrites before this one.
    private readonly Lock _lock = new();
    private (LogIndex Index, Term Term, Action Answer)? _prepared;
    private LogIndex _answered;
    private bool _isStopped;

    /// <summary>
    /// Stores the answers for the open entry, unless its commit to the databases could change the results. Called by the write loop.
    /// </summary>
    /// <param name="writes">Its writes. Operations and transactions change more than the databases, so their clients must wait.</param>
    /// <param name="answer">Answers the clients. Called at most once, on any thread; must not block.</param>
    public void Prepare(LogIndex index, Term term, IEnumerable<WriteCommand> writes, Action answer)
    {
        var isFinal = !databases.MayRejectCommit && writes.All(w => w is { Operation: null, Interactive: null });
        lock (_lock)
        {
            _prepared = isFinal && !_isStopped ? (index, term, answer) : null;
        }
    }

    /// <summary>Discards the answers, because the open entry is rolled back. Thread safe.</summary>
    public void Discard()
    {
        lock (_lock)
        {
            _prepared = null;
        }
    }

    /// <summary>Sends no more answers. Returns the last entry that was answered. Thread safe.</summary>
    public LogIndex Stop()
    {
        lock (_lock)
        {
            (_isStopped, _prepared) = (true, null);
            return _answered;
        }
    }

    /// <summary>Sends the answers if their entry is committed. If another thread is sending them, waits for it. Thread safe.</summary>
    public void SendIfCommitted(LogIndex committed)
    {
        lock (_lock)
        {
            if (_prepared is not var (index, term, answer) || index > committed)
            {
                return;
            }

            _prepared = null;
            if (log.TermAt(index) != term)
            {
                // Another leader's entry has replaced it.
                return;
            }

            _answered = index;
            waiter.Answer(index);
            answer();
        }
    }
}
