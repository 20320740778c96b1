using System.Diagnostics;
using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Commands;
using DistDb.Node.Raft;
using DistDb.Node.Replication;
using DistDb.Node.Replication.Reads;

namespace DistDb.Node.Api.Query;

/// <summary>
/// Sends the rows of a query at the speed at which the client receives them. After the status was sent, an error can only be reported by
/// aborting the connection, so that clients do not mistake a partial result for the complete one.
/// </summary>
internal sealed partial class RowStreamWriter(ClusterNode node, ILogger<RowStreamWriter> logger)
{
    /// <summary>
    /// Bytes to buffer before they are passed to ASP.NET Core, which buffers about as many before it waits for the client.
    /// </summary>
    private const int FlushBytes = 64 * 1024;

    /// <param name="context">The request; its response has not begun.</param>
    /// <param name="index">The log index that the rows reflect.</param>
    /// <param name="first">The columns and the first rows.</param>
    /// <param name="rest">The remaining rows, disposed here; null if there are none.</param>
    /// <param name="started">When the request arrived, as a <see cref="System.Diagnostics.Stopwatch"/> timestamp.</param>
    /// <param name="limit">The request's time limit.</param>
    public async Task SendAsync(HttpContext context, LogIndex index, RowSet first, QueryRows? rest, long started, TimeSpan limit)
    {
        // Buffered rows block no other request, so the client may take as long as a request may last.
        using var timeoutSource = node
            .Time.DeadlineAfter(limit > node.RequestTimeout ? limit : node.RequestTimeout)
            .CancelAfter(context.RequestAborted);
        try
        {
            using (rest)
            {
                await SendAsync(context, index, first, rest, started, timeoutSource.Token).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException) when (!context.RequestAborted.IsCancellationRequested)
        {
            Break(context, "the client did not read the rows within the time limit, or the database file was replaced.");
        }
    }

    private async Task SendAsync(
        HttpContext context,
        LogIndex index,
        RowSet first,
        QueryRows? rest,
        long started,
        CancellationToken cancellationToken
    )
    {
        var response = context.Response;
        using var writer = Create(context);
        response.ContentType = writer.ContentType;
        AnswerHeaders.Set(response, index, node.Id);
        writer.Begin(first.Columns, first.Types);
        await WriteAsync(first.Rows, rest?.Stopped ?? cancellationToken).ConfigureAwait(false);
        for (var isLast = rest is null; !isLast; )
        {
            var batch = rest!.Next();
            if (batch.Failure is { } failure)
            {
                Break(context, failure.ToLogText());
                return;
            }

            isLast = batch.IsLast;
            var stopped = rest.Stopped;
            if (isLast)
            {
                // Stop waiting for the client as soon as another request needs the database connection.
                stopped = cancellationToken;
                rest.Dispose();
            }

            await WriteAsync(batch.Rows, stopped).ConfigureAwait(false);
        }

        writer.End(index.Value, node.Id.Value, Stopwatch.GetElapsedTime(started).TotalMilliseconds);
        writer.Commit();

        // ASP.NET Core sends a small response together with its end, which saves a packet.
        if (response.HasStarted)
        {
            await response.BodyWriter.FlushAsync(cancellationToken).ConfigureAwait(false);
        }

        async ValueTask WriteAsync(IReadOnlyList<SqlValue[]> rows, CancellationToken stopped)
        {
            foreach (var row in rows)
            {
                writer.Write(row);
                if (writer.PendingBytes + response.BodyWriter.UnflushedBytes >= FlushBytes)
                {
                    writer.Commit();
                    await response.BodyWriter.FlushAsync(stopped).ConfigureAwait(false);
                }
            }
        }
    }

    private static IRowsWriter Create(HttpContext context)
    {
        var (isPretty, asObjects) = AnswerFormat.JsonOptionsOf(context.Request);
        return AnswerFormat.IsCsv(context.Request.Headers.Accept)
            ? new CsvRowsWriter(context.Response.BodyWriter)
            : new JsonRowsWriter(context.Response.BodyWriter, isPretty, asObjects);
    }

    private void Break(HttpContext context, string reason)
    {
        LogBroken(reason);
        context.Abort();
    }

    [LoggerMessage(EventId = 501, Level = LogLevel.Warning, Message = "Response aborted before its last row: {Reason}")]
    private partial void LogBroken(string reason);
}
