using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Writes;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Integrity;

namespace DistDb.Node.Replication.Writes;

/// <summary>
/// Handles an entry whose effect on this node differs from the one that the leader recorded: stops its lane, and applies it anyway if the
/// vote ends with a <see cref="Ruling"/>. All workers use it at once.
/// </summary>
internal sealed class DivergentEntries(
    NodeId self,
    DatabaseSet databases,
    WriteScheduler scheduler,
    EntryApplier entries,
    PendingWrites pending,
    AppliedState applied,
    LocalReplayResults replayed,
    HealthMonitor health,
    DivergenceHandler handler,
    TimeProvider time
)
{
    /// <summary>Either this node's file is bad or the leader's was. Its lane waits until the voters have decided.</summary>
    public void OnMismatch(Worker worker, ReplayMismatchException e)
    {
        if (!scheduler.Mismatched(worker, new(e.Entry)))
        {
            return;
        }

        var (name, now) = (worker.Step!.Scope!.Lane, time.GetUtcNow());
        handler.OnDiffered(
            new(new(e.Entry), e.Effect, e.Message, now, IsOfCommit: e.CommitFailure is not null, name)
            {
                MayBeNonDeterministic = e.MayBeNonDeterministic,
            }
        );
    }

    /// <summary>
    /// A bug has kept this node from applying an entry. Its lane waits as after a mismatch, so the file is replaced only if another node
    /// has applied the entry. If several entries shared the step, they are first applied one by one, to find the cause.
    /// </summary>
    /// <param name="worker">Has the lane, and has rolled back.</param>
    /// <param name="name">The database.</param>
    /// <param name="index">The last entry of the step.</param>
    /// <param name="error">The bug; or a wrong checksum, on the only node of a cluster.</param>
    public void OnBug(Worker worker, string name, LogIndex index, Exception error)
    {
        if (worker.Step is WriteStep.Commit)
        {
            // SQLite may have committed. The lane would then pass the entries without an answer, and their writes would be sent again.
            pending.Skipped();
        }

        if (!scheduler.Mismatched(worker, index))
        {
            return;
        }

        var reason = InternalErrors.IsBug(error)
            ? $"A bug in DistDb keeps this node from applying entry {index} to the database \"{name}\" (event 444)."
            : $"A damaged page keeps this node from applying entry {index} to the database \"{name}\", which must be restored.";
        var effect = replayed.OverruledAt(index) ?? EffectDigest.OfBug(self.Value);
        handler.OnDiffered(new(index, effect, reason, time.GetUtcNow(), IsOfCommit: false, name) { IsOfBug = true });
    }

    /// <summary>Applies an entry with the effect that it has on this node. This is never interrupted.</summary>
    public void Overrule(Worker worker, LaneEntry next, Ruling ruling)
    {
        var divergence = health.Of(next.Scope.Lane).Divergence;
        var batch = (WriteBatch)entries.Read(next.Index).ReadCommand()!;

        // If only a non-deterministic value has changed, a transaction that may be acknowledged must not be left out. The result is then
        // not what other nodes with the same effect would get, so it has a digest that equals none of theirs.
        var keepsTransactions = ruling != Ruling.Majority && divergence is { MayBeNonDeterministic: true };
        divergence = keepsTransactions ? divergence! with { Effect = EffectDigest.OfOwnResult(self.Value) } : divergence;
        if (ruling == Ruling.Undecided)
        {
            handler.OnUndecided(next.Scope.Lane, next.Index, divergence);
        }
        else
        {
            Record(divergence!);
        }

        List<(WriteId, IReadOnlyList<StatementResult>)> own = [];
        foreach (var (id, outcome) in Apply(EntryContext.Of(next.Index.Value, batch), new(batch, keepsTransactions), batch))
        {
            if (ruling == Ruling.Undecided)
            {
                pending.Skipped(id, next.Index);
            }
            else if (outcome is WriteOutcome.Succeeded { Results: var results })
            {
                own.Add((id, results));
            }
            else
            {
                pending.Refused(id, next.Term, ((WriteOutcome.Failed)outcome).Failure);
            }
        }

        var overruled = new OpenEntry(next.Scope, next.Index, next.Term, own) { IsFromLog = true };
        applied.Count(batch.Writes.Count);
        scheduler.Opened(worker, overruled);
        scheduler.Applied(worker, overruled);
        if (ruling != Ruling.Undecided)
        {
            handler.OnOverruled(divergence!, ruling);
        }
    }

    /// <summary>
    /// Ends a vote in favor of the effect with which this node has applied an entry. The other nodes learn that only once it is on disk:
    /// each loses its vote with its file, so the outcome could not be found again after a restart.
    /// </summary>
    /// <inheritdoc cref="WriteStep.Uphold" path="/param"/>
    public void Uphold(LogIndex index, Ruling? ruling)
    {
        if (ruling is null)
        {
            databases.RecordUpheld(index.Value);
            replayed.Uphold(index);
            handler.LogUpheld(index);
        }
        else if (replayed.Divergences.FirstOrDefault(open => open.Index == index && open.IsApplied) is { } divergence)
        {
            Record(divergence);
            handler.OnOverruled(divergence, ruling.Value);
        }
    }

    private void Record(Divergence divergence)
    {
        databases.RecordOverruled(divergence.Index.Value, divergence.Effect);
        replayed.Overrule(divergence);
    }

    /// <summary>Executes and commits an entry with the effect that it has on this node.</summary>
    /// <returns>The outcomes of writes that clients of this node wait for.</returns>
    private List<(WriteId Id, WriteOutcome Outcome)> Apply(EntryContext context, OverruledEntry entry, WriteBatch batch)
    {
        var writes = batch.Writes;
        var isAwaited = writes.Select(write => pending.IsAwaited(write.Command.Id)).ToArray();
        while (true)
        {
            var transaction = databases.Begin(batch.Scope.Lane, context)!;
            WriteOutcome ApplyWrite(int i) => transaction.Apply(writes[i], i, isAwaited[i] && pending.NeedsRows(writes[i].Command.Id));
            if (entry.TryCommit(transaction.Writer, ApplyWrite, () => entries.Commit(transaction)))
            {
                return
                [
                    .. entry.Outcomes.Where(write => isAwaited[write.Key]).Select(write => (writes[write.Key].Command.Id, write.Value)),
                ];
            }

            transaction.Rollback();
        }
    }
}
