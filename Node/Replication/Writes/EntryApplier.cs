using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Writes;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Storage;
using DistDb.Node.Telemetry;

namespace DistDb.Node.Replication.Writes;

/// <summary>
/// Applies the entries of the log in order, on every node: with the effect that was recorded, or that a majority sees. Used on the write
/// loop's thread. Consecutive entries share a SQLite commit if they can (ADR 34).
/// </summary>
internal sealed class EntryApplier(
    DatabaseSet databases,
    RaftStorage log,
    WriteScheduler scheduler,
    PendingWrites pending,
    ReplicaPosition position,
    AppliedState applied,
    LocalReplayResults replayed,
    HealthMonitor health,
    NodeInstruments instruments,
    IWriteEvents events,
    TimeProvider time,
    WriteOptions options
)
{
    private const int BytesAtOnce = 1 << 20;

    /// <summary>No further entry joins a commit after this time, because readers see none of its entries before it.</summary>
    private static readonly TimeSpan _sharedTimeMax = TimeSpan.FromMilliseconds(10);

    // The entries in the open transactions, each with the timestamp of its start.
    private readonly List<(Entry Entry, LogCommand? Command, long Started)> _open = [];
    private bool _isPrepared;

    // Committed entries that were read from the log, and not executed yet.
    private Queue<Entry> _read = new();

    // Entries up to this one share no commit, because it has an unexpected effect.
    private LogIndex _aloneUpTo;

    /// <summary>Opens an entry that may not be committed yet, so that its clients can be answered sooner.</summary>
    public void Prepare(Entry entry)
    {
        if (CommandOf(entry) is not WriteBatch { HasOperation: false } batch)
        {
            return;
        }

        try
        {
            _open.Clear();
            _isPrepared = true;
            Announce(Execute(entry, batch));
        }
        catch (ReplayMismatchException)
        {
            // This matters only if the entry is committed. Then it is executed again.
            databases.Rollback();
        }
    }

    /// <summary>Opens the next entry, and those that can share its commit.</summary>
    /// <param name="committed">The last committed entry.</param>
    /// <exception cref="ReplayMismatchException">An entry has a different effect here than recorded; see
    /// <see cref="OnMismatch"/>.</exception>
    public void Replay(LogIndex committed)
    {
        if (!_read.TryPeek(out var first) || first.Index != applied.Index.Next)
        {
            options.DelayApplying();
            _read = new(log.Read(applied.Index.Next, committed, BytesAtOnce));
        }

        _open.Clear();
        _isPrepared = false;
        var entry = _read.Dequeue();
        var command = CommandOf(entry);
        if (command is not WriteBatch batch)
        {
            ExecuteWithoutWrites(entry, command);
            Announce([]);
            return;
        }

        var own = Execute(entry, batch);
        while (
            own.Count == 0 && MayShareCommit() && _read.TryPeek(out entry) && CommandOf(entry) is WriteBatch { HasOperation: false } next
        )
        {
            own = Execute(_read.Dequeue(), next);
        }

        Announce(own);
    }

    /// <summary>Commits the open entries to the databases.</summary>
    /// <inheritdoc cref="Replay" path="/exception"/>
    public void Commit(OpenEntry entry)
    {
        if (_isPrepared)
        {
            // The wait for the log is not part of its duration.
            options.DelayApplying();
            _open[0] = _open[0] with { Started = time.GetTimestamp() };
        }

        var (last, command, _) = _open[^1];
        if (last.Kind == EntryKind.Configuration || command is not null)
        {
            databases.Commit(command as WriteBatch);
        }

        applied.SetClusterId((command as BootstrapCommand)?.ClusterId);
        Finish(entry);
    }

    /// <summary>Either this node's file is bad or the leader's was. Nothing more is applied until the voters have decided.</summary>
    public void OnMismatch(ReplayMismatchException e)
    {
        databases.Rollback();
        if (e.Entry > applied.Index.Next.Value)
        {
            // Earlier entries were rolled back too, but the voters must compare this one on top of them.
            _aloneUpTo = new(e.Entry);
            return;
        }

        var divergence = new Divergence(new(e.Entry), e.Effect, e.Message, time.GetUtcNow(), IsOfCommit: e.CommitFailure is not null)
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
        var entry = log.Read(divergence.Index, divergence.Index, BytesAtOnce).Single();
        var batch = (WriteBatch)CommandOf(entry)!;
        _open.Clear();
        _open.Add((entry, batch, time.GetTimestamp()));
        List<(WriteId, IReadOnlyList<StatementResult>)> own = [];
        foreach (var (id, outcome) in Apply(ContextOf(entry, batch), batch, divergence.Effect))
        {
            if (outcome is WriteOutcome.Succeeded { Results: var results })
            {
                own.Add((id, results));
            }
            else
            {
                pending.Refused(id, entry.Term, ((WriteOutcome.Failed)outcome).Failure);
            }
        }

        var overruled = new OpenEntry(entry.Index, entry.Term, own);
        scheduler.Opened(overruled);
        Finish(overruled);
        replayed.Overruled();
        health.Update(h => h.DivergenceEnded());
        events.Overruled(divergence);
    }

    private static LogCommand? CommandOf(Entry entry) => entry.Kind == EntryKind.Command ? LogCommandCodec.Decode(entry.Data.Span) : null;

    private static EntryContext ContextOf(Entry entry, WriteBatch batch) =>
        new(entry.Index.Value, batch.TimeMs, batch.Seed, batch.ChangesBytesMax);

    /// <summary>Whether another entry may join the open ones.</summary>
    private bool MayShareCommit() =>
        _open[^1].Entry.Index is var last
        && last > _aloneUpTo
        && databases.MayShareCommit
        && !position.IsAwaited(last)
        && time.GetElapsedTime(_open[0].Started) <= _sharedTimeMax;

    /// <summary>Reports the executed entries to the scheduler.</summary>
    /// <param name="own">The results that clients of this node wait for, which are all in the last entry.</param>
    private void Announce(List<(WriteId Id, IReadOnlyList<StatementResult> Results)> own)
    {
        var (entry, command, started) = _open[^1];
        foreach (var (id, _) in NodeTracing.IsOn ? own : [])
        {
            NodeTracing.Ended("apply", pending.TraceOf(id), time.GetElapsedTime(started), entry.Index.Value);
        }

        var isFinal =
            own.Count > 0 && !databases.MayRejectCommit && OpenEntry.ArePlain(((WriteBatch)command!).Writes.Select(w => w.Command));
        scheduler.Opened(new(entry.Index, entry.Term, own) { IsFinal = isFinal });
    }

    /// <summary>Reports the open entries, which are in the databases now.</summary>
    private void Finish(OpenEntry entry)
    {
        foreach (var (i, (done, command, started)) in _open.Index())
        {
            applied.Advance(done.Index, (command as WriteBatch)?.Writes.Count ?? 0);
            instruments.EntryApplied(time.GetElapsedTime(started, i + 1 < _open.Count ? _open[i + 1].Started : time.GetTimestamp()));
        }

        applied.AnnounceComparison(_open[^1].Command is WriteBatch { Writes: [.., var last] } ? last.Command : null);
        _open.Clear();
        scheduler.Applied(entry);
    }

    private void ExecuteWithoutWrites(Entry entry, LogCommand? command)
    {
        _open.Add((entry, command, time.GetTimestamp()));
        if (entry.Kind == EntryKind.Configuration)
        {
            databases.Begin(new(entry.Index.Value, databases.AppliedTimeMs, 0));
            databases.SetMembership(entry.Data.Span);
        }
        else if (command is not null)
        {
            var bootstrap = (BootstrapCommand)command;
            databases.Begin(new(entry.Index.Value, databases.AppliedTimeMs, 0));
            databases.SetClusterId(bootstrap.ClusterId, bootstrap.Sqlite, bootstrap.SchemaPolicy);
        }
    }

    /// <summary>Executes an entry as recorded, after the open ones. Returns the results that clients of this node wait for.</summary>
    private List<(WriteId Id, IReadOnlyList<StatementResult> Results)> Execute(Entry entry, WriteBatch batch)
    {
        _open.Add((entry, batch, time.GetTimestamp()));
        if (_open is [.., (_, WriteBatch previous, _), _])
        {
            databases.BeginNext(previous, ContextOf(entry, batch));
        }
        else
        {
            databases.Begin(ContextOf(entry, batch));
        }

        var writes = batch.Writes;
        List<(WriteId, IReadOnlyList<StatementResult>)> own = [];
        var isComplete = true;
        pending.BeginReplay();
        try
        {
            for (var i = 0; i < writes.Count; i++)
            {
                var id = writes[i].Command.Id;
                var isAwaited = pending.IsAwaited(id);
                var results = databases.Replay(writes[i], i, isAwaited && pending.NeedsRows(id));
                isComplete &= results is not null;
                if (isAwaited && results is not null)
                {
                    own.Add((id, results));
                }
            }
        }
        finally
        {
            pending.EndReplay();
        }

        if (isComplete)
        {
            replayed.OnExecuted(entry.Index);
        }

        return own;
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
}
