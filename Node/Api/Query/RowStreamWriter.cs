using System.Buffers;
using System.Diagnostics;
using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Machine;
using DistDb.Node.Raft;
using DistDb.Node.Requests.Reads;

namespace DistDb.Node.Api.Query;

/// <summary>
/// Streams the rows of a query to the client, no faster than the client receives them. Once the HTTP status has been sent, it reports an
/// error by aborting the connection, because the client could otherwise mistake a partial result for a complete one.
/// </summary>
internal sealed class RowStreamWriter(ClusterTopology topology, RequestTimeouts timeouts, ILogger<RowStreamWriter> logger)
{
    /// <param name="context">The request; its response has not begun.</param>
    /// <param name="index">The log index that the rows reflect.</param>
    /// <param name="first">The columns and the first rows.</param>
    /// <param name="rest">The remaining rows, disposed here; null if there are none.</param>
    /// <param name="started">When the request arrived, as a <see cref="System.Diagnostics.Stopwatch"/> timestamp.</param>
    public async Task SendAsync(HttpContext context, LogIndex index, RowSet first, QueryRows? rest, long started, TimeSpan limit)
    {
        // Buffered rows block no other request, so the client may take as long as a request may last.
        using var timeoutSource = timeouts
            .Time.DeadlineAfter(limit > timeouts.Default ? limit : timeouts.Default)
            .CancelAfter(context.RequestAborted);
        try
        {
            using (rest)
            {
                await SendAsync(context, index, first, rest, started, timeoutSource.Token);
            }
        }
        catch (OperationCanceledException) when (!context.RequestAborted.IsCancellationRequested)
        {
            Break(context, "the client did not read the rows within the time limit, or the database file was replaced.");
        }
        catch (InvalidDataException) when (context.Response.HasStarted)
        {
            Break(context, "a value is too long for a cell of a spreadsheet.");
        }
        catch (InvalidDataException e)
        {
            throw new RequestRejectedException(FailureCode.TooLarge, e.Message);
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
        var (isPretty, asObjects) = AnswerFormat.JsonOptionsOf(context.Request);
        using var output = new JsonOutput(context, isPretty) { Stopped = rest?.Stopped ?? cancellationToken };
        var format = AnswerFormat.Choose(context.Request.Headers.Accept);
        var csv = format == AnswerFormat.Csv ? new CsvRowsWriter(response.BodyWriter) : null;
        using var xlsx = format == XlsxRowsWriter.ContentType ? new XlsxRowsWriter() : null;
        response.ContentType = csv is null ? format : CsvRowsWriter.ContentType;
        AnswerHeaders.Set(response, index, topology.Self);
        IReadOnlyList<string>? keys = null;
        if (format == AnswerFormat.Json)
        {
            output.Json.WriteStartObject();
            keys = await ResultJson.BeginRowsAsync(output, first, asObjects);
        }

        csv?.Begin(first.Columns);
        xlsx?.Begin(first.Columns);
        await WriteAsync(first.Rows);
        for (var isLast = rest is null; !isLast; )
        {
            var batch = await rest!.NextAsync();
            if (batch.Failure is { } failure)
            {
                Break(context, failure.ToLogText());
                return;
            }

            isLast = batch.IsLast;
            if (isLast)
            {
                // Stop waiting for the client as soon as another request needs the database connection.
                output.Stopped = cancellationToken;
                rest.Dispose();
            }

            await WriteAsync(batch.Rows);
        }

        xlsx?.End();
        response.BodyWriter.Write(xlsx?.Take());

        // The other formats have no place for these values, so they are also in the headers.
        if (format == AnswerFormat.Json)
        {
            output.Json.WriteEndArray();
            ResultJson.WriteOrigin(output.Json, index.Value, topology.Self.Value, Stopwatch.GetElapsedTime(started).TotalMilliseconds);
            output.Json.WriteEndObject();
            output.Json.Flush();
        }

        // ASP.NET Core sends a small response together with its end, which saves a packet.
        if (response.HasStarted)
        {
            await output.SendAsync();
        }

        ValueTask WriteAsync(IReadOnlyList<SqlValue[]> rows) =>
            format == AnswerFormat.Json ? output.WriteRowsAsync(rows, ValueFormat.Plain, keys) : WriteFileAsync(rows);

        async ValueTask WriteFileAsync(IReadOnlyList<SqlValue[]> rows)
        {
            foreach (var row in rows)
            {
                csv?.Write(row);
                xlsx?.Write(row);

                // The first bytes are held back, so that a small workbook can still be replaced by an error.
                if (xlsx?.PendingBytes >= JsonOutput.FlushBytes)
                {
                    response.BodyWriter.Write(xlsx.Take());
                }

                if (response.BodyWriter.UnflushedBytes >= JsonOutput.FlushBytes)
                {
                    await output.SendAsync();
                }
            }
        }
    }

    private void Break(HttpContext context, string reason)
    {
        RequestErrors.LogAborted(logger, reason);
        context.Abort();
    }
}
