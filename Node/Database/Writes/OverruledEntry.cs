using DistDb.Node.Commands;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// Applies an entry with the effect that it has on the local file, regardless of what its leader recorded (docs/adr/0009). Nodes and a
/// restore from the archive must leave out the same writes, or the restored data would not be the cluster's.
/// </summary>
/// <param name="batch">The entry's writes.</param>
/// <param name="keepsTransactions">Whether an interactive transaction is applied even if its effect is not the recorded one.</param>
internal sealed class OverruledEntry(WriteBatch batch, bool keepsTransactions = false)
{
    private static readonly WriteOutcome _changed = new WriteOutcome.Failed(
        new(
            FailureCode.TransactionLost,
            "The transaction had another effect on a majority of the nodes than on the leader, whose file may be damaged. It was rolled "
                + "back; run it again from the beginning."
        )
    );

    private readonly List<int> _remaining = [.. Enumerable.Range(0, batch.Writes.Count)];
    private readonly SortedDictionary<int, WriteOutcome> _outcomes = [];

    /// <summary>The outcome of each write, by its position, after the entry was committed.</summary>
    public IReadOnlyDictionary<int, WriteOutcome> Outcomes => _outcomes;

    /// <summary>The <see cref="EffectDigest"/> of the first difference, which is what the nodes vote on; null if there is none.</summary>
    public ulong? Difference { get; private set; }

    /// <summary>
    /// The first error that is not a violated constraint, or null. A rejected commit counts only if it is not the <see cref="Difference"/>.
    /// </summary>
    public Failure? Error { get; private set; }

    /// <summary>Executes and commits the writes that earlier attempts have not left out.</summary>
    /// <param name="writer">The file, in which the caller has begun the entry.</param>
    /// <param name="apply">Executes the write at a position, like <see cref="DatabaseWriter.Apply"/>.</param>
    /// <param name="commit">Commits the entry, like <see cref="DatabaseWriter.CommitOrDiverge"/>.</param>
    /// <returns>False if writes must be left out. The caller then rolls back, begins the entry again, and repeats the call.</returns>
    /// <exception cref="ReplayMismatchException">SQLite rejects the commit even without writes.</exception>
    /// <exception cref="StorageFailedException">The storage failed.</exception>
    public bool TryCommit(DatabaseWriter writer, Func<int, WriteOutcome> apply, Action commit)
    {
        writer.ResetConnection();
        foreach (var i in _remaining)
        {
            if (MayFollowLostMember(i))
            {
                _outcomes[i] = _changed;
                continue;
            }

            _outcomes[i] = apply(i);
            Error ??= _outcomes[i] is WriteOutcome.Failed { Failure: { Code: not FailureCode.Constraint } error } ? error : null;
            Difference ??= EffectDigest.OfDifference(i, batch.Writes[i].Effect, _outcomes[i]);
            if (writer.TransactionLost)
            {
                // SQLite has rolled back the earlier writes too, for example because of ON CONFLICT ROLLBACK.
                _remaining.Remove(i);
                return false;
            }

            if (IsChangedTransaction(batch.Writes[i], _outcomes[i]))
            {
                _outcomes[i] = _changed;
                _remaining.Remove(i);
                return false;
            }
        }

        try
        {
            commit();
            return true;
        }
        catch (ReplayMismatchException e) when (_remaining.Count > 0)
        {
            // SQLite does not tell which write has made a virtual table reject the commit.
            Error ??= Difference is null ? null : e.CommitFailure;
            Difference ??= e.Effect;
            _remaining.ForEach(i => _outcomes[i] = new WriteOutcome.Failed(e.CommitFailure!));
            _remaining.Clear();
            return false;
        }
    }

    /// <summary>
    /// A member of a group (docs/adr/0056) may have copied a value from the rows of an earlier one. Reads are not in the log, so it has its
    /// recorded effect even if those rows are left out. The log does not mark groups, but all members come from the same node.
    /// </summary>
    private bool MayFollowLostMember(int position) =>
        !keepsTransactions
        && batch.Protocol >= ProtocolVersion.CommitGroups
        && batch.Writes[position].Command is { Interactive: not null, Id.Node: var node }
        && _outcomes.Any(earlier =>
            earlier.Key < position
            && earlier.Value is WriteOutcome.Failed
            && batch.Writes[earlier.Key].Command is { Interactive: not null } lost
            && lost.Id.Node == node
        );

    /// <summary>
    /// The client of an interactive transaction has chosen each statement after seeing the results of the earlier ones. If those were
    /// wrong, the rest must not be applied either: a payout would be stored although its debit has changed no row.
    /// </summary>
    private bool IsChangedTransaction(LoggedWrite write, WriteOutcome outcome) =>
        !keepsTransactions
        && batch.Protocol >= ProtocolVersion.ChangedTransactionsAreLeftOut
        && write.Command.Interactive is not null
        && outcome is WriteOutcome.Succeeded { Effect: var effect }
        && effect != write.Effect;
}
