using System.Collections.Concurrent;

namespace DistDb.Node.Engine.Changes;

/// <summary>
/// Keeps the definitions of tables by their SQL. Loading them takes longer than all the rest of a schema statement, or of a database's
/// first write, and tenants usually have the same ones. When the cache is full, it is cleared. Thread safe.
/// </summary>
internal static class ChangedTableCache
{
    /// <summary>The characters of all SQL in the cache. The definitions take a few times as many bytes.</summary>
    private const int LengthMax = 2 << 20;

    private static readonly ConcurrentDictionary<(SqliteLibrary Library, string Name, string Sql), ChangedTable> _tables = [];
    private static int _length;

    /// <summary>Returns a copy of a table's definition.</summary>
    /// <param name="load">Loads the definition if it is not in the cache.</param>
    public static ChangedTable Get(SqliteLibrary library, string name, string sql, Func<ChangedTable> load)
    {
        if (!_tables.TryGetValue((library, name, sql), out var table))
        {
            table = load();
            if (_tables.TryAdd((library, name, sql), table) && Interlocked.Add(ref _length, sql.Length) > LengthMax)
            {
                _length = 0;
                _tables.Clear();
            }
        }

        return table.Copy();
    }
}
