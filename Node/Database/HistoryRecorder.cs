using DistDb.Node.Commands;
using DistDb.Node.Database.Comparison;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;

namespace DistDb.Node.Database;

/// <summary>Writes to the file of the <see cref="QueryHistory"/>, which has no entries of its own. It needs the history's lane.</summary>
internal sealed class HistoryRecorder(DatabaseCache databases, DatabaseList list, OpenPins snapshots, MissingDatabases missing)
{
    private static string Name => DatabaseName.HistoryQuery.Value;

    /// <summary>Adds the writes of committed entries to the query history, skipping duplicates.</summary>
    /// <param name="entries">Entries in the order of the log, without a gap since the last call.</param>
    /// <inheritdoc cref="DatabaseWriter.Commit" path="/exception"/>
    public void Record(IEnumerable<(long Index, WriteBatch Batch)> entries)
    {
        Queue<(long Index, WriteBatch Batch)> waiting = new(entries.Where(e => QueryHistory.Concerns(e.Batch)));
        if (waiting.Count == 0)
        {
            return;
        }

        if (missing.Skips(Name))
        {
            waiting.ToList().ForEach(skipped => missing.Skip(Name, new(skipped.Index, skipped.Batch.TimeMs, 0)));
            return;
        }

        using var lease = databases.LeaseForWriting(Name);
        while (waiting.TryDequeue(out var first))
        {
            if (first.Index <= lease.AppliedIndex)
            {
                continue;
            }

            List<(long Index, WriteBatch Batch)> group = [first];
            while (waiting.TryPeek(out var next) && !snapshots.Separates(first.Index, next.Index))
            {
                group.Add(waiting.Dequeue());
            }

            var context = new EntryContext(group[^1].Index, group[^1].Batch.TimeMs, 0);
            snapshots.Preserve(Name, context.Index, context.TimeMs);
            lease.Writer.Begin(context);
            lease.Writer.History!.Add(group);
            lease.Writer.Commit();
            list.Advance(Name, context.Index);
            snapshots.LimitWal(Name, lease.Writer);
        }
    }
}
