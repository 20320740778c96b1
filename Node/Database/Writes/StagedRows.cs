using System.Globalization;
using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Engine;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// Executes the steps of an import (<see cref="ImportPart"/>) within a write. The pieces are stored in the database that gets the rows, so
/// the effect of an entry depends on that file alone. Each method throws a <see cref="StorageFailedException"/> if the storage fails.
/// </summary>
internal sealed class StagedRows(Connection connection, WriterSchema schema, StatementExecutor statements)
{
    private const string Table = InternalSchema.Pieces;

    /// <summary>A running import sends a piece much more often, so one that pauses this long was on a node that has failed.</summary>
    private const long PauseMsMax = 3_600_000;

    /// <summary>The time of a database's oldest piece; null if it has none.</summary>
    public static long? FindOldestMs(Connection connection) =>
        Exists(connection) && connection.ReadTexts($"SELECT time_ms FROM {Table} ORDER BY time_ms LIMIT 1") is [var oldest]
            ? long.Parse(oldest, CultureInfo.InvariantCulture)
            : null;

    /// <summary>Executes a step in the open scope.</summary>
    /// <returns>If a row is rejected, <see cref="Failure.StatementIndex"/> is its position, unless that is unknown.</returns>
    public StatementOutcome Run(EntryContext entry, Statement statement)
    {
        var (part, inserted) = (statement.Import!, 0L);
        var failure = part.Step == ImportStep.Insert ? Insert(statement, part, out inserted) : null;
        if (part.Step == ImportStep.Stage)
        {
            Stage(entry, statement, part);
        }
        else if (failure is null)
        {
            // After an insert, this finds the pieces that were stored twice because their outcome was unknown.
            Delete("attempt = ?1", delete => delete.Bind(1, part.Attempt.ToByteArray()));
        }

        return new(failure is null ? new(inserted, connection.LastInsertId, null) : null, failure, InteractiveStatementKind.Write);
    }

    /// <summary>Deletes the pieces of imports that have paused for too long, or that predate a reset of the time.</summary>
    public void ForgetAbandoned(EntryContext entry) =>
        Delete($"attempt IN (SELECT attempt FROM {Table} GROUP BY attempt HAVING abs(max(time_ms) - ?1) > {PauseMsMax})", delete =>
            delete.Bind(1, entry.TimeMs)
        );

    private void Stage(EntryContext entry, Statement statement, ImportPart part)
    {
        if (!Exists(connection))
        {
            schema.OnChanging();
            connection.RunInternal(InternalSchema.CreatePieces);
        }

        if (part.Number == 0)
        {
            // The pieces of a failed node would count towards the database's size limit, and could make the client's retry fail.
            Delete("request = ?1 AND attempt <> ?2", delete =>
                delete.Bind(1, part.Request.ToByteArray()).Bind(2, part.Attempt.ToByteArray())
            );
            ForgetAbandoned(entry);
        }

        using var insert = connection.CreateInternal($"INSERT INTO {Table} VALUES (?1, ?2, ?3, ?4, ?5)");
        insert.Bind(1, part.Attempt.ToByteArray()).Bind(2, part.Request.ToByteArray()).Bind(3, part.Number).Bind(4, entry.TimeMs);
        insert.Bind(5, statement.Parameters.Positional![0].Blob).Run();

        // The rowid is part of the write's effect, and can differ after a backup.
        connection.LastInsertId = 0;
    }

    private Failure? Insert(Statement statement, ImportPart part, out long inserted)
    {
        var (pieces, position) = (FindPieces(part), 0);
        inserted = 0;
        var fullSql = SqlOf(statement, part.BatchRows);
        Failure? failure =
            pieces.Count == part.Number
                ? null
                : new(
                    FailureCode.Conflict,
                    "The rows that were sent are gone, because the database was restored or the same import was started again."
                );
        for (var i = 0; i <= pieces.Count && failure is null; i++)
        {
            var reader = new WireReader(i < pieces.Count ? Take(pieces[i]) : statement.Parameters.Positional![0].Blob);
            while (!reader.AtEnd && failure is null)
            {
                var start = reader;
                var values = PackedValues.ReadUpTo(ref reader, part.BatchRows * part.ColumnCount);
                var count = values.Count / part.ColumnCount;
                var outcome = RunBatch(count == part.BatchRows ? fullSql : SqlOf(statement, count), values);
                failure = outcome.Failure is { } rejected ? Locate(statement, start, position, count, rejected) : null;
                (position, inserted) = (position + count, inserted + (outcome.Result?.RowsAffected ?? 0));
            }
        }

        return failure;
    }

    private static bool Exists(Connection connection) =>
        connection.ReadTexts("SELECT name FROM main.sqlite_master WHERE name = ?1", Table).Count > 0;

    private static string SqlOf(Statement statement, int rowCount) =>
        statement.Sql + string.Concat(Enumerable.Repeat(statement.Sql[statement.Sql.LastIndexOf('(')..].Insert(0, ", "), rowCount - 1));

    private StatementOutcome RunBatch(string sql, PackedValues values) =>
        statements.Run(new(sql, StatementParameters.FromPositional(values)));

    /// <summary>SQLite's error names no row, so this repeats a rejected batch row by row. The write is rolled back in any case.</summary>
    private Failure Locate(Statement statement, WireReader rows, int position, int count, Failure failure)
    {
        if (failure.Code is not (FailureCode.Constraint or FailureCode.SqlError))
        {
            return failure;
        }

        // If SQLite has rolled back the earlier rows, or has kept a part of the batch, another row would be blamed.
        for (var i = 0; i < count && count > 1 && connection.InTransaction && (i > 0 || connection.Changes == 0); i++)
        {
            if (RunBatch(statement.Sql, PackedValues.Read(ref rows, statement.Import!.ColumnCount)).Failure is { } rejected)
            {
                return rejected with { StatementIndex = position + i };
            }
        }

        return count == 1 ? failure with { StatementIndex = position } : failure;
    }

    private List<long> FindPieces(ImportPart part)
    {
        if (part.Number <= 0 || !Exists(connection))
        {
            return [];
        }

        using var find = connection.CreateInternal($"SELECT min(rowid) FROM {Table} WHERE attempt = ?1 GROUP BY number ORDER BY number");
        return find.Bind(1, part.Attempt.ToByteArray()).ReadAll(row => row.Integer(0));
    }

    /// <summary>Deletes a piece before its rows are inserted, so that they reuse its pages.</summary>
    private byte[] Take(long rowid)
    {
        using var take = connection.CreateInternal($"SELECT rows FROM {Table} WHERE rowid = ?1");
        _ = take.Bind(1, rowid).Step();
        var rows = take.Blob(0);
        take.Reset();
        Delete("rowid = ?1", delete => delete.Bind(1, rowid));
        return rows;
    }

    private void Delete(string condition, Func<InternalStatement, InternalStatement> bind)
    {
        if (Exists(connection))
        {
            using var delete = connection.CreateInternal($"DELETE FROM {Table} WHERE {condition}");
            bind(delete).Run();
        }
    }
}
