namespace DistDb.Node.Commands;

/// <summary>
/// The place of a commit in a group of transactions that have shared one write lock (docs/adr/0056). Each of them has seen the rows of
/// those before it, so the leader executes a commit only at exactly this place.
/// </summary>
/// <param name="LockHolder">The transaction to which the leader has granted the write lock. It is the first of the group.</param>
internal abstract record GroupPlace(Guid LockHolder)
{
    /// <summary>The commit must be the first write of its log entry.</summary>
    /// <param name="Position">The last entry of the database when the lock was granted. No other entry may have followed.</param>
    /// <param name="Heir">The transaction that was still open when the group was closed, and gets the lock next; or null.</param>
    public sealed record First(Guid LockHolder, long Position, Guid? Heir) : GroupPlace(LockHolder);

    /// <summary>The commit must directly follow another one in the same entry. The leader knows nothing else of its transaction.</summary>
    /// <param name="Predecessor">The transaction of that commit.</param>
    /// <param name="Rules">The rules with which its statements ran.</param>
    public sealed record Successor(Guid LockHolder, Guid Predecessor, TransactionRules Rules) : GroupPlace(LockHolder);
}
