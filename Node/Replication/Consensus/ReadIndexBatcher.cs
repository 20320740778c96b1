using DistDb.Node.Raft;

namespace DistDb.Node.Replication.Consensus;

/// <summary>
/// Confirms linearizable reads in rounds: while a majority confirms one round, new reads wait for the next. So one exchange serves any
/// number of reads. A round without a response (the leader failed, a message was lost) is repeated. Used by the Raft loop only.
/// </summary>
/// <param name="core">Confirms the rounds.</param>
/// <param name="roundTicksMax">A round is repeated after this many ticks.</param>
/// <param name="firstContext">Random, because a response to an earlier process may still arrive in the same term.</param>
internal sealed class ReadIndexBatcher(RaftNode core, int roundTicksMax, long firstContext)
{
    private List<TaskCompletionSource<LogIndex>> _waiting = [];
    private List<TaskCompletionSource<LogIndex>> _asked = [];
    private long _context = firstContext;
    private int _roundTicks;
    private bool _isAsked;

    public void Add(TaskCompletionSource<LogIndex> waiter) => _waiting.Add(waiter);

    /// <summary>Starts a round for the waiting reads, unless one is in progress or no leader is known.</summary>
    public void BeginRound()
    {
        if (_isAsked || (_waiting.Count == 0 && _asked.Count == 0))
        {
            return;
        }

        // Reads of a lost round can use this one, because it starts later.
        _asked.AddRange(_waiting);
        _waiting.Clear();
        _asked.RemoveAll(waiter => waiter.Task.IsCompleted);
        if (_asked.Count > 0)
        {
            _isAsked = core.RequestRead(++_context);
            _roundTicks = 0;
        }
    }

    public void Tick()
    {
        if (_isAsked && ++_roundTicks > roundTicksMax)
        {
            _isAsked = false;
        }
    }

    public void Confirm(ReadState read)
    {
        if (!_isAsked || read.Context != _context)
        {
            return;
        }

        _isAsked = false;
        (var confirmed, _asked) = (_asked, []);
        foreach (var waiter in confirmed)
        {
            waiter.TrySetResult(read.Index);
        }
    }
}
