namespace DistDb.Node.Engine.Statements;

/// <summary>
/// Finds definitions that SQLite accepts, but with which a write can fail or crash inside SQLite: foreign keys to internal tables, and
/// foreign keys, triggers and indexes on the shadow tables of virtual tables. Virtual tables write to these within other statements, and do
/// not expect additional effects.
/// </summary>
internal static class SchemaFault
{
    /// <summary>Selects each such definition as a clause, such as <c>table "a" refers to "_distdb_state"</c>.</summary>
    public static string Find(SchemaAddition rows) =>
        FormattableString.Invariant(
            $"""
            WITH shadow AS ({StoredTables.ShadowNames})
            SELECT 'table "' || t.name || '" refers to "' || f."table" || '"'
            FROM sqlite_master AS t, temp.pragma_foreign_key_list(t.name) AS f
            WHERE t.rowid > {rows.After} AND t.type = 'table' AND t.sql LIKE '%REFERENCES%'
                AND (EXISTS (SELECT 1 FROM shadow) OR t.sql LIKE '%{InternalSchema.Prefix}%')
                AND (substr(f."table", 1, 8) = '{InternalSchema.Prefix}' COLLATE NOCASE
                    OR f."table" COLLATE NOCASE IN (SELECT name FROM shadow))
            UNION ALL
            SELECT type || ' "' || name || '" belongs to "' || tbl_name || '"' FROM sqlite_master
            WHERE rowid > {rows.After} AND type IN ('index', 'trigger') AND sql IS NOT NULL
                AND tbl_name COLLATE NOCASE IN (SELECT name FROM shadow)
            """
        );

    /// <summary>
    /// Whether <see cref="Find"/> can select what a <c>CREATE</c> statement has added. Compiling that search takes longer than the
    /// statement itself.
    /// </summary>
    public static bool IsPossible(string sql, bool hasVirtualTables) =>
        hasVirtualTables || sql.Contains(InternalSchema.Prefix, StringComparison.OrdinalIgnoreCase);

    /// <summary>Converts such a clause to an error message.</summary>
    public static string Explain(string found) => $"The {found}, which is reserved for internal use.";
}
