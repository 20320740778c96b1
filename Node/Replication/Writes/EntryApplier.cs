using System.Diagnostics;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Writes;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Storage;
using DistDb.Node.Telemetry;

namespace DistDb.Node.Replication.Writes;

/// <summary>
/// Applies committed entries in order, on every node: with the effect that was recorded, or that a majority sees. Used on the write loop's
/// thread. Entries that are applied together share a SQLite commit if they can (ADR 34).
/// </summary>
internal sealed class EntryApplier(
    DatabaseSet databases,
    RaftStorage log,
    PendingWrites pending,
    AppliedState applied,
    EarlyAnswer early,
    LocalReplayResults replayed,
    HealthMonitor health,
    NodeInstruments instruments,
    IWriteEvents events,
    WriteOptions options
)
{
    private const int BytesAtOnce = 1 << 20;

    /// <summary>No further entry joins a commit after this time, because readers see none of its entries before it.</summary>
    private static readonly TimeSpan _sharedTimeMax = TimeSpan.FromMilliseconds(10);

    // The next entry, if it was executed before it was known to be committed.
    private ReplayedEntry? _prepared;

    /// <summary>Whether an entry from <see cref="Prepare"/> is open.</summary>
    public bool HasPrepared => _prepared is not null;

    /// <summary>
    /// Executes an entry that may not be committed yet, if it is the next one, so that its clients can be answered sooner. Like the
    /// leader's batch, it stays invisible until <see cref="ApplyUpTo"/> finds it in the committed log.
    /// </summary>
    public void Prepare(Entry entry)
    {
        if (entry.Index != applied.Index.Next || CommandOf(entry) is not WriteBatch { HasOperation: false } batch)
        {
            return;
        }

        try
        {
            _prepared = Replay(entry, batch, previous: null);
        }
        catch (ReplayMismatchException)
        {
            // This matters only if the entry is committed. Then it is executed again.
            databases.Rollback();
        }
    }

    /// <summary>Undoes <see cref="Prepare"/>, if an entry is prepared.</summary>
    public void RollBackPrepared()
    {
        if (_prepared is not null)
        {
            _prepared = null;
            early.Discard();
            databases.Rollback();
        }
    }

    /// <summary>Applies the next entries. If there are many, not all of them.</summary>
    /// <param name="committed">The last committed entry.</param>
    /// <exception cref="ReplayMismatchException">An entry has a different effect here than recorded; see
    /// <see cref="OnDivergence"/>.</exception>
    public void ApplyUpTo(LogIndex committed)
    {
        options.DelayApplying();
        if (_prepared is { Entry: var next } prepared && log.TermAt(next.Index) == next.Term)
        {
            _prepared = null;
            Commit([prepared with { Started = Stopwatch.GetTimestamp() }]);
            return;
        }

        RollBackPrepared();
        var entries = log.Read(applied.Index.Next, committed, BytesAtOnce);
        List<ReplayedEntry> open = [];
        try
        {
            Apply(entries, open, mayShareCommits: true);
        }
        catch (ReplayMismatchException e) when (open.Count > 0 && open[0].Entry.Index.Value < e.Entry)
        {
            // The earlier entries are rolled back too, but the voters must compare this one on top of them.
            databases.Rollback();
            Apply(entries.Where(entry => entry.Index > applied.Index), [], mayShareCommits: false);
        }
    }

    /// <summary>Either this node's file is bad or the leader's was. Nothing more is applied until the voters have decided.</summary>
    public void OnDivergence(ReplayMismatchException e)
    {
        databases.Rollback();
        var divergence = new Divergence(new(e.Entry), e.Effect, e.Message, DateTimeOffset.UtcNow, IsOfCommit: e.CommitFailure is not null)
        {
            Database = databases.NameOf(e.Path),
        };
        health.Update(h => h.Diverged(divergence));
        replayed.OnDivergence(divergence);
        events.Diverged(divergence);
    }

    /// <summary>A majority sees the same effect as this node, so the entry is applied with it.</summary>
    public void ApplyOverruling()
    {
        var divergence = replayed.Divergence!;
        var started = Stopwatch.GetTimestamp();
        var entry = log.Read(divergence.Index, divergence.Index, BytesAtOnce).Single();
        var batch = (WriteBatch)CommandOf(entry)!;
        Finish(new(entry, batch, Apply(ContextOf(entry, batch), batch, divergence.Effect), started), Stopwatch.GetTimestamp());
        replayed.Overruled();
        health.Update(h => h.DivergenceEnded());
        events.Overruled(divergence);
    }

    private static LogCommand? CommandOf(Entry entry) => entry.Kind == EntryKind.Command ? LogCommandCodec.Decode(entry.Data.Span) : null;

    private static EntryContext ContextOf(Entry entry, WriteBatch batch) =>
        new(entry.Index.Value, batch.TimeMs, batch.Seed, batch.ChangesBytesMax);

    /// <param name="open">An empty list. After an exception, it contains the entries that were executed but not committed.</param>
    /// <param name="mayShareCommits">False to commit each entry separately.</param>
    private void Apply(IEnumerable<Entry> entries, List<ReplayedEntry> open, bool mayShareCommits)
    {
        foreach (var entry in entries)
        {
            var command = CommandOf(entry);
            if (command is not WriteBatch batch)
            {
                Commit(open);
                ApplyWithoutWrites(entry, command);
                continue;
            }

            if (batch.HasOperation)
            {
                Commit(open);
            }

            open.Add(Replay(entry, batch, previous: open.LastOrDefault()?.Batch));
            var isAwaited = open[^1].HasOwn || applied.IsAwaited(entry.Index);
            if (!mayShareCommits || isAwaited || !databases.MayShareCommit || Stopwatch.GetElapsedTime(open[0].Started) > _sharedTimeMax)
            {
                Commit(open);
            }
        }

        Commit(open);
    }

    private void ApplyWithoutWrites(Entry entry, LogCommand? command)
    {
        var started = Stopwatch.GetTimestamp();
        if (entry.Kind == EntryKind.Configuration)
        {
            databases.Begin(new(entry.Index.Value, databases.AppliedTimeMs, 0));
            databases.SetMembership(entry.Data.Span);
            databases.Commit();
        }
        else if (command is not null)
        {
            var bootstrap = (BootstrapCommand)command;
            databases.Begin(new(entry.Index.Value, databases.AppliedTimeMs, 0));
            databases.SetClusterId(bootstrap.ClusterId, bootstrap.Sqlite, bootstrap.SchemaPolicy);
            databases.Commit();
            applied.SetClusterId(bootstrap.ClusterId);
        }

        applied.Advance(entry.Index, 0);
        instruments.EntryApplied(Stopwatch.GetElapsedTime(started));
        applied.ReachTerm(entry.Term);
    }

    /// <summary>Commits the open entries, if any, and empties the list. Only the last one may have writes of this node's clients.</summary>
    private void Commit(List<ReplayedEntry> open)
    {
        if (open is not [.., var last])
        {
            return;
        }

        early.SendIfCommitted(last.Entry.Index);
        databases.Commit(last.Batch);
        for (var i = 0; i < open.Count; i++)
        {
            Finish(open[i], ended: i + 1 < open.Count ? open[i + 1].Started : Stopwatch.GetTimestamp());
        }

        open.Clear();
    }

    /// <summary>Reports an entry that is committed to the databases.</summary>
    /// <param name="ended">When the work on it ended, as a <see cref="Stopwatch"/> timestamp.</param>
    private void Finish(ReplayedEntry done, long ended)
    {
        applied.Advance(done.Entry.Index, done.Batch.Writes.Count);
        instruments.EntryApplied(Stopwatch.GetElapsedTime(done.Started, ended));
        Answer(done);
        applied.ReachTerm(done.Entry.Term);
        applied.AnnounceComparison(done.Batch.Writes is [.., var last] ? last.Command : null);
    }

    /// <summary>Answers the clients that still wait for an entry, on any thread.</summary>
    private void Answer(ReplayedEntry done)
    {
        var (entry, _, own, started) = done;
        foreach (var (id, outcome) in own)
        {
            if (NodeTracing.IsOn)
            {
                NodeTracing.Ended("apply", pending.TraceOf(id), started, entry.Index.Value);
            }

            if (outcome is WriteOutcome.Succeeded { Results: var results })
            {
                pending.Applied(id, entry.Index, results);
            }
            else
            {
                pending.Refused(id, entry.Term, ((WriteOutcome.Failed)outcome).Failure);
            }
        }

        own.Clear();
    }

    /// <summary>Executes an entry as recorded, and leaves it open.</summary>
    /// <param name="previous">The writes of the entry before it, if that is still open.</param>
    private ReplayedEntry Replay(Entry entry, WriteBatch batch, WriteBatch? previous)
    {
        var started = Stopwatch.GetTimestamp();
        if (previous is null)
        {
            databases.Begin(ContextOf(entry, batch));
        }
        else
        {
            databases.BeginNext(previous, ContextOf(entry, batch));
        }

        var writes = batch.Writes;
        List<(WriteId, WriteOutcome)> own = [];
        pending.BeginReplay(writes);
        try
        {
            for (var i = 0; i < writes.Count; i++)
            {
                var id = writes[i].Command.Id;
                var isAwaited = pending.IsAwaited(id);
                var results = databases.Replay(writes[i], i, isAwaited && pending.NeedsRows(id));
                if (isAwaited && results is not null)
                {
                    own.Add((id, new WriteOutcome.Succeeded(results, writes[i].Effect)));
                }
            }
        }
        finally
        {
            pending.EndReplay(Stopwatch.GetElapsedTime(started));
        }

        ReplayedEntry done = new(entry, batch, own, started);
        if (done.HasOwn)
        {
            early.Prepare(entry.Index, entry.Term, writes.Select(w => w.Command), () => Answer(done));
        }

        return done;
    }

    /// <summary>Executes and commits an entry with the effect that it has on this node, and records that.</summary>
    /// <returns>The outcomes of writes that clients of this node wait for.</returns>
    private List<(WriteId Id, WriteOutcome Outcome)> Apply(EntryContext context, WriteBatch batch, ulong effect)
    {
        var writes = batch.Writes;

        // Writes at which SQLite rolls back the whole entry. The entry is executed again without them.
        Dictionary<int, WriteOutcome?> leftOut = [];
        while (true)
        {
            List<(WriteId, WriteOutcome)> own = [];
            databases.Begin(context);
            for (var i = 0; i < writes.Count && !databases.TransactionLost; i++)
            {
                var id = writes[i].Command.Id;
                var isAwaited = pending.IsAwaited(id);
                if (!leftOut.TryGetValue(i, out var outcome))
                {
                    outcome = databases.Apply(writes[i], i, isAwaited && pending.NeedsRows(id));
                    if (databases.TransactionLost)
                    {
                        leftOut.Add(i, outcome);
                    }
                }

                if (isAwaited && outcome is not null)
                {
                    own.Add((id, outcome));
                }
            }

            if (!databases.TransactionLost)
            {
                databases.SetOverruled(effect);
                try
                {
                    databases.Commit(batch);
                    return own;
                }
                catch (ReplayMismatchException e) when (!leftOut.ContainsKey(e.Ordinal))
                {
                    var rejected = writes[e.Ordinal].Command.Database;
                    foreach (
                        var (i, _) in writes
                            .Index()
                            .Where(w => w.Item.Command is { Operation: null } command && command.Database == rejected)
                    )
                    {
                        leftOut[i] = new WriteOutcome.Failed(e.CommitFailure!);
                    }
                }
            }

            databases.Rollback();
        }
    }

    /// <summary>An entry whose writes were executed.</summary>
    /// <param name="Own">The outcomes of writes that clients of this node still wait for.</param>
    /// <param name="Started">When its execution began, as a <see cref="Stopwatch"/> timestamp.</param>
    private sealed record ReplayedEntry(Entry Entry, WriteBatch Batch, List<(WriteId Id, WriteOutcome Outcome)> Own, long Started)
    {
        /// <summary>Whether clients of this node waited for it. Another thread may be answering them.</summary>
        public bool HasOwn { get; } = Own.Count > 0;
    }
}
