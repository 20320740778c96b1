using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;

namespace DistDb.Tests.Support.Sql;

/// <summary>An open entry. As on a leader, its writes are executed again if a later one rolls back the whole transaction.</summary>
internal sealed class LeaderEntry
{
    private readonly DatabaseWriter _writer;
    private readonly EntryContext _context;

    public LeaderEntry(DatabaseWriter writer, EntryContext context)
    {
        (_writer, _context) = (writer, context);
        writer.Begin(context);
    }

    /// <summary>The writes that have succeeded.</summary>
    public List<LoggedWrite> Writes { get; } = [];

    /// <summary>How often the whole transaction was rolled back.</summary>
    public int LostCount { get; private set; }

    public WriteOutcome Execute(string sql) => Execute(new WriteCommand { Statements = [TestDatabase.Sql(sql)], Client = "127.0.0.1" });

    public WriteOutcome Execute(WriteCommand command, WriteRights? rights = null, TimeSpan? limit = null)
    {
        var outcome = _writer.Execute(command, Writes.Count, rights ?? new(MayChangeSchema: true), limit ?? Timeout.InfiniteTimeSpan);
        if (outcome is WriteOutcome.Succeeded succeeded)
        {
            Writes.Add(new(command, succeeded.Effect));
        }

        if (_writer.TransactionLost)
        {
            LostCount++;
            _writer.Rollback();
            ReplayOn(_writer);
        }

        return outcome;
    }

    /// <summary>Begins the entry on a replica, and executes its writes.</summary>
    public void ReplayOn(DatabaseWriter replica, EntryContext? context = null)
    {
        replica.Begin(context ?? _context);
        foreach (var (ordinal, write) in Writes.Index())
        {
            replica.Replay(write, ordinal, collectRows: false);
        }
    }
}
