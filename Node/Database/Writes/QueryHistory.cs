using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using DistDb.Node.Commands;
using DistDb.Node.Engine;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// The rows of <c>history_query.queries</c>: one for each write of a client, and for each read if reads are recorded. They are created from
/// the log only, so that all nodes have the same rows.
/// </summary>
internal sealed class QueryHistory(Connection connection)
{
    public const int QueryLengthMax = 8192;

    /// <summary>The format of times: UTC, and sortable as text.</summary>
    public const string TimeFormat = "yyyy-MM-dd HH:mm:ss.fff";

    /// <summary>
    /// Maximum number of rows to delete per entry: more than most entries add, so that a backlog shrinks, but few enough to be fast.
    /// </summary>
    private const int DeletedAtOnce = 2000;

    /// <summary>Creates missing tables.</summary>
    public static readonly IReadOnlyList<string> Create =
    [
        """
            CREATE TABLE IF NOT EXISTS queries(
                id INTEGER PRIMARY KEY,
                entry INTEGER NOT NULL,
                time TEXT NOT NULL,
                node INTEGER NOT NULL,
                node_address TEXT,
                client TEXT,
                token TEXT,
                "database" TEXT NOT NULL,
                "table" TEXT,
                operation TEXT NOT NULL,
                query TEXT NOT NULL,
                rows_affected INTEGER NOT NULL)
            """,
    ];

    private readonly InternalStatement _insert = connection.KeepInternal(
        """
        INSERT INTO queries(entry, time, node, node_address, client, token, "database", "table", operation, query, rows_affected)
        VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?11)
        """
    );

    private readonly InternalStatement _deleteExcess = connection.KeepInternal(
        $"DELETE FROM queries WHERE id <= (SELECT max(id) FROM queries) - ?1 AND id < (SELECT min(id) FROM queries) + {DeletedAtOnce}"
    );

    private readonly InternalStatement _deleteOld = connection.KeepInternal(
        $"""
        DELETE FROM queries
        WHERE id < coalesce((SELECT id FROM queries WHERE time >= ?1 ORDER BY id LIMIT 1), 9223372036854775807)
            AND id < (SELECT min(id) FROM queries) + {DeletedAtOnce}
        """
    );

    private readonly InternalStatement _findSurvivor = connection.KeepInternal(
        $"""
        SELECT 1 FROM queries
        WHERE id = (SELECT min(id) FROM queries) + {DeletedAtOnce - 1} AND id > (SELECT max(id) FROM queries) - ?1 AND time >= ?2
        """
    );

    /// <summary>Whether a batch contains writes to record in the history. False if the batch is null, or the history is off.</summary>
    public static bool Concerns([NotNullWhen(true)] WriteBatch? batch) => batch is { History: not null } && batch.Writes.Any(IsOfClient);

    /// <summary>
    /// Adds the writes of one or more entries, and deletes expired rows. The result does not depend on how the entries are grouped.
    /// </summary>
    public void Add(IReadOnlyList<(long Index, WriteBatch Batch)> entries)
    {
        var deletesOnce = entries.Count > 1 && MayDeleteOnce([.. entries.Select(e => e.Batch)]);
        foreach (var (index, batch) in entries)
        {
            Insert(index, batch);
            if (!deletesOnce || index == entries[^1].Index)
            {
                DeleteExpired(batch);
            }
        }
    }

    /// <summary>
    /// Whether deleting once, after the last batch, removes every row that the earlier batches would have deleted. This holds if the last
    /// batch has the strictest limits, and does not reach <see cref="DeletedAtOnce"/>.
    /// </summary>
    private bool MayDeleteOnce(WriteBatch[] batches)
    {
        var (rowsMax, oldestMs) = (batches[^1].History!.RowsMax, OldestKeptMs(batches[^1]));
        if (batches.Any(b => b.History!.RowsMax < rowsMax || OldestKeptMs(b) > oldestMs))
        {
            return false;
        }

        var addedMax = batches.Sum(b => b.Writes.Sum(w => (w.Command.Operation as RecordReadsOperation)?.Reads.Count ?? 1));
        var hasSurvivor = _findSurvivor.Bind(1, rowsMax - addedMax).Bind(2, Text(oldestMs)).Step();
        _findSurvivor.Reset();
        return hasSurvivor;
    }

    private static long OldestKeptMs(WriteBatch batch) => batch.TimeMs - batch.History!.AgeMaxMs;

