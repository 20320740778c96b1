using DistDb.Data.Calls;
using DistDb.Data.Core;
using DistDb.Data.Threading;

namespace DistDb.Data;

/// <summary>The result of one statement. Its rows are in memory or still being received.</summary>
internal sealed class StatementResult
{
    /// <summary>A new result without columns and changes.</summary>
    public static StatementResult Nothing => new() { RowsAffected = 0 };

    /// <summary>The column names; null if the statement has no columns.</summary>
    public IReadOnlyList<string>? Columns { get; set; }

    /// <summary>The declared type of each column in upper case, or the storage class of its first value.</summary>
    public IReadOnlyList<string> Types { get; set; } = [];

    /// <summary>The number of changed rows; null for a query.</summary>
    public long? RowsAffected { get; set; }

    /// <summary>Whether the statement changed or may have changed rows.</summary>
    public bool IsChange => Columns is null || RowsAffected > 0;

    public List<SqlValue[]> Rows { get; } = [];

    /// <summary>The source of further rows; null if all have been received.</summary>
    public PendingCall? Rest { get; set; }

    /// <summary>Receives all further rows into <see cref="Rows"/>.</summary>
    /// <exception cref="NodeFailure">The query has failed, or the connection was lost.</exception>
    public async Task ReadAllAsync(CancellationToken cancellation)
    {
        using var rest = Rest;
        while (rest is not null && await rest.ReadRowAsync(cancellation).ConfigureAwait(false) is { } row)
        {
            cancellation.ThrowIfCancellationRequested();
            Rows.Add(row);
        }

        Rest = null;
    }

    /// <summary>Waits for the next row that is not in <see cref="Rows"/>; null at the end. A failure ends the query.</summary>
    /// <param name="timeout">How long to wait for it.</param>
    /// <param name="cancellation">Cancels the query.</param>
    /// <exception cref="DistDbException">The query has failed, or the connection was lost.</exception>
    public async ValueTask<SqlValue[]?> ReadOnAsync(TimeSpan timeout, CancellationToken cancellation)
    {
        if (Rest is not { } rest)
        {
            return null;
        }

        SqlValue[]? row = null;
        using var limit = new TimeLimit(timeout, cancellation);
        try
        {
            cancellation.ThrowIfCancellationRequested();
            row = await rest.ReadRowAsync(limit.Token).ConfigureAwait(false);
            Rest = row is null ? null : rest;
            return row;
        }
        catch (OperationCanceledException e) when (!cancellation.IsCancellationRequested)
        {
            throw BrokenOff("No data arrived within the command's timeout.", ErrorCodes.Timeout, e);
        }
        catch (NodeFailure e)
        {
            throw e.Error is null ? BrokenOff(e.Message, e.Code, e) : Cluster.Explain(new(timeout), e, mayBeDone: false);
        }
        finally
        {
            if (row is null)
            {
                rest.Dispose();
            }
        }
    }

    private static DistDbException BrokenOff(string why, string code, Exception inner) =>
        new($"The result is incomplete: {why} Run the query again.", code, isTransient: true, DistDbOutcome.NotDone, inner);
}
