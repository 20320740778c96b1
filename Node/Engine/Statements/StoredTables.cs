using DistDb.Data.Core;

namespace DistDb.Node.Engine.Statements;

/// <summary>
/// SQL that lists the tables of a database. Internal statements use it instead of <c>pragma_table_list</c>, which first compiles every view
/// and has no time limit for that. They call such functions as <c>temp.pragma_...</c>, which a user's table of that name cannot hide.
/// </summary>
internal static class StoredTables
{
    /// <summary>Selects <c>name</c> and <c>wr</c> (whether it is WITHOUT ROWID) of all ordinary tables.</summary>
    public const string All = """
        SELECT name, EXISTS (SELECT 1 FROM temp.pragma_index_info(t.name)) AS wr
        FROM main.sqlite_master AS t WHERE type = 'table' AND rootpage <> 0
        """;

    /// <summary>
    /// Selects the shadow tables that their extension does not declare as such, so that SQLite treats them as ordinary tables
    /// (findings/sqlite-vec-vector-tables-are-not-shadow.sh).
    /// </summary>
    public const string UndeclaredShadows = """
        SELECT t.name FROM sqlite_master AS v CROSS JOIN sqlite_master AS t
        WHERE v.type = 'table' AND v.rootpage = 0 AND v.sql LIKE '%USING%vec0%' AND t.name GLOB '*[0-9][0-9]'
            AND t.name = v.name || '_vector_chunks' || substr(t.name, -2)
        """;

    /// <summary>Selects all shadow tables. Only for clients' queries, which have a time limit.</summary>
    public const string Shadows = $"""
        SELECT name FROM pragma_table_list WHERE schema = 'main' AND type = 'shadow' UNION ALL {UndeclaredShadows}
        """;

    /// <summary>Selects the possible names of the shadow tables of SQLite's own modules.</summary>
    public const string ShadowNames = """
        SELECT v.name || '_' || s.value AS name
        FROM sqlite_master AS v CROSS JOIN (VALUES
            ('fts3', '["content","docsize","segdir","segments","stat"]'),
            ('fts4', '["content","docsize","segdir","segments","stat"]'),
            ('fts5', '["config","content","data","docsize","idx"]'),
            ('rtree', '["node","parent","rowid"]'),
            ('geopoly', '["node","parent","rowid"]')) AS m CROSS JOIN temp.json_each(m.column2) AS s
        WHERE v.rootpage = 0 AND v.type = 'table' AND v.sql LIKE '%' || m.column1 || '%'
        """;

    /// <summary>Whether the database was ever analyzed. Compiling a query is faster than searching a large schema.</summary>
    public static bool HasStatistics(Connection connection) => connection.FindCompileError("SELECT 1 FROM main.sqlite_stat1") is null;

    /// <summary>
    /// Whether a module declares a table as its own, so that SQLite reserves its name. Does not use <c>pragma_table_list</c>, which
    /// compiles all views.
    /// </summary>
    public static bool IsShadow(Connection connection, string table) =>
        connection.FindCompileError($"CREATE TABLE IF NOT EXISTS main.{SqlName.Quote(table)} (a)") is not null;
}
