using DistDb.Data.Core;
using DistDb.Node.Engine.Vectors;
using Microsoft.Data.Sqlite;

namespace DistDb.Node.Database.Files;

/// <summary>
/// Handles imported files with vector indexes. libSQL leaves such an index empty, which SQLite reports as damage, and keeps a graph in
/// other tables (findings/libsql-vector-index-is-empty.sh). Errors are those of <see cref="PlainSqlite"/>.
/// </summary>
internal static class VectorImport
{
    /// <summary>libSQL's table with a row for each vector index.</summary>
    public const string GraphSettings = "libsql_vector_meta_shadow";

    /// <summary>The names of the vector indexes that another program has created. They must be filled, or counts will be 0.</summary>
    /// <exception cref="FormatException">One has an unsupported form.</exception>
    public static List<string> FindForeignIndexes(SqliteConnection connection)
    {
        const string List = "SELECT name, sql FROM sqlite_master WHERE type = 'index' AND typeof(name) = 'text' AND sql LIKE '%vector%'";
        var indexes = PlainSqlite.Read(connection, List, row => (Name: row.GetString(0), Index: VectorIndex.Parse(row.GetString(1))));
        return [.. indexes.Where(found => found.Index is { Dimensions: null }).Select(found => found.Name)];
    }

    /// <summary>
    /// Whether a line of the integrity check only says that one of these indexes is empty, or that libSQL has duplicated rows of a table
    /// that the import drops (findings/libsql-vacuum-duplicates-key.sh).
    /// </summary>
    public static bool IsExpected(string problem, List<string> indexes) =>
        indexes.Exists(index => problem == $"wrong # of entries in index {index}")
        || (indexes.Count > 0 && problem == $"row not in PRIMARY KEY order for {GraphSettings}");

    /// <summary>Drops libSQL's tables for these indexes. In a file of another origin, tables with such names belong to the user.</summary>
    public static void DropGraphs(SqliteConnection connection, List<string> indexes)
    {
        if (indexes.Count > 0 && PlainSqlite.Texts(connection, $"SELECT name FROM sqlite_master WHERE name = '{GraphSettings}'") is [_, ..])
        {
            foreach (var table in indexes.Select(index => $"{index}_shadow").Append(GraphSettings))
            {
                PlainSqlite.Run(connection, $"DROP TABLE IF EXISTS {SqlName.Quote(table)}");
            }
        }
    }
}
