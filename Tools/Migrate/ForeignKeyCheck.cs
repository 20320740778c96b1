using DistDb.Data;
using DistDb.Data.Core;
using DistDb.Tools.Client;

namespace DistDb.Tools.Migrate;

/// <summary>Examines foreign keys within a migration's transaction. Queries throw <see cref="DistDbException"/>.</summary>
internal sealed class ForeignKeyCheck(DistDbConnection connection)
{
    private const string OrphansSql = """SELECT "table", parent, count(*), max(rowid) FROM pragma_foreign_key_check(?) GROUP BY 1, 2""";

    private const string ChildrenSql = """
        SELECT name FROM main.sqlite_master AS m WHERE type = 'table' AND EXISTS (SELECT 1 FROM pragma_foreign_key_list(m.name))
        """;

    /// <summary>
    /// Selects the parent of each foreign key of <c>?1</c>, a condition for the rows that use the key, and a query for their parent row.
    /// The unary plus makes the parent's affinity and collation apply, as in SQLite. A key to a missing column cannot be checked at all.
    /// </summary>
    private const string KeysSql = """
        SELECT f."table", group_concat(format('c."%w" IS NOT NULL', f."from"), ' AND '),
            iif(count(k.name) = 0, 'SELECT 1 WHERE 0', format('SELECT 1 FROM main."%w" AS p WHERE ', f."table")
                || group_concat(format('p."%w" = +c."%w"', k.name, f."from"), ' AND '))
        FROM pragma_foreign_key_list(?1) AS f
        LEFT JOIN pragma_table_xinfo(f."table") AS k ON coalesce(k.name = f."to" COLLATE NOCASE, k.pk = f.seq + 1)
        GROUP BY f.id
        HAVING count(k.name) = count(*) OR NOT EXISTS (SELECT 1 FROM pragma_table_xinfo(f."table"))
        """;

    /// <summary>Selects the foreign keys that change rows when their parent is deleted.</summary>
    private const string OnDeleteSql = "f.on_delete IN ('CASCADE', 'SET NULL', 'SET DEFAULT')";

    /// <summary>Selects those that change rows when the column <c>?2</c> of their parent changes.</summary>
    private const string OnUpdateSql = """
        f.on_update IN ('CASCADE', 'SET NULL', 'SET DEFAULT') AND EXISTS (
            SELECT 1 FROM pragma_table_xinfo(?1) AS k WHERE coalesce(k.name = f."to" COLLATE NOCASE, k.pk)
                AND (k.name = ?2 COLLATE NOCASE OR k.hidden OR (k.pk AND lower(?2) IN ('rowid', 'oid', '_rowid_'))))
        """;

    // The rows without a parent that the migration has found. Only counts survive a rebuild, which may change rowids.
    private Dictionary<(string Table, string Parent), long> _orphanCounts = [];

    // The tables that had a foreign key to a column which is not unique before the file, and their parents. SQLite refuses to check them.
    private readonly Dictionary<string, string> _mismatched = new(StringComparer.OrdinalIgnoreCase);