    private void DeleteExpired(WriteBatch batch)
    {
        _deleteExcess.Bind(1, batch.History!.RowsMax).Run();
        _deleteOld.Bind(1, Text(OldestKeptMs(batch))).Run();
    }

    private void Insert(long entry, WriteBatch batch)
    {
        var terms = batch.History!;
        var time = Text(batch.TimeMs);
        foreach (var write in batch.Writes.Where(IsOfClient))
        {
            var command = write.Command;
            var address = terms.Addresses.GetValueOrDefault(command.Id.Node);
            if (command.Operation is RecordReadsOperation { Reads: var reads })
            {
                foreach (var read in reads)
                {
                    Insert(
                        entry,
                        Text(read.TimeMs),
                        command.Id.Node,
                        address,
                        read.Client,
                        read.Token,
                        read.Database,
                        StatementSummary.Select,
                        read.Sql,
                        0
                    );
                }

                continue;
            }

            if (command.Operation is ResetTimeOperation)
            {
                // A row with a future time would prevent itself and all later rows from expiring.
                using var update = connection.CreateInternal("UPDATE queries SET time = ?1 WHERE time > ?1");
                update.Bind(1, time).Run();
            }

            var (database, summary, query) = Describe(write);
            Insert(
                entry,
                time,
                command.Id.Node,
                address,
                command.Client,
                command.Token,
                database,
                summary,
                query,
                write.Effect.RowsAffected
            );
        }
    }

    private static bool IsOfClient(LoggedWrite write) =>
        write.Command.Operation switch
        {
            RecordReadsOperation or ResetTimeOperation => true,
            CreateDatabaseOperation create when DatabaseName.IsStaging(create.Name) => false,
            null when ImportPart.IsHidden(write.Command) => false,
            null or CreateDatabaseOperation or DropDatabaseOperation or LoadDatabaseOperation => write.Command.Client is not null,
            _ => false,
        };

    private static (string Database, StatementSummary Summary, string Query) Describe(LoggedWrite write) =>
        write.Command.Operation switch
        {
            null => (
                write.Command.Database,
                write.Summary ?? new("WRITE", null),
                write.Command.Statements is [var only]
                    ? only.Sql
                    : string.Join(";\n", write.Command.Statements.Where(s => s.Sql.Length > 0).Select(s => s.Sql))
            ),
            CreateDatabaseOperation { Name: var name, ForeignKeys: var foreignKeys } => (
                name,
                new("CREATE DATABASE", null),
                $"CREATE DATABASE \"{name}\"{(foreignKeys ? "" : " WITH foreign_keys = off")}"
            ),
            LoadDatabaseOperation { Name: var name, Template: { } template } => (
                name,
                new("CREATE DATABASE", null),
                $"CREATE DATABASE \"{name}\" TEMPLATE \"{template}\""
            ),
            LoadDatabaseOperation { Name: var name } => (name, new("RESTORE DATABASE", null), $"RESTORE DATABASE \"{name}\""),
            ResetTimeOperation => (DatabaseName.HistoryQuery.Value, new("RESET TIME", null), "RESET TIME"),
            DropDatabaseOperation { Name: var name } => (name, new("DROP DATABASE", null), $"DROP DATABASE \"{name}\""),
            var operation => throw new System.Diagnostics.UnreachableException(operation.GetType().Name),
        };

    private void Insert(
        long entry,
        string time,
        int node,
        string? address,
        string? client,
        string? token,
        string database,
        StatementSummary summary,
        string query,
        long rowsAffected
    ) =>
        _insert
            .Bind(1, entry)
            .Bind(2, time)
            .Bind(3, node)
            .BindOptional(4, address)
            .BindOptional(5, client)
            .BindOptional(6, token)
            .Bind(7, database)
            .BindOptional(8, summary.Table)
            .Bind(9, summary.Operation)
            .Bind(10, Shorten(query))
            .Bind(11, rowsAffected)
            .Run();

    /// <summary>Keeps at most this many characters of a query, and says how many are missing.</summary>
    public static string Shorten(string query, int lengthMax = QueryLengthMax) =>
        query.Length <= lengthMax
            ? query
            : string.Create(CultureInfo.InvariantCulture, $"{query.AsSpan(0, lengthMax)} ... ({query.Length - lengthMax} more characters)");

    private static string Text(long timeMs) =>
        DateTimeOffset
            .FromUnixTimeMilliseconds(Math.Clamp(timeMs, 0, DatabaseWriter.TimeMsMax))
            .ToString(TimeFormat, CultureInfo.InvariantCulture);
}
