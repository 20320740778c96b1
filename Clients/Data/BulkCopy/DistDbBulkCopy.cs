using System.Data;
using System.Data.Common;
using DistDb.Data.Core;
using DistDb.Data.Threading;

namespace DistDb.Data;

/// <summary>
/// Inserts many rows into a table, like <c>SqlBulkCopy</c>. It sends them in batches, and reads the next batch while the cluster executes
/// one, so it holds at most two. Constraints and triggers apply as for <c>INSERT</c>.
/// </summary>
/// <remarks>
/// Outside of a transaction, each batch is atomic and is applied once, in the order of the rows. After an error, the first
/// <see cref="RowsCopied"/> rows stay; if its <see cref="DistDbException.Outcome"/> is unknown, or the copy was cancelled, so may the next
/// batch. In a transaction, all rows are committed together, within the node's limit for a transaction's size. Roll it back after an error,
/// because it may contain a part of the failed batch.
/// </remarks>
/// <param name="connection">An open connection.</param>
/// <param name="transaction">The connection's transaction, if it has one.</param>
public sealed class DistDbBulkCopy(DistDbConnection connection, DistDbTransaction? transaction = null) : IDisposable
{
    /// <summary>Enough that a commit costs little in comparison, and little enough that other writers wait only for milliseconds.</summary>
    private const int BatchBytes = 1 << 20;

    /// <summary>With this many values in an <c>INSERT</c>, its own cost does not matter.</summary>
    private const int StatementValuesMax = 1000;

    /// <summary>What a value counts for <see cref="BatchBytes"/> in addition to its text or bytes.</summary>
    private const int ValueBytes = 16;

    private readonly DistDbConnection _connection = connection ?? throw new ArgumentNullException(nameof(connection));

    /// <summary>Appends the values of the next row; false at the end.</summary>
    internal delegate ValueTask<bool> RowReader(List<SqlValue> values, CancellationToken cancellation);

    /// <summary>Raised after each batch with which another <see cref="NotifyAfter"/> rows have been copied.</summary>
    public event EventHandler<DistDbRowsCopiedEventArgs>? DistDbRowsCopied;

    /// <summary>The name of the table, without quotes.</summary>
    public string? DestinationTableName { get; set; }

    /// <summary>
    /// The columns to copy. If it is empty, each column of the source goes to the column with the same name; <c>SqlBulkCopy</c> would
    /// choose it by position.
    /// </summary>
    public DistDbBulkCopyColumnMappingCollection ColumnMappings { get; } = [];

    /// <summary>The number of rows in a batch, which must fit into a request; 0, the default, for about 1 MiB.</summary>
    public int BatchSize
    {
        get;
        set => field = NotNegative(value);
    }

    /// <summary>The time limit of each batch in seconds; 0 for the longest that the node allows. Default: that of the connection.</summary>
    public int BulkCopyTimeout
    {
        get;
        set => field = NotNegative(value);
    } = connection.DefaultTimeout;

    /// <summary>The number of rows between two <see cref="DistDbRowsCopied"/> events, at least; 0, the default, for no events.</summary>
    public int NotifyAfter
    {
        get;
        set => field = NotNegative(value);
    }

    /// <summary>The number of the source's rows that the cluster has acknowledged in the current or last copy.</summary>
    public long RowsCopied { get; private set; }

    /// <inheritdoc cref="WriteToServerAsync(IDataReader, CancellationToken)"/>
    public void WriteToServer(IDataReader reader) => Blocking.Run(() => WriteToServerAsync(reader));

    /// <inheritdoc cref="WriteToServerAsync(DataTable, CancellationToken)"/>
    public void WriteToServer(DataTable table) => Blocking.Run(() => WriteToServerAsync(table));

    /// <summary>Copies the remaining rows of a reader. Values are converted like those of parameters.</summary>
    /// <exception cref="DistDbException">A batch has failed; see <see cref="RowsCopied"/>.</exception>
    /// <exception cref="InvalidOperationException">The table is not set, a mapped column is missing, or a value has a type that SQLite
    /// cannot store.</exception>
    /// <exception cref="OperationCanceledException">The copy was cancelled, or a handler has aborted it.</exception>
    public Task WriteToServerAsync(IDataReader reader, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(reader);
        var columns = ColumnMappings.Resolve([.. Enumerable.Range(0, reader.FieldCount).Select(reader.GetName)]);
        var parameters = Array.ConvertAll(columns, column => new DistDbParameter { ParameterName = column.Destination });
        return WriteAsync(Array.ConvertAll(columns, column => column.Destination), ReadAsync, cancellationToken);

        async ValueTask<bool> ReadAsync(List<SqlValue> values, CancellationToken cancellation)
        {
            var hasRow =
                reader is DbDataReader source && !Blocking.IsActive
                    ? await source.ReadAsync(cancellation).ConfigureAwait(false)
                    : reader.Read();
            for (var i = 0; hasRow && i < columns.Length; i++)
            {
                parameters[i].Value = reader.GetValue(columns[i].Source);
                values.Add(Convert(parameters[i]));
            }

            return hasRow;
        }
    }

