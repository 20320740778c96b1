using DistDb.Node.Commands;
using DistDb.Node.Engine;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// An open log entry: a transaction in its database, or in the cluster's file. Following entries of that file may share it
/// (<see cref="BeginNext"/>). It ends with <see cref="DatabaseSet.Commit"/> or <see cref="Rollback"/>. Only its lane uses it.
/// </summary>
internal sealed class EntryTransaction
{
    private readonly DatabaseLease _lease;

    /// <param name="lease">Keeps the file open. The transaction takes ownership of the lease.</param>
    /// <inheritdoc cref="DatabaseWriter.Begin" path="/exception"/>
    public EntryTransaction(string name, DatabaseLease lease, EntryContext context)
    {
        (Name, _lease, Previous) = (name, lease, lease.AppliedIndex);
        Writer.Begin(Adapt(Context = context));
    }

    /// <summary>The database, or <see cref="DatabaseName.Cluster"/>.</summary>
    public string Name { get; }

    public DatabaseWriter Writer => _lease.Writer;

    /// <summary>The values that the entry provides to its statements.</summary>
    public EntryContext Context { get; private set; }

    /// <summary>The file's entry before this one; 0 if there is none.</summary>
    public long Previous { get; private set; }

    /// <summary>The operation that was replayed, or null.</summary>
    public WriteCommand? Operation { get; private set; }

    /// <summary>Whether the entry sets the cluster's id.</summary>
    public bool IsBootstrap { get; set; }

    /// <inheritdoc cref="DatabaseWriter.MayRejectCommit"/>
    public bool MayRejectCommit => Writer.MayRejectCommit;

    /// <inheritdoc cref="DatabaseWriter.BeginNext"/>
    public void BeginNext(EntryContext next)
    {
        (Previous, Context) = (Context.Index, next);
        Writer.BeginNext(Adapt(next));
    }

    /// <inheritdoc cref="DatabaseWriter.Renumber"/>
    public void Renumber(long index)
    {
        Context = Context with { Index = index };
        Writer.Renumber(index);
    }

    /// <summary>
    /// Returns a sentence that describes the gap if the file is not at the position that the leader's file had before this entry; otherwise
    /// null.
    /// </summary>
    /// <param name="previous">The <see cref="WriteBatch.Previous"/> of the entry.</param>
    public string? FindGap(long previous) =>
        previous == Previous
            ? null
            : $"Entry {Context.Index} follows entry {previous} on the leader, but entry {Previous} on this node: one of the files was "
                + "replaced by another copy.";

    /// <inheritdoc cref="DatabaseWriter.Replay"/>
    public IReadOnlyList<StatementResult> Replay(LoggedWrite write, int ordinal, bool collectRows, CancellationToken interruption = default)
    {
        var results = Writer.Replay(write, ordinal, collectRows, interruption);
        Operation = write.Command.Operation is null ? null : write.Command;
        return results;
    }

    /// <summary>Rolls the transaction back. Does nothing if it has ended, or if the files were closed.</summary>
    /// <inheritdoc cref="DatabaseWriter.Rollback" path="/exception"/>
    public void Rollback()
    {
        if (!_lease.IsEnded)
        {
            using (_lease)
            {
                Writer.Rollback();
            }
        }
    }

    /// <summary>Commits the file. The cluster's file has no virtual tables, so a rejected commit is a failure of the storage.</summary>
    /// <inheritdoc cref="DatabaseSet.Commit" path="/exception"/>
    public void CommitFile()
    {
        if (Name == DatabaseName.Cluster)
        {
            Writer.Commit();
        }
        else
        {
            Writer.CommitUnlessRejected();
        }
    }

    /// <summary>Releases the lease after the commit, so that the file may be closed again.</summary>
    public void End() => _lease.Dispose();

    /// <summary>Turns the change feed off for internal databases, because no client subscribes to them.</summary>
    private EntryContext Adapt(EntryContext context) =>
        Name == DatabaseName.Cluster || DatabaseName.IsStaging(Name) ? context with { ChangesBytesMax = null } : context;
}
