using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Reads;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Machine;
using DistDb.Node.Requests;
using DistDb.Node.Requests.Reads;

namespace DistDb.Node.Api.Admin;

/// <summary>
/// Lists databases, tables and columns. Rows are not counted, because SQLite would read the whole table for that. Databases are read one
/// after the other, so that few files are open at the same time. Concurrent changes may or may not be included.
/// </summary>
internal sealed class DatabaseCatalog(
    ClusterTopology topology,
    RequestTimeouts timeouts,
    LocalDatabases local,
    ReplicaPosition position,
    ReadService reads
)
{
    private const string TablesSql = $"""
        SELECT name, type FROM pragma_table_list
        WHERE schema = 'main' AND name NOT IN ({StoredTables.Shadows}) AND name NOT LIKE 'sqlite\_%' ESCAPE '\'
            AND substr(name, 1, 8) <> '{InternalSchema.Prefix}' COLLATE NOCASE
        ORDER BY name
        """;

    // "hidden" is 1 for the arguments of virtual tables, and 2 or 3 for generated columns.
    private const string ColumnsSql = """
        SELECT name, upper(type), "notnull", pk <> 0, dflt_value, hidden <> 0 FROM pragma_table_xinfo(?) WHERE hidden <> 1 ORDER BY cid
        """;

    // Unlike the size of the file, this includes the pages that are still in SQLite's write-ahead log.
    private const string BytesSql = "SELECT page_count * page_size FROM pragma_page_count, pragma_page_size";

    /// <param name="access">The client's permissions; only its databases are listed.</param>
    /// <exception cref="RequestRejectedException">A database cannot be read now, or the request timed out.</exception>
    public async Task<DatabasesAnswer> ReadAsync(
        DatabaseSelection selection,
        ClientAccess access,
        MemoryReservation memory,
        CancellationToken cancellationToken
    )
    {
        var deadline = timeouts.NewDeadline();
        var index = position.Acknowledged;

        // The caller has waited for the cluster's lane. A strong read of each database would let one alarm fail the whole list.
        ReadConsistency consistency = new(MinIndex: selection.IsLocal ? default : position.AppliedOf(DatabaseName.Cluster));
        List<DatabaseAnswer> databases = [];
        var matching = Select(local.Names);
        var names = matching.SkipWhile(name => string.CompareOrdinal(name, selection.After) <= 0).Take(selection.Limit).ToList();
        var next = names is [.., var last] && last != matching[^1] ? last : null;
        var share = deadline;
        foreach (var name in names)
        {
            if (!selection.HasDetails)
            {
                databases.Add(new(name, local.BytesOf(name), local.HasForeignKeys(name), local.FaultOf(name), []));
                continue;
            }

            // The schema of one database must not use up the time of the others, or hide them.
            share = name == names[^1] ? deadline : timeouts.Time.DeadlineAfter(deadline.Remaining / 2);
            long? bytes = null;
            try
            {
                bytes = (await ReadAllAsync(name, BytesSql))?[0][0].Integer;
                if (bytes is not null && await ReadTablesAsync(name) is { } tables)
                {
                    databases.Add(new(name, bytes.Value, local.HasForeignKeys(name), local.FaultOf(name), tables));
                }
            }
            catch (RequestRejectedException) when (local.KeptDamageOf(name) is { } damage)
            {
                databases.Add(new(name, local.BytesOf(name), local.HasForeignKeys(name), $"Its tables cannot be listed: {damage}", []));
            }
            catch (RequestRejectedException e)
                when ((bytes is not null || position.AppliedOf(name) < consistency.MinIndex)
                    && e.Failure.Code is FailureCode.Timeout or FailureCode.TooLarge or FailureCode.SqlError
                )
            {
                bytes ??= local.BytesOf(name);
                databases.Add(new(name, bytes.Value, local.HasForeignKeys(name), $"Its tables cannot be listed: {e.Failure.Detail}", []));
            }
        }

        return new(databases, matching.Count, next, index.Value, topology.Self.Value)
        {
            Moved = next is null && Select(local.MovedNames) is [_, ..] moved ? moved : null,
        };

        List<string> Select(IEnumerable<string> all) =>
            [.. all.Where(name => access.MayUse(name) && selection.Matches(name)).Order(StringComparer.Ordinal)];

        // Returns null if the database was dropped in the meantime.
        async Task<List<TableAnswer>?> ReadTablesAsync(string database)
        {
            List<TableAnswer> tables = [];
            var rows = await ReadAllAsync(database, TablesSql);
            foreach (var row in rows ?? [])
            {
                if (await ReadTableAsync(database, row[0], row[1].Text) is { } table)
                {
                    tables.Add(table);
                }
            }

            return rows is null ? null : tables;
        }

        // Returns null if the database was dropped in the meantime.
        async Task<IReadOnlyList<SqlValue[]>?> ReadAllAsync(string database, string sql)
        {
            var (rows, failure) = await QueryAsync(database, new(sql, StatementParameters.None));
            return failure?.Code switch
            {
                null => rows,
                FailureCode.NoSuchDatabase => null,
                _ => throw new RequestRejectedException(failure),
            };
        }

        // Returns null if the table was dropped in the meantime. Tables are described one by one, because one that SQLite cannot use would
        // make a common query fail.
        async Task<TableAnswer?> ReadTableAsync(string database, SqlValue name, string kind)
        {
            var (rows, failure) = await QueryAsync(database, new(ColumnsSql, StatementParameters.FromPositional([name])));
            return failure?.Code switch
            {
                null when rows.Count == 0 => null,
                null => new(name.Text, kind, [.. rows.Select(ToColumn)], Problem: null),
                FailureCode.NoSuchDatabase => null,
                FailureCode.SqlError or FailureCode.Forbidden => new(name.Text, kind, [], failure.Detail),
                _ => throw new RequestRejectedException(failure),
            };
        }

        async Task<(IReadOnlyList<SqlValue[]> Rows, Failure? Failure)> QueryAsync(string database, Statement statement)
        {
            if (share.HasPassed)
            {
                throw new RequestRejectedException(
                    FailureCode.Timeout,
                    "Listing the databases exceeded the time limit of this node (--timeout)."
                );
            }

            // With a row limit, all rows are buffered.
            var limits = new ReadLimits(share.Remaining) { RowsMax = long.MaxValue, Memory = memory };
            return await reads.QueryAsync(database, statement, consistency, limits, cancellationToken) switch
            {
                _ when !access.MayUse(database) => ([], DatabaseSet.NoSuchDatabase(database)),
                QueryResult.Done { Rows: var all } => (all.Rows, null),
                QueryResult.NotDone { Failure: var failure } => ([], failure),
                var result => throw new System.Diagnostics.UnreachableException(result.GetType().Name),
            };
        }
    }

    private static ColumnAnswer ToColumn(SqlValue[] row) =>
        new(
            row[0].Text,
            row[1].Text,
            NotNull: row[2].Integer != 0,
            PrimaryKey: row[3].Integer != 0,
            Default: row[4].Kind == SqlValueKind.Null ? null : row[4].Text,
            Generated: row[5].Integer != 0
        );
}
