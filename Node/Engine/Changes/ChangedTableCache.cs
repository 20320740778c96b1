using System.Collections.Concurrent;
using System.Security.Cryptography;
using DistDb.Data.Core;

namespace DistDb.Node.Engine.Changes;

/// <summary>
/// Shares the definitions of tables between databases with the same schema, which is typical for tenants. Loading them takes longer than
/// all the rest of a database's first write. When the cache is full, it is cleared. Thread safe.
/// </summary>
internal static class ChangedTableCache
{
    /// <summary>The size of all schemas in the cache. Their definitions take a few times as much.</summary>
    private const int SchemaBytesMax = 2 << 20;

    private static readonly ConcurrentDictionary<(SqliteLibrary Library, string Hash), List<ChangedTable>> _tables = [];
    private static int _schemaBytes;

    /// <inheritdoc cref="ChangedTable.LoadAll"/>
    public static IEnumerable<ChangedTable> Get(Connection connection)
    {
        if (ReadSchema(connection) is not { } schema)
        {
            return ChangedTable.LoadAll(connection);
        }

        var key = (connection.Library, Convert.ToBase64String(SHA256.HashData(schema.Written.Span)));
        if (!_tables.TryGetValue(key, out var tables))
        {
            tables = ChangedTable.LoadAll(connection);
            if (_tables.TryAdd(key, tables) && Interlocked.Add(ref _schemaBytes, schema.BytesWritten) > SchemaBytesMax)
            {
                _schemaBytes = 0;
                _tables.Clear();
            }
        }

        return tables.Select(table => table.Copy());
    }

    /// <summary>
    /// Returns the part of the schema that the definitions depend on. Null if it is too large, or if there are virtual tables, because
    /// their modules decide which tables belong to them.
    /// </summary>
    private static WireWriter? ReadSchema(Connection connection)
    {
        var schema = new WireWriter();
        using var tables = connection.CreateInternal("SELECT name, sql, rootpage FROM main.sqlite_master WHERE type = 'table'");
        while (tables.Step())
        {
            if (tables.Integer(2) == 0 || schema.BytesWritten > SchemaBytesMax / 4)
            {
                return null;
            }

            schema.WriteBytes(tables.Blob(0));
            schema.WriteBytes(tables.Blob(1));
        }

        return schema;
    }
}
