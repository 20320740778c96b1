using DistDb.Data;
using DistDb.Data.Core;

namespace DistDb.Tools.Client;

/// <summary>The whole result of a query through the provider.</summary>
/// <param name="Columns">The names of its columns.</param>
/// <param name="Rows">Its rows.</param>
internal sealed record QueryRows(IReadOnlyList<string> Columns, List<SqlValue[]> Rows)
{
    /// <summary>Runs one query, in the connection's transaction if it has one.</summary>
    /// <exception cref="DistDbException">The query failed.</exception>
    public static async Task<QueryRows> ReadAsync(DistDbConnection connection, string sql, CancellationToken cancellation)
    {
        await using var command = connection.CreateCommand();
        command.CommandText = sql;
        await using var reader = (DistDbDataReader)await command.ExecuteReaderAsync(cancellation);
        var result = new QueryRows([.. Enumerable.Range(0, reader.FieldCount).Select(reader.GetName)], []);
        while (await reader.ReadAsync(cancellation))
        {
            result.Rows.Add(reader.Row!);
        }

        return result;
    }
}
