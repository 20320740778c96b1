using System.Diagnostics;
using DistDb.Data;
using DistDb.Data.Core;
using DistDb.Tools.Client;

namespace DistDb.Tools.Backup;

/// <summary>
/// Imports the rows of a CSV file into a table, all or none. Batches of rows go to a temporary table; one transaction then moves them to
/// the target. If the target table does not exist, it is created with types inferred from the values. Each step has an idempotency key, so
/// it is applied once even if nodes fail during the import.
/// </summary>
internal sealed class CsvImport(ClusterConnection cluster, string database, string table, string path, char separator)
{
    private static readonly TimeSpan _retryTime = TimeSpan.FromSeconds(30);

    /// <summary>How long the line of a rejected row is searched. After that, the error has no line.</summary>
    private static readonly TimeSpan _searchTimeMax = TimeSpan.FromMinutes(1);

    private string DraftName { get; } = $"{table}_import_{Guid.NewGuid().ToString("n")[..8]}";

    private string Draft => SqlName.Quote(DraftName);

    /// <summary>Enough for a file of many gigabytes.</summary>
    public static TimeSpan DefaultStatementTimeout { get; } = TimeSpan.FromHours(1);

    /// <summary>The time limit of each statement. The last one may move all rows.</summary>
    public required TimeSpan StatementTimeout { get; init; }

    /// <summary>The columns whose fields are blobs in base64, whatever their declared type.</summary>
    public IReadOnlyList<string> Base64Columns { get; init; } = [];

    /// <summary>The columns whose fields are text, even if they look like base64 or numbers.</summary>
    public IReadOnlyList<string> TextColumns { get; init; } = [];

    /// <summary>What the user should know about the rows that were imported.</summary>
    public List<string> Warnings { get; } = [];

    /// <summary>Runs the import.</summary>
    /// <param name="onProgress">Called with the number of bytes sent.</param>
    /// <param name="cancellation">Cancels the import; no rows are imported.</param>
    /// <returns>The number of imported rows.</returns>
    /// <exception cref="InvalidDataException">The file is not valid CSV.</exception>
    /// <exception cref="DistDbException">The import failed.</exception>
    /// <exception cref="ToolException">The rows could not be sent, or the table has rejected them.</exception>
    public async Task<long> RunAsync(Action<long> onProgress, CancellationToken cancellation)
    {
        var columns = ReadColumns();
        await using var connection = cluster.Connect(database, StatementTimeout, _retryTime);
        var isNew = !await FindTargetsAsync(connection, columns, cancellation);
        CheckBlobs(columns);
        if (isNew && AdviseSeparator(columns) is [_, ..] advice)
        {
            Warnings.Add($"The new table has a single column{advice}.");
        }

        // A column without a type stores values unchanged; the target table's types apply when the rows are moved there.
        var declared = string.Join(", ", columns.Select(c => $"{SqlName.Quote(c.Name)} {(isNew ? c.InferredType : "")}"));
        await connection.ExecuteAsync($"CREATE TABLE {Draft} ({declared})", cancellation);
        try
        {
            var count = await SendRowsAsync(connection, columns, onProgress, cancellation);
            await (
                isNew
                    ? connection.ExecuteAsync($"ALTER TABLE {Draft} RENAME TO {SqlName.Quote(table)}", cancellation)
                    : MoveRowsAsync(connection, columns, count, cancellation)
            );
            return count;
        }
        catch (Exception e)
        {
            await DropDraftAsync(connection, e);
            if (e is DistDbException { Code: ErrorCodes.Constraint or ErrorCodes.SqlError })
            {
                throw Rejected(e.Message);
            }

            throw;
        }
    }

    /// <summary>CSV has no types, so a blob in a column that is not declared as BLOB would silently come back as text.</summary>
    /// <exception cref="InvalidDataException">The user must choose.</exception>
    private void CheckBlobs(List<CsvColumn> columns)
    {
        if (columns.FindAll(column => column.IsAmbiguous) is [_, ..] ambiguous)
        {
            throw new InvalidDataException(string.Join(". And ", ambiguous.Select(Describe)));
        }

        Warnings.AddRange(columns.Where(column => column.LooksLikeBlobs).Select(c => $"Text was imported, although {Describe(c)}."));

        static string Describe(CsvColumn column) =>
            $"the values of the column \"{column.Name}\" look like blobs in base64. If they are blobs, {column.Advise("--base64")}; "
            + $"if they are text, {column.Advise("--text")}";
    }

    /// <summary>A clause for a header line that seems to have another separator; otherwise empty.</summary>
    private string AdviseSeparator(List<CsvColumn> columns) =>
        columns is [{ Name: var header }]
        && ";\t|".FirstOrDefault(other => other != separator && header.Contains(other)) is > '\0' and var found
            ? $"; if the file has several columns, run distdb import with --separator '{(found == '\t' ? @"\t" : found)}'"
            : "";

