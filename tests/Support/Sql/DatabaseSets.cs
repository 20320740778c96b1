using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Comparison;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;

namespace DistDb.Tests.Support.Sql;

/// <summary>Uses a <see cref="DatabaseSet"/> like the lanes of a node do, on the calling thread.</summary>
internal static class DatabaseSets
{
    /// <summary>Executes writes of one lane like the leader, and commits the successful ones as one entry.</summary>
    /// <returns>The entry, or null if no write remains; and the outcomes, up to a write that rolled back all.</returns>
    public static (WriteBatch? Batch, List<WriteOutcome> Outcomes) Lead(
        this DatabaseSet set,
        EntryContext context,
        IReadOnlyList<WriteCommand> commands,
        bool maySchema = true,
        long? assumedIndex = null
    )
    {
        var scope = EntryScope.Of(commands[0], set.Names);
        if (commands[0].Operation is null && set.RefusalToWrite(scope.Lane) is { } refusal)
        {
            return (null, [new WriteOutcome.Failed(refusal)]);
        }

        List<WriteOutcome> outcomes = [];
        List<LoggedWrite> writes = [];
        var entry = set.Begin(scope.Lane, context with { Index = assumedIndex ?? context.Index })!;
        try
        {
            foreach (var command in commands.TakeWhile(_ => !entry.Writer.TransactionLost))
            {
                outcomes.Add(set.Execute(entry, command, writes.Count, new(maySchema), Timeout.InfiniteTimeSpan));
                if (outcomes[^1] is WriteOutcome.Succeeded succeeded)
                {
                    writes.Add(new(command, succeeded.Effect));
                }
            }

            if (writes.Count == 0 || entry.Writer.TransactionLost)
            {
                return (null, outcomes);
            }

            var batch = new WriteBatch(context.TimeMs, context.Seed, writes)
            {
                Protocol = context.Protocol,
                Scope = scope,
                Previous = entry.Previous,
                ChangesBytesMax = context.ChangesBytesMax ?? 0,
            };
            if (scope.Lane == DatabaseName.Cluster)
            {
                entry.Rollback();
                set.Replay(context, batch);
            }
            else
            {
                entry.Renumber(context.Index);
                set.Commit(entry);
                set.CloseExcess();
            }

            return (batch, outcomes);
        }
        finally
        {
            entry.Rollback();
        }
    }

    /// <summary>Replays and commits an entry, unless its file has it.</summary>
    public static void Replay(this DatabaseSet set, EntryContext context, WriteBatch batch)
    {
        if (set.Begin(batch.Scope.Lane, context) is not { } entry)
        {
            return;
        }

        try
        {
            entry.Replay(batch);
            set.Commit(entry);
            set.CloseExcess();
        }
        finally
        {
            entry.Rollback();
        }
    }

    /// <summary>Replays the writes of the open entry, without a commit.</summary>
    public static void Replay(this EntryTransaction entry, WriteBatch batch)
    {
        if (entry.FindGap(batch.Previous) is { } gap)
        {
            throw new ReplayMismatchException(gap, entry.Context.Index);
        }

        foreach (var (ordinal, write) in batch.Writes.Index())
        {
            entry.Replay(write, ordinal, collectRows: false);
        }
    }

    /// <summary>Commits an entry that sets the cluster's id.</summary>
    public static void Bootstrap(this DatabaseSet set, long index, BootstrapCommand command)
    {
        var entry = set.Begin(DatabaseName.Cluster, new(index, set.ClusterTimeMs, 0))!;
        set.Bootstrap(entry, command);
        set.Commit(entry);
    }

    /// <summary>Syncs all files, and records a checkpoint at their last entry.</summary>
    public static long Checkpoint(this DatabaseSet set, bool hasLanes = true)
    {
        var index = set.FindLastIndex();
        foreach (var name in set.Files)
        {
            set.Sync(name, hasLanes);
        }

        set.WriteCheckpoint(index);
        return index;
    }

    /// <summary>A readable snapshot of some or all files, at their last entry unless another is given.</summary>
    public static PinnedDatabases PinNow(this DatabaseSet set, string[]? names = null, long? index = null)
    {
        var snapshot = set.Pin(index ?? set.FindLastIndex(), name => names?.Contains(name) != false)!;
        snapshot.Complete();
        return snapshot;
    }

    /// <summary>The digests of all tables, including the query history and the internal ones.</summary>
    public static List<TableDigest> Tables(this DatabaseSet set)
    {
        using var snapshot = set.PinNow();
        return [.. snapshot.Digest().SelectMany(d => d.Tables)];
    }
}