    /// <summary>Notes the rows that have no parent now. They are not the migration's fault.</summary>
    public async Task AcceptOrphansAsync(CancellationToken cancellation)
    {
        _mismatched.Clear();
        _orphanCounts = await CountAsync(cancellation, acceptsMismatch: true);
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
        foreach (var row in await ListOrphansAsync(cancellation))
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
    public Task<string?> FindDependentAsync(string table, CancellationToken cancellation) =>
        FindChildAsync($"{OnDeleteSql} AND m.name <> ?1 COLLATE NOCASE", [table], cancellation);

    /// <summary>Whether an <c>INSERT</c> into a table may delete or change other rows, through a trigger or a conflict clause.</summary>
    public async Task<bool> HasSideEffectsAsync(string table, CancellationToken cancellation)
    {
        const string Sql = "SELECT 1 FROM sqlite_master WHERE tbl_name = ? COLLATE NOCASE AND (type = 'trigger' OR sql LIKE '%REPLACE%')";
        return (await connection.QueryAsync(Sql, cancellation, table)).Rows.Count > 0;
    }

    /// <summary>
    /// Returns a table whose parent may lose its key to another row within a statement and its triggers, or null. No check afterwards could
    /// see that foreign keys would have changed its rows.
    /// </summary>
    public async Task<string?> FindReplacedAsync(MigrationStatement statement, CancellationToken cancellation)
    {
        const string Sql = "SELECT 1 FROM sqlite_master WHERE name = ? COLLATE NOCASE AND type = 'table' AND sql LIKE '%CONFLICT%REPLACE%'";
        var tables = (await ListWritesAsync(statement, cancellation)).GroupBy(write => write.Table, StringComparer.OrdinalIgnoreCase);
        foreach (var table in tables.Where(table => table.Any(write => write.Verb != "DELETE")))
        {
            var deletes =
                table.Any(write => write.Replaces || write.Verb == "DELETE")
                || (await connection.QueryAsync(Sql, cancellation, table.Key)).Rows.Count > 0;
            var child = deletes ? await FindChildAsync(OnDeleteSql, [table.Key], cancellation) : null;
            foreach (var column in table.Select(write => write.Column).OfType<string>())
            {
                child ??= await FindChildAsync(OnUpdateSql, [table.Key, column], cancellation);
            }

            if (child is not null)
            {
                return child;
            }
        }

        return null;
    }

    /// <summary>The writes of a statement, and of all triggers that it may fire, also through other triggers.</summary>
    private async Task<HashSet<TableWrite>> ListWritesAsync(MigrationStatement statement, CancellationToken cancellation)
    {
        const string Sql = "SELECT sql FROM sqlite_master WHERE type = 'trigger' AND tbl_name = ? COLLATE NOCASE";
        HashSet<TableWrite> writes = [.. TableWrite.Find(new(statement.Statement.Sql))];
        for (Queue<TableWrite> open = new(writes); open.TryDequeue(out var write); )
        {
            var triggers = (await connection.QueryAsync(Sql, cancellation, write.Table)).Rows;
            foreach (var caused in triggers.SelectMany(trigger => write.Through(trigger[0].Text)).Where(writes.Add))
            {
                open.Enqueue(caused);
            }
        }

        return writes;
    }

    /// <summary>Returns a table with a row that refers to the table <c>?1</c> by a foreign key that meets a condition; or null.</summary>
    private async Task<string?> FindChildAsync(string condition, string[] parameters, CancellationToken cancellation)
    {
        var childrenSql = $"""
            SELECT m.name, group_concat(format('"%w" IS NOT NULL', f."from"), ' AND ')
            FROM sqlite_master AS m, pragma_foreign_key_list(m.name) AS f
            WHERE m.type = 'table' AND f."table" = ?1 COLLATE NOCASE AND {condition}
            GROUP BY m.name, f.id
            """;
        foreach (var child in (await connection.QueryAsync(childrenSql, cancellation, parameters)).Rows)
        {
            var sql = $"SELECT 1 FROM main.{SqlName.Quote(child[0].Text)} WHERE {child[1].Text} LIMIT 1";
            if ((await connection.QueryAsync(sql, cancellation)).Rows.Count > 0)
            {
                return child[0].Text;
            }
        }

        return null;
    }

    private async Task<Dictionary<(string Table, string Parent), long>> CountAsync(
        CancellationToken cancellation,
        bool acceptsMismatch = false
    ) => (await ListOrphansAsync(cancellation, acceptsMismatch)).ToDictionary(row => (row[0].Text, row[1].Text), row => row[2].Integer);

    /// <summary>Returns each table that has rows without a parent, the parent, the number of those rows, and a rowid or null.</summary>
    private async Task<List<SqlValue[]>> ListOrphansAsync(CancellationToken cancellation, bool acceptsMismatch = false)
    {
        try
        {
            return (await connection.QueryAsync(OrphansSql.Replace("(?)", "", StringComparison.Ordinal), cancellation)).Rows;
        }
        catch (DistDbException e) when (IsMismatch(e))
        {
            // One such table fails the check of all, so each is checked alone.
        }

        List<SqlValue[]> orphans = [];
        var children = (await connection.QueryAsync(ChildrenSql, cancellation)).Rows.Select(row => row[0].Text).ToList();
        var parentsOfRenamed = _mismatched.ExceptBy(children, old => old.Key, _mismatched.Comparer).Select(old => old.Value).ToList();
        foreach (var table in children)
        {
            try
            {
                orphans.AddRange((await connection.QueryAsync(OrphansSql, cancellation, table)).Rows);
            }
            catch (DistDbException e)
                when (IsMismatch(e) && (acceptsMismatch || _mismatched.ContainsKey(table) || parentsOfRenamed.Contains(ParentIn(e))))
            {
                _mismatched[table] = ParentIn(e);
                orphans.AddRange(await ListOrphansByJoinAsync(table, cancellation));
            }
            catch (DistDbException e) when (IsMismatch(e))
            {
                e.Advice =
                    "The file cannot be checked for orphaned rows. Create a unique index on the parent columns "
                    + "together with the foreign key.";
                throw;
            }
        }

        return orphans;

        // The end of the message, which stays the same if the file renames the table.
        static string ParentIn(DistDbException e) => e.Message[e.Message.LastIndexOf(" referencing ", StringComparison.Ordinal)..];

        static bool IsMismatch(DistDbException e) => e.Message.StartsWith("foreign key mismatch", StringComparison.Ordinal);
    }

    private async Task<IEnumerable<SqlValue[]>> ListOrphansByJoinAsync(string table, CancellationToken cancellation)
    {
        Dictionary<string, long> counts = [];
        foreach (var key in (await connection.QueryAsync(KeysSql, cancellation, table)).Rows)
        {
            var sql = $"SELECT count(*) FROM main.{SqlName.Quote(table)} AS c WHERE {key[1].Text} AND NOT EXISTS ({key[2].Text})";
            counts[key[0].Text] =
                counts.GetValueOrDefault(key[0].Text) + (await connection.QueryAsync(sql, cancellation)).Rows[0][0].Integer;
        }

        return counts.Select(parent =>
            (SqlValue[])[SqlValue.From(table), SqlValue.From(parent.Key), SqlValue.From(parent.Value), SqlValue.Null]
        );
    }
}
