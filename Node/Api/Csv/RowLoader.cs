using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Requests.Writes;

namespace DistDb.Node.Api.Csv;

/// <summary>The table that gets the rows of an import.</summary>
/// <param name="Columns">Empty if the import creates the table.</param>
/// <param name="HasConflictClause">Whether a rejected row may keep or undo others, so that it could not be found within a batch.</param>
/// <param name="RefersToItself">Whether a foreign key may refer to a later row of the file.</param>
internal sealed record ImportTarget(string Name, IReadOnlyList<CsvTarget> Columns, bool HasConflictClause, bool RefersToItself);

/// <summary>
/// Replicates the rows of a file in pieces, and inserts them with one write (docs/design/backups.md). Each instance runs one import.
/// </summary>
/// <param name="write">The database, the caller and the idempotency key.</param>
/// <param name="request">See <see cref="ImportPart.Request"/>.</param>
internal sealed class RowLoader(WriteService writes, RequestTimeouts timeouts, WriteCommand write, Guid request)
{
    /// <summary>The memory for the pieces that are being replicated.</summary>
    public const int MemoryBytes = (PiecesUnderWay + 2) * PieceBytes;

    private const int PieceBytes = 1 << 20;
    private const int PiecesUnderWay = 3;

    /// <summary>More values in one statement do not make it faster.</summary>
    private const int BatchValues = 1000;

    /// <summary>A piece is sent again for this long, so that an import survives a failover.</summary>
    private static readonly TimeSpan _pieceLimit = TimeSpan.FromSeconds(30);

    private readonly Queue<Task<Failure?>> _underWay = [];

    /// <param name="timeout">The time limit of the write that inserts the rows.</param>
    /// <param name="onProgress">Receives the bytes of the file that were sent; null when the insert begins.</param>
    /// <param name="cancellation">Cancels the import, unless the insert has begun.</param>
    /// <exception cref="RequestRejectedException">A value cannot be converted.</exception>
    public async Task<WriteResult> LoadAsync(
        CsvTable file,
        ImportTarget table,
        TimeSpan timeout,
        Action<long?> onProgress,
        CancellationToken cancellation
    )
    {
        var width = file.Columns.Count(column => !column.Target.IsGenerated);
        ImportPart part = new(
            ImportStep.Stage,
            Guid.NewGuid(),
            request,
            0,
            width,
            table.HasConflictClause ? 1 : Math.Max(1, BatchValues / width)
        );
        WriteResult? result = null;
        try
        {
            var piece = new WireWriter();
            using var rows = file.Open();
            while (result is null && rows.Read())
            {
                file.Write(rows, piece);
                if (piece.BytesWritten >= PieceBytes)
                {
                    cancellation.ThrowIfCancellationRequested();
                    _underWay.Enqueue(StageAsync(part.ToStatement("", piece.ToArray())));
                    part = part with { Number = part.Number + 1 };

                    // The reserved memory covers only one piece with a huge row.
                    result = await WaitAsync(remaining: piece.BytesWritten > 2 * PieceBytes ? 0 : PiecesUnderWay);
                    piece.Clear();
                    onProgress(rows.Position);
                }
            }

            result ??= await WaitAsync(remaining: 0);
            cancellation.ThrowIfCancellationRequested();
            onProgress(null);
            var insert = write with { IsTransaction = true, Statements = [.. StatementsOf(file, table, part, piece.ToArray())] };
            return result ??= await writes.WriteUntilAsync(insert, timeout, memory: null, abandoned: cancellation);
        }
        finally
        {
            await Task.WhenAll(_underWay).SuppressThrowing();

            // An insert with an unknown outcome then either has committed, or fails. If this fails too, the pieces expire.
            if (part.Number > 0 && result is not WriteResult.Done { IsDuplicate: false })
            {
                var discard = (part with { Step = ImportStep.Discard }).ToStatement("", []);
                var cleanup = new WriteCommand
                {
                    Database = write.Database,
                    AsOf = write.AsOf,
                    Statements = [discard],
                };
                _ = await writes.WriteUntilAsync(cleanup, timeouts.Default, memory: null, abandoned: CancellationToken.None);
            }
        }
    }

    private static IEnumerable<Statement> StatementsOf(CsvTable file, ImportTarget table, ImportPart part, byte[] lastRows)
    {
        var name = SqlName.Quote(table.Name);
        if (table.Columns.Count == 0)
        {
            yield return new($"CREATE TABLE {name} ({string.Join(", ", file.Definitions)})", StatementParameters.None);
        }

        if (table.RefersToItself)
        {
            yield return new("PRAGMA defer_foreign_keys = ON", StatementParameters.None);
        }

        List<string> columns = [.. file.Columns.Where(column => !column.Target.IsGenerated).Select(column => SqlName.Quote(column.Name))];
        var sql = $"INSERT INTO {name} ({string.Join(", ", columns)}) VALUES ({string.Join(", ", columns.Select(_ => "?"))})";
        yield return (part with { Step = ImportStep.Insert }).ToStatement(sql, lastRows);
    }

    /// <returns>The failure of a piece, or null.</returns>
    private async Task<WriteResult?> WaitAsync(int remaining)
    {
        while (_underWay.Count > remaining)
        {
            if (await _underWay.Dequeue() is { } failure)
            {
                return new WriteResult.NotDone(failure);
            }
        }

        return null;
    }

    private async Task<Failure?> StageAsync(Statement piece)
    {
        var deadline = timeouts.Time.DeadlineAfter(_pieceLimit);
        while (true)
        {
            var stage = write with { IdempotencyKey = null, Statements = [piece] };
            var result = await writes.WriteUntilAsync(stage, timeouts.Default, memory: null, abandoned: CancellationToken.None);
            var failure = (result as WriteResult.NotDone)?.Failure;
            if (failure is null || !ErrorKind.Of(failure.Code).MayResend)
            {
                return failure;
            }

            if (deadline.HasPassed)
            {
                // An unknown outcome concerns only the piece. The table is certainly unchanged.
                return failure.Code == FailureCode.OutcomeUnknown
                    ? new(FailureCode.NoQuorum, "The cluster did not confirm the rows in time. Nothing was imported; try again.")
                    : failure;
            }

            await Task.Delay(TimeSpan.FromMilliseconds(200), timeouts.Time);
        }
    }
}
