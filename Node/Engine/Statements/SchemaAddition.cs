using DistDb.Data.Core;

namespace DistDb.Node.Engine.Statements;

/// <summary>
/// The rows that <c>CREATE</c> statements append to <c>sqlite_master</c>. These statements change no other row, so checks, caches and
/// hashes need to read only the new ones, and their cost does not grow with the schema.
/// </summary>
/// <param name="After">The highest rowid before the statements.</param>
internal readonly record struct SchemaAddition(long After)
{
    /// <summary>
    /// Selects the new rows that make SQLite's copy of the schema differ from a copy that is read from the file. SQLite parses both with
    /// the same code, so it differs only where an object depends on more than its own row:
    /// <list type="bullet">
    /// <item>The first table with <c>AUTOINCREMENT</c> creates <c>sqlite_sequence</c>, and SQLite parses the two in reverse order.</item>
    /// <item>A table that hides a function such as <c>json_each</c> changes the columns of views, which SQLite keeps.</item>
    /// <item>A unique index on several columns can become the parent key of a foreign key, whose actions SQLite keeps.</item>
    /// </list>
    /// </summary>
    private const string FindDependent = """
        SELECT 1 FROM main.sqlite_master WHERE rowid > ?1 AND (
            name = 'sqlite_sequence' OR name COLLATE NOCASE IN temp.pragma_module_list OR (type = 'index' AND sql LIKE '%UNIQUE%,%'))
        """;

    /// <summary>SQLite applies statistics only when it reads the whole schema. After a rename, they keep the old name.</summary>
    private const string FindAnalyzed = """
        SELECT 1 FROM main.sqlite_master AS new CROSS JOIN main.sqlite_stat1
        WHERE new.rowid > ?1 AND type <> 'trigger' AND (tbl = tbl_name COLLATE NOCASE OR idx = name COLLATE NOCASE)
        """;

    /// <summary>All rows.</summary>
    public static SchemaAddition Everything => new(long.MinValue);

    /// <summary>Must be called before a schema statement runs.</summary>
    /// <returns>Null if the statement may change existing rows, or their meaning: a virtual table can adopt tables as its own.</returns>
    /// <exception cref="StorageFailedException">The schema cannot be read.</exception>
    public static SchemaAddition? Begin(Connection connection, string sql)
    {
        // After the highest possible rowid, which only a manipulated file has, SQLite chooses new ones at random.
        var tokens = new SqlTokens(sql).SkipSemicolons();
        return
            tokens.TakeKeyword("CREATE")
            && !tokens.IsKeyword("VIRTUAL")
            && connection.ReadInteger("SELECT max(rowid) FROM main.sqlite_master") is < int.MaxValue and var last
            ? new(last)
            : null;
    }

    /// <summary>The rows of this addition and of another one.</summary>
    public SchemaAddition And(SchemaAddition? other) => new(Math.Min(After, other?.After ?? After));

    /// <summary>Whether SQLite must read the schema again, so that this connection plans statements like a new one.</summary>
    /// <exception cref="StorageFailedException">The schema cannot be read.</exception>
    public bool NeedsReload(Connection connection) =>
        HasRow(connection, FindDependent) || (StoredTables.HasStatistics(connection) && HasRow(connection, FindAnalyzed));

    private bool HasRow(Connection connection, string sql)
    {
        using var query = connection.CreateInternal(sql);
        return query.Bind(1, After).Step();
    }
}