    private ToolException Rejected(string reason) =>
        new($"{reason.TrimEnd('.')}. Nothing was imported; correct the rows of {path}, or the table \"{table}\".", ExitCode.Failure);

    /// <summary>Moves the rows from the temporary table to the existing one.</summary>
    /// <exception cref="ToolException">The table has rejected a row.</exception>
    private async Task MoveRowsAsync(DistDbConnection connection, List<CsvColumn> columns, long count, CancellationToken cancellation)
    {
        var names = string.Join(", ", columns.Where(c => !c.Target!.IsGenerated).Select(c => SqlName.Quote(c.Name)));
        var insert = $"INSERT INTO {SqlName.Quote(table)} ({names}) SELECT {names} FROM {Draft} ORDER BY _rowid_";
        try
        {
            await connection.ExecuteAsync($"{insert}; DROP TABLE {Draft}", cancellation);
        }
        catch (DistDbException e) when (e.Code is ErrorCodes.Constraint or ErrorCodes.SqlError)
        {
            try
            {
                if (await FindRejectedAsync(connection, insert, count, e, cancellation) is { } position)
                {
                    throw Rejected(FormattableString.Invariant($"line {FindLine(position)}: {e.Message}"));
                }
            }
            catch (DistDbException search)
            {
                e.Advice = $"The line number of the row could not be determined ({search.Code}).";
            }

            throw;
        }
    }

    /// <summary>SQLite's error names no row, so this finds the shortest beginning of the file that has the same error.</summary>
    /// <returns>The position of its last row, from 0; null if no row is to blame alone, as with a deferred foreign key.</returns>
    private async Task<long?> FindRejectedAsync(
        DistDbConnection connection,
        string insert,
        long count,
        DistDbException rejection,
        CancellationToken cancellation
    )
    {
        // A row may refer to a later one of the file, and would then fail without it.
        const string SelfSql = """SELECT 1 FROM pragma_foreign_key_list(?1) WHERE "table" = ?1 COLLATE NOCASE""";
        var isOfParent = rejection.SqliteExtendedErrorCode == SQLitePCL.raw.SQLITE_CONSTRAINT_FOREIGNKEY;
        if (isOfParent && (await connection.QueryAsync(SelfSql, cancellation, table)).Rows.Count > 0)
        {
            return null;
        }

        // Each attempt keeps other writers waiting.
        var (accepted, rejected, watch) = (-1L, count + 1, Stopwatch.StartNew());
        while (rejected - accepted > 1 && watch.Elapsed < _searchTimeMax)
        {
            var length = accepted + ((rejected - accepted) / 2);
            await using var transaction = connection.BeginWithFirstCommand(
                new DistDbTransactionOptions { Mode = DistDbTransactionMode.Immediate }
            );
            try
            {
                await connection.ExecuteAsync(FormattableString.Invariant($"{insert} LIMIT {length}"), cancellation);
                accepted = length;
            }
            catch (DistDbException e) when (e.Code is ErrorCodes.Constraint or ErrorCodes.SqlError)
            {
                (accepted, rejected) =
                    e.SqliteExtendedErrorCode == rejection.SqliteExtendedErrorCode ? (accepted, length) : (length, rejected);
            }
        }

        return rejected - accepted == 1 && accepted >= 0 && accepted < count ? accepted : null;
    }

    /// <summary>The line, from 1, on which the row at a position begins.</summary>
    private int FindLine(long position)
    {
        using var text = Utf8Text.Open(path);
        var reader = new CsvReader(text, separator);
        _ = ReadHeader(reader);
        for (var count = 0L; count <= position; count++)
        {
            _ = reader.Read();
        }

        return reader.Line;
    }

    /// <summary>Drops the temporary table after a failure. If this fails too, the error reports both failures.</summary>
    private async Task DropDraftAsync(DistDbConnection connection, Exception failure)
    {
        try
        {
            await connection.ExecuteAsync($"DROP TABLE IF EXISTS {Draft}", CancellationToken.None);
        }
        catch (DistDbException e)
        {
            throw new ToolException(
                $"{ApiAdvice.ForTools(failure).TrimEnd('.')}. The temporary table {Draft} could not be dropped either "
                    + $"({ApiAdvice.ForTools(e).TrimEnd('.')}); drop it when the cluster is available.",
                ExitCode.Failure
            );
        }
    }

