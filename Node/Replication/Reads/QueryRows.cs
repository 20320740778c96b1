using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Reads;

namespace DistDb.Node.Replication.Reads;

/// <summary>
/// The remaining rows of a query, while this node's content is verified. Dispose it soon, and immediately when <see cref="Stopped"/> is
/// cancelled.
/// </summary>
internal sealed class QueryRows : IDisposable
{
    private readonly RowCursor _rows;
    private readonly DatabaseLease _lease;
    private readonly Func<DatabaseLease, Func<RowBatch>, RowBatch?> _read;
    private readonly Func<Failure> _closed;

    /// <param name="lease">The database that is read.</param>
    /// <param name="read">Reads a batch; returns null if the content was found to be bad.</param>
    /// <param name="closed">The error for clients in that case.</param>
    internal QueryRows(RowCursor rows, DatabaseLease lease, Func<DatabaseLease, Func<RowBatch>, RowBatch?> read, Func<Failure> closed)
    {
        _rows = rows;
        _lease = lease;
        _read = read;
        _closed = closed;
    }

    /// <inheritdoc cref="RowCursor.Stopped"/>
    public CancellationToken Stopped => _rows.Stopped;

    /// <summary>Reads the next batch on the calling thread.</summary>
    /// <exception cref="OperationCanceledException">The client has disconnected.</exception>
    /// <exception cref="StorageFailedException">The file cannot be read.</exception>
    public RowBatch Next() => _read(_lease, _rows.Next) ?? new([], IsLast: true, _closed());

    public void Dispose()
    {
        _rows.Dispose();
        _lease.Dispose();
    }
}
