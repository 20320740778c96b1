using DistDb.Node.Commands;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Transactions;

/// <summary>
/// What a transaction's client has seen since it left its snapshot, so that the next leader can resume it (docs/adr/0055). The lock of its
/// <see cref="Transaction"/> guards it.
/// </summary>
/// <param name="start">The transaction's properties, with the reads from its snapshot.</param>
/// <param name="point">The one from the leader's first response.</param>
/// <param name="time">The clock.</param>
internal sealed class TransactionHistory(TransactionStart start, ResumePoint point, TimeProvider time)
{
    /// <summary>The new leader repeats the statements in one step, during which no other client can write to the database.</summary>
    private static readonly TimeSpan _spentMax = TimeSpan.FromSeconds(10);

    private readonly List<SeenResult> _seen = [];
    private readonly long _begunAt = time.GetTimestamp();
    private TimeSpan _spent;

    /// <summary>The one from the leader's last response.</summary>
    public ResumePoint Point
    {
        get;
        set => (field, _spent) = (value, TimeSpan.FromMilliseconds(value.SpentMs));
    } = point;

    /// <summary>The approximate size of the statements, without the reads from the snapshot.</summary>
    public long Bytes { get; private set; }

    /// <summary>Whether a new leader would need too long for the statements.</summary>
    public bool IsTooLong => _spent > _spentMax;

    /// <summary>Adds a statement whose result the client is about to get.</summary>
    /// <param name="seen">The statement and its result.</param>
    /// <param name="duration">How long it has taken on this node. The leader reports its own time.</param>
    public void Add(SeenResult seen, TimeSpan duration = default)
    {
        _seen.Add(seen);
        (Bytes, _spent) = (Bytes + WriteSize.Of([seen.Statement]), _spent + duration);
    }

    /// <summary>The request that resumes the transaction.</summary>
    /// <param name="term">The term of the leader.</param>
    /// <param name="number">The number of the request at that leader, from 1.</param>
    /// <param name="limit">How long it may wait there.</param>
    public TransactionRequest CreateRequest(Term term, int number, TimeSpan limit) =>
        new(term, Point.Context.Transaction, number, (int)limit.TotalMilliseconds, start, Statement: null)
        {
            Resumption = new(
                Point,
                new([.. _seen], (int)_spent.TotalMilliseconds, Point.Master),
                (int)Math.Min(time.GetElapsedTime(_begunAt).TotalMilliseconds, int.MaxValue)
            ),
        };
}
