using DistDb.Data.Core;
using DistDb.Node.Cluster.Monitoring;
using DistDb.Node.Database;
using DistDb.Node.Database.Reads;
using DistDb.Node.Engine;

namespace DistDb.Node.Requests.Reads;

/// <summary>
/// The remaining rows of a query, which can be read as long as this node's content is trusted. Dispose this object soon, and immediately
/// when <see cref="Stopped"/> is cancelled.
/// </summary>
internal sealed class QueryRows : IDisposable
{
    private const string Client = "its client to read the rows";

    private readonly RowCursor _rows;
    private readonly RunningReads.Read? _activity;
    private readonly DatabaseLease _lease;
    private readonly ReadGuard _guard;

    /// <param name="lease">The database that is read.</param>
    /// <param name="guard">Checks that its content is still trusted.</param>
    /// <param name="activity">The query's activity, which ends when these rows are disposed; null for the node's own query.</param>
    internal QueryRows(RowCursor rows, DatabaseLease lease, ReadGuard guard, RunningReads.Read? activity)
    {
        _activity = activity;
        _activity?.WaitsFor = Client;
        _rows = rows;
        _lease = lease;
        _guard = guard;
    }

    /// <inheritdoc cref="RowCursor.Stopped"/>
    public CancellationToken Stopped => _rows.Stopped;

    /// <inheritdoc cref="RowCursor.WaitForClientAsync"/>
    public Task WaitForClientAsync(Task progress) => _rows.WaitForClientAsync(progress);

    /// <summary>Reads the next batch as soon as a reader's thread is free.</summary>
    /// <inheritdoc cref="RowCursor.Next" path="/param"/>
    /// <exception cref="OperationCanceledException">The client has disconnected.</exception>
    /// <exception cref="StorageFailedException">The file cannot be read.</exception>
    public async ValueTask<RowBatch> NextAsync(WireWriter? packed = null)
    {
        _activity?.WaitsFor = "a reader";
        using var slot = await _rows.EnterAsync();
        RowBatch batch;
        _activity?.WaitsFor = null;
        try
        {
            batch = _guard.ReadOn(_lease, () => _rows.Next(packed)) ?? new([], IsLast: true, _guard.Unavailable(_lease.Name));
        }
        catch (OperationCanceledException) when (_activity is { IsCancelled: true })
        {
            batch = new([], IsLast: true, _activity.Refusal ?? ActivityItem.Cancellation("query"));
        }

        if (_activity is { } activity)
        {
            activity.Rows += batch.Rows.Count + batch.PackedCount;
            (activity.ScannedRows, activity.Failure, activity.WaitsFor) = (_rows.ScannedRows, batch.Failure?.Code, Client);
        }

        return batch;
    }

    public void Dispose()
    {
        _rows.Dispose();
        _lease.Dispose();
        _activity?.Dispose();
    }
}
