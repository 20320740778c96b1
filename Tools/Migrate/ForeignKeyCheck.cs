using DistDb.Data;
using DistDb.Data.Core;
using DistDb.Tools.Client;

namespace DistDb.Tools.Migrate;

/// <summary>Examines foreign keys within a migration's transaction. Queries throw <see cref="DistDbException"/>.</summary>
internal sealed class ForeignKeyCheck(DistDbConnection connection)
{
    private const string OrphansSql = """SELECT "table", parent, count(*), max(rowid) FROM pragma_foreign_key_check GROUP BY 1, 2""";

    /// <summary>The other tables whose rows change when their parent is deleted, each with the condition for a row that has one.</summary>
    private const string ChildrenSql = """
        SELECT m.name, group_concat(format('"%w" IS NOT NULL', f."from"), ' AND ')
        FROM sqlite_master AS m, pragma_foreign_key_list(m.name) AS f
        WHERE m.type = 'table' AND f."table" = ?1 COLLATE NOCASE AND m.name <> ?1 COLLATE NOCASE
            AND f.on_delete IN ('CASCADE', 'SET NULL', 'SET DEFAULT')
        GROUP BY m.name, f.id
        """;

    // The rows without a parent that the migration has found. Only counts survive a rebuild, which may change rowids.
    private Dictionary<(string Table, string Parent), long> _orphanCounts = [];

    /// <summary>Notes the rows that have no parent now. They are not the migration's fault.</summary>
    /// <returns>False if SQLite cannot check them, because a foreign key refers to no unique column.</returns>
    public async Task<bool> TryAcceptOrphansAsync(CancellationToken cancellation)
    {
        try
        {
            _orphanCounts = await CountAsync(cancellation);
            return true;
        }
        catch (DistDbException e) when (e.Code == ErrorCodes.SqlError)
        {
            return false;
        }
    }

    /// <summary>Forgets the accepted rows that are gone by now, which would otherwise hide as many new ones.</summary>
    public async Task ForgetMendedAsync(CancellationToken cancellation)
    {
        var counts = _orphanCounts.Count == 0 ? [] : await CountAsync(cancellation);
        _orphanCounts = _orphanCounts.ToDictionary(old => old.Key, old => Math.Min(old.Value, counts.GetValueOrDefault(old.Key)));
    }

    /// <summary>Describes a table that has more rows without a parent than before; null if there is none.</summary>
    public async Task<string?> FindOrphanAsync(CancellationToken cancellation)
    {
        foreach (var row in (await connection.QueryAsync(OrphansSql, cancellation)).Rows)
        {
            var oldCount = _orphanCounts.GetValueOrDefault((row[0].Text, row[1].Text));
            if (row[2].Integer > oldCount)
            {
                var which = oldCount > 0 || row[3].Kind == SqlValueKind.Null ? "a row" : $"the row with the rowid {row[3]}";
                return $"FOREIGN KEY constraint failed: {which} of \"{row[0]}\" refers to a missing row of \"{row[1]}\".";
            }
        }

        return null;
    }

    /// <summary>Returns a table whose rows would be deleted or changed if another one were dropped with foreign keys; or null.</summary>
    public async Task<string?> FindDependentAsync(string table, CancellationToken cancellation)
    {
        foreach (var child in (await connection.QueryAsync(ChildrenSql, cancellation, table)).Rows)
        {
            var sql = $"SELECT 1 FROM main.{SqlName.Quote(child[0].Text)} WHERE {child[1].Text} LIMIT 1";
            if ((await connection.QueryAsync(sql, cancellation)).Rows.Count > 0)
            {
                return child[0].Text;
            }
        }

        return null;
    }

    /// <summary>Whether an <c>INSERT</c> into a table may delete or change other rows, through a trigger or a conflict clause.</summary>
    public async Task<bool> HasSideEffectsAsync(string table, CancellationToken cancellation)
    {
        const string Sql = "SELECT 1 FROM sqlite_master WHERE tbl_name = ? COLLATE NOCASE AND (type = 'trigger' OR sql LIKE '%REPLACE%')";
        return (await connection.QueryAsync(Sql, cancellation, table)).Rows.Count > 0;
    }

    /// <summary>
    /// Returns a table whose parent an <c>INSERT</c> may delete and create again, or null. No check afterwards could see that foreign keys
    /// would have changed its rows.
    /// </summary>
    public async Task<string?> FindReplacedAsync(MigrationStatement insert, CancellationToken cancellation)
    {
        const string Sql = """
            SELECT p.name FROM sqlite_master AS p WHERE p.type = 'table' AND (
                (p.name = ?1 COLLATE NOCASE AND (?2 = 'True' OR p.sql LIKE '%CONFLICT%REPLACE%'))
                OR EXISTS (SELECT 1 FROM sqlite_master AS t WHERE t.type = 'trigger' AND t.tbl_name = ?1 COLLATE NOCASE
                    AND (t.sql LIKE '%BEGIN%DELETE%' || p.name || '%' OR t.sql LIKE '%REPLACE%' || p.name || '%')))
            """;
        foreach (var parent in (await connection.QueryAsync(Sql, cancellation, insert.FilledTable!, $"{insert.Replaces}")).Rows)
        {
            if (await FindDependentAsync(parent[0].Text, cancellation) is { } child)
            {
                return child;
            }
        }

        return null;
    }

    private async Task<Dictionary<(string Table, string Parent), long>> CountAsync(CancellationToken cancellation) =>
        (await connection.QueryAsync(OrphansSql, cancellation)).Rows.ToDictionary(row => (row[0].Text, row[1].Text), row => row[2].Integer);
}
