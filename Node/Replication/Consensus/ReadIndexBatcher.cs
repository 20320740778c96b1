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
    // In the order of their arrival, each with the first round that began after it.
    private readonly List<(TaskCompletionSource<LogIndex> Waiter, long Round)> _reads = [];
    private long _round = firstContext;
    private int _roundTicks;
    private bool _isAsked;

    /// <summary>Adds a read. It cannot join a round that has begun, whose index may lack a write that was acknowledged since.</summary>
    public void Add(TaskCompletionSource<LogIndex> waiter) => _reads.Add((waiter, _round + 1));

    /// <summary>Starts a round for the waiting reads, unless one is in progress or no leader is known.</summary>
    public void BeginRound()
    {
        if (_isAsked)
        {
            return;
        }

        _reads.RemoveAll(read => read.Waiter.Task.IsCompleted);
        if (_reads.Count > 0)
        {
            _isAsked = core.RequestRead(++_round);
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

    /// <summary>
    /// Answers the reads of a round. It may have been repeated meanwhile: on a distant link, every response is that late.
    /// </summary>
    public void Confirm(ReadState confirmed)
    {
        if (confirmed.Context > _round)
        {
            return;
        }

        _isAsked &= confirmed.Context != _round;
        var count = 0;
        for (; count < _reads.Count && _reads[count].Round <= confirmed.Context; count++)
        {
            _reads[count].Waiter.TrySetResult(confirmed.Index);
        }

        _reads.RemoveRange(0, count);
    }
}
