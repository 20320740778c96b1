using DistDb.Node.Raft;

namespace DistDb.Node.Cluster.Consensus;

/// <summary>
/// Batches the quorum checks for linearizable reads. While a majority is confirming one round of reads, new reads wait for the next round,
/// so a single exchange of messages serves any number of reads. If a round gets no response, because the leader has failed or a message was
/// lost, it is repeated. Only the Raft loop uses this class.
/// </summary>
/// <param name="core">Confirms the rounds.</param>
/// <param name="lease">Is renewed by the rounds while it is wanted.</param>
/// <param name="roundTicksMax">A round is repeated after this many ticks.</param>
/// <param name="firstContext">Random, because a response to an earlier process may still arrive in the same term.</param>
internal sealed class ReadIndexBatcher(RaftNode core, ReadLease lease, int roundTicksMax, long firstContext)
{
    /// <summary>Leaves time for a tick and two round trips before the lease ends.</summary>
    private static readonly TimeSpan _renewalInterval = 0.4 * LeaseHolders.LeaseTime;

    // The waiting reads in order of arrival, each with the first round that began after its arrival.
    private readonly List<(TaskCompletionSource<LogIndex> Waiter, long Round, LogIndex? Leased, bool MayUseLease)> _reads = [];
    private long _round = firstContext;
    private int _roundTicks;
    private bool _isAsked;
    private bool _isRenewal;
    private TimeSpan _askedAt;

    // Whether the last round was shorter than a lease. Otherwise the leader would hold commits for leases that have already expired when
    // they arrive.
    private bool _wasInTime = true;

    /// <summary>Whether renewals become due without any input. After a lease was refused or has expired, only a read asks again.</summary>
    public bool Renews => lease.IsWanted(Now) && lease.FindIndex() is not null;

    private TimeSpan Now => core.Now!.Value;

    /// <summary>Adds a read. It cannot join a round that has begun, whose index may lack a write that was acknowledged since.</summary>
    /// <param name="waiter">Gets its index.</param>
    /// <param name="leased">
    /// The lease's index when the read arrived, or null. With an index, the read waits only until that entry is committed. A lease renewal
    /// ends the wait too, because after a leader change the log may never reach that entry.
    /// </param>
    /// <param name="mayUseLease">Whether the read has the level <c>leased</c>, and so need not ask a majority.</param>
    public void Add(TaskCompletionSource<LogIndex> waiter, LogIndex? leased, bool mayUseLease) =>
        _reads.Add((waiter, _round + 1, leased, mayUseLease));

    /// <summary>Ends the wait of the reads with the level <c>leased</c>.</summary>
    /// <param name="index">Their index; null to cancel them.</param>
    public void EndLeased(LogIndex? index)
    {
        foreach (var read in _reads.Where(read => read.MayUseLease))
        {
            _ = index is { } known ? read.Waiter.TrySetResult(known) : read.Waiter.TrySetCanceled();
        }
    }

    /// <summary>Answers the reads that wait for committed entries.</summary>
    public void Committed(LogIndex index)
    {
        foreach (var (waiter, _, leased, _) in _reads)
        {
            _ = leased <= index && waiter.TrySetResult(leased.Value);
        }
    }

    /// <summary>Starts a round for the waiting reads or the lease, unless one is in progress or no leader is known.</summary>
    public void BeginRound()
    {
        if (_isAsked && !_isRenewal)
        {
            return;
        }

        // A read does not wait for a round that only renews the lease, because that would double its latency.
        _reads.RemoveAll(read => read.Waiter.Task.IsCompleted);
        var isNeeded = _reads.Exists(read => read.Leased is null);
        if (isNeeded || (!_isAsked && (Renews || _reads.Count > 0) && Now - _askedAt >= _renewalInterval))
        {
            _isAsked = core.RequestRead(++_round, wantsLease: _wasInTime && lease.IsWanted(Now));
            (_roundTicks, _askedAt, _isRenewal) = (0, Now, !isNeeded);
        }
    }

    public void Tick()
    {
        if (_isAsked && ++_roundTicks > roundTicksMax)
        {
            (_isAsked, _wasInTime) = (false, false);
        }
    }

    /// <summary>
    /// Answers the reads of a round, even if the round has been repeated since: on a slow link, every response is that late.
    /// </summary>
    public void Confirm(ReadState confirmed)
    {
        if (confirmed.Context > _round)
        {
            return;
        }

        // A lease is timed from its request, so the answer to an earlier round must not be timed from the latest round's request.
        if (confirmed.IsLease && confirmed.Context == _round)
        {
            lease.Granted(_askedAt, confirmed.Index);
        }

        _wasInTime = confirmed.Context == _round ? Now - _askedAt < LeaseHolders.LeaseTime : _wasInTime;
        _isAsked &= confirmed.Context != _round;
        var count = 0;
        for (; count < _reads.Count && _reads[count].Round <= confirmed.Context; count++)
        {
            _reads[count].Waiter.TrySetResult(confirmed.Index);
        }

        _reads.RemoveRange(0, count);
    }
}