    /// <summary>Reads the whole file before anything is sent.</summary>
    private List<CsvColumn> ReadColumns()
    {
        using var text = Utf8Text.Open(path);
        var reader = new CsvReader(text, separator);
        var columns = ReadHeader(reader);
        foreach (var (name, hasBlobs) in Base64Columns.Select(name => (name, true)).Concat(TextColumns.Select(name => (name, false))))
        {
            var column = columns.Find(column => column.Name.Equals(name, StringComparison.OrdinalIgnoreCase))
                ?? throw new InvalidDataException($"the header line has no column \"{name}\"");
            column.HasBlobs =
                column.HasBlobs != !hasBlobs
                    ? hasBlobs
                    : throw new InvalidDataException($"the column \"{name}\" cannot have both --base64 and --text");
        }

        while (ReadRow(reader, columns) is { } row)
        {
            for (var i = 0; i < row.Count; i++)
            {
                columns[i].Observe(row[i]);
            }
        }

        return columns;
    }

    private static List<CsvColumn> ReadHeader(CsvReader reader)
    {
        var names = reader.Read() ?? throw new InvalidDataException("the file is empty");
        DropEmptyEnd(names, count: 0);
        reader.HasEmptyRows = names.Count == 1;
        return names.Count == 0
            ? throw new InvalidDataException("the header line is empty")
            : names.ConvertAll(name => new CsvColumn(
                name ?? throw new InvalidDataException("the header line contains a column without a name")
            ));
    }

    private static List<string?>? ReadRow(CsvReader reader, List<CsvColumn> columns)
    {
        if (reader.Read() is not { } row)
        {
            return null;
        }

        DropEmptyEnd(row, columns.Count);
        return row.Count == columns.Count
            ? row
            : throw new InvalidDataException($"line {reader.Line} has {row.Count} fields, but the header line has {columns.Count} columns");
    }

    /// <summary>Removes empty fields after the last column; spreadsheets write separators for unused columns.</summary>
    private static void DropEmptyEnd(List<string?> row, int count)
    {
        while (row.Count > count && row[^1] is null)
        {
            row.RemoveAt(row.Count - 1);
        }
    }

    private async Task<long> SendRowsAsync(
        DistDbConnection connection,
        List<CsvColumn> columns,
        Action<long> onProgress,
        CancellationToken cancellation
    )
    {
        using var text = Utf8Text.Open(path);
        var reader = new CsvReader(text, separator);
        _ = ReadHeader(reader);
        using var copy = new DistDbBulkCopy(connection)
        {
            DestinationTableName = DraftName,
            BulkCopyTimeout = connection.DefaultTimeout,
            NotifyAfter = 1,
        };
        copy.DistDbRowsCopied += (_, _) => onProgress(((FileStream)text.BaseStream).Position);
        try
        {
            await copy.WriteAsync(columns.ConvertAll(column => column.Name), ReadAsync, cancellation);
            return copy.RowsCopied;
        }
        catch (DistDbException e)
        {
            // The provider's advice names the rows that it has written, but those are only in the temporary table.
            e.Advice = "No rows were imported.";
            throw new ToolException(ApiAdvice.ForTools(e), ExitCode.Failure);
        }

        ValueTask<bool> ReadAsync(List<SqlValue> values, CancellationToken _)
        {
            var row = ReadRow(reader, columns);
            for (var i = 0; i < row?.Count; i++)
            {
                values.Add(Convert(columns[i], row[i], reader.Line));
            }

            return new(row is not null);
        }
    }

    private static SqlValue Convert(CsvColumn column, string? value, int line)
    {
        try
        {
            return column.Convert(value);
        }
        catch (InvalidDataException e)
        {
            throw new InvalidDataException($"line {line}: {e.Message}");
        }
    }

    /// <summary>Reads the column declarations of the target table.</summary>
    /// <returns>False if the table does not exist.</returns>
    /// <exception cref="InvalidDataException">The table lacks one of the columns.</exception>
    private async Task<bool> FindTargetsAsync(DistDbConnection connection, List<CsvColumn> columns, CancellationToken cancellation)
    {
        const string Sql = """
            SELECT info.name, info.type, info."notnull",
                (SELECT max(strict) FROM pragma_table_list WHERE schema = 'main' AND name = ?1 COLLATE NOCASE), info.hidden > 1
            FROM pragma_table_xinfo(?1) AS info
            """;
        var answer = await connection.QueryAsync(Sql, cancellation, table);
        if (answer.Rows.Count == 0)
        {
            return false;
        }

        foreach (var column in columns)
        {
            var row = answer.Rows.FirstOrDefault(row => row[0].Text.Equals(column.Name, StringComparison.OrdinalIgnoreCase))
                ?? throw new InvalidDataException(
                    $"the table \"{table}\" has no column \"{column.Name}\"; it has "
                        + $"{string.Join(", ", answer.Rows.Select(one => one[0].Text))}{AdviseSeparator(columns)}"
                );
            var type = row[1].Text;
            var isExact = row[3] == SqlValue.From(1) && type.Equals("ANY", StringComparison.OrdinalIgnoreCase);
            column.Target = new(type, IsNotNull: row[2].Integer != 0, isExact, IsGenerated: row[4].Integer != 0);
        }

        return true;
    }
}