    /// <summary>Copies the rows of a table, except the deleted ones. Values are converted like those of parameters.</summary>
    /// <inheritdoc cref="WriteToServerAsync(IDataReader, CancellationToken)" path="/exception"/>
    public async Task WriteToServerAsync(DataTable table, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(table);
        using var reader = table.CreateDataReader();
        await WriteToServerAsync(reader, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Has no effect. It exists so that code for <c>SqlBulkCopy</c> compiles.</summary>
    public void Dispose() { }

    /// <summary>Copies rows whose values need no conversion.</summary>
    /// <param name="columns">The destination's columns, at least one.</param>
    /// <param name="read">Reads the rows.</param>
    /// <param name="cancellation">Cancels the copy.</param>
    internal async Task WriteAsync(IReadOnlyList<string> columns, RowReader read, CancellationToken cancellation)
    {
        var table = DestinationTableName ?? throw new InvalidOperationException($"Set {nameof(DestinationTableName)}. Nothing was sent.");
        var inserts = new Inserts(table, columns);
        RowsCopied = 0;
        var batch = await ReadBatchAsync(inserts, read, cancellation).ConfigureAwait(false);
        while (batch.RowCount > 0)
        {
            // One at a time, so that no batch follows a failed one.
            var (sending, before) = (SendAsync(batch, cancellation), RowsCopied);
            var sent = batch.RowCount;
            try
            {
                batch = batch.IsLast ? default : await ReadBatchAsync(inserts, read, cancellation).ConfigureAwait(false);
            }
            finally
            {
                // Also if the source has failed, so that the count is right.
                await sending.ConfigureAwait(false);
                RowsCopied += sent;
            }

            if (NotifyAfter > 0 && RowsCopied / NotifyAfter > before / NotifyAfter)
            {
                Notify();
            }
        }
    }

    private static int NotNegative(int value) =>
        value >= 0 ? value : throw new ArgumentOutOfRangeException(nameof(value), value, "The value must be at least 0.");

    private static SqlValue Convert(DistDbParameter value) =>
        ParameterValue.TryConvert(value)
        ?? throw new InvalidOperationException(
            $"A value for the column \"{value.ParameterName}\" is a {value.Value!.GetType()}, which is not supported. Use a number, a "
                + $"string, a byte array, a date or a time. The copy has ended; {nameof(RowsCopied)} contains the number "
                + "of rows that were written."
        );

    private static long BytesOf(SqlValue value) =>
        ValueBytes
        + value.Kind switch
        {
            SqlValueKind.Text => value.Text.Length,
            SqlValueKind.Blob => value.Blob.Length,
            _ => 0,
        };

    private void Notify()
    {
        var progress = new DistDbRowsCopiedEventArgs(RowsCopied);
        DistDbRowsCopied?.Invoke(this, progress);
        if (progress.Abort)
        {
            throw new OperationCanceledException($"A handler has aborted the copy after {RowsCopied} rows.");
        }
    }

    private async Task<Batch> ReadBatchAsync(Inserts inserts, RowReader read, CancellationToken cancellation)
    {
        var (statements, rowCount, bytes, isLast) = (new List<BoundStatement>(), 0, 0L, false);
        while (!isLast && (BatchSize > 0 ? rowCount < BatchSize : bytes < BatchBytes))
        {
            // A batch of small rows ends with a full statement, so that nodes need not compile another text for each batch.
            var (values, rows, bytesMax) = (new List<SqlValue>(inserts.RowsMax * inserts.ColumnCount), 0, bytes + BatchBytes);
            for (; rows < inserts.RowsMax && bytes < bytesMax && (BatchSize == 0 || rowCount < BatchSize); rows++, rowCount++)
            {
                cancellation.ThrowIfCancellationRequested();
                if (isLast = !await read(values, cancellation).ConfigureAwait(false))
                {
                    break;
                }

                for (var i = rows * inserts.ColumnCount; i < values.Count; i++)
                {
                    bytes += BytesOf(values[i]);
                }
            }

            if (rows > 0)
            {
                statements.Add(inserts.For(rows) with { Values = values });
            }
        }

        return new(statements, rowCount, isLast);
    }

    private async Task SendAsync(Batch batch, CancellationToken cancellation)
    {
        var execution = Execution.Begin(_connection, transaction, batch.Statements, BulkCopyTimeout);
        try
        {
            while (await execution.NextAsync(cancellation).ConfigureAwait(false) is not null) { }
        }
        catch (DistDbException e)
        {
            e.Statement = null;
            e.Advice =
                $"The error occurred in the batch with the rows {RowsCopied + 1} to {RowsCopied + batch.RowCount}; the copy stopped there.";
            throw;
        }
    }

    private readonly record struct Batch(List<BoundStatement> Statements, int RowCount, bool IsLast);

    /// <summary>Writes the statements that insert several rows.</summary>
    private sealed class Inserts(string table, IReadOnlyList<string> columns)
    {
        private (int Rows, BoundStatement? Statement) _last;

        public int ColumnCount => columns.Count;

        public int RowsMax { get; } = Math.Max(1, StatementValuesMax / columns.Count);

        public BoundStatement For(int rows)
        {
            if (_last.Rows != rows)
            {
                var (names, row) = (string.Join(',', columns.Select(SqlName.Quote)), $"({string.Join(',', columns.Select(_ => '?'))})");
                _last = (
                    rows,
                    new($"INSERT INTO {SqlName.Quote(table)} ({names}) VALUES {string.Join(',', Enumerable.Repeat(row, rows))}", [])
                );
            }

            return _last.Statement!;
        }
    }
}
