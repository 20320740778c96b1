using DistDb.Data;
using DistDb.Data.Core;

namespace DistDb.Tools.Client;

/// <summary>The whole result of a query.</summary>
/// <param name="Columns">The names of its columns; they may contain duplicates.</param>
internal sealed record QueryRows(IReadOnlyList<string> Columns, List<SqlValue[]> Rows);

/// <summary>How tools use the ADO.NET provider. A statement that fails throws a <see cref="DistDbException"/>.</summary>
internal static class ToolSql
{
    /// <summary>Opens a connection. That sends nothing.</summary>
    /// <exception cref="ToolException">The name of the database is empty.</exception>
    public static DistDbConnection Open(Data.Cluster provider, string database, TimeSpan timeout)
    {
        if (string.IsNullOrWhiteSpace(database))
        {
            throw new ToolException("The name of the database is empty. Nothing was done.", ExitCode.WrongUsage);
        }

        var connection = new DistDbConnection("", provider)
        {
            DefaultTimeout = (int)Math.Ceiling(timeout.TotalSeconds),
            Session = { TransactionDuration = timeout },
        };
        connection.ChangeDatabase(database);
        connection.Open();
        return connection;
    }

    /// <summary>Creates a command, in the connection's transaction if it has one.</summary>
    /// <param name="parameters">The values of its <c>?</c> parameters.</param>
    public static DistDbCommand CreateCommand(this DistDbConnection connection, string sql, params string[] parameters)
    {
        var command = connection.CreateCommand();
        command.CommandText = sql;
        command.Parameters.AddRange(Array.ConvertAll(parameters, value => new DistDbParameter { Value = value }));
        return command;
    }

    /// <summary>Executes statements. Outside of a transaction, all or none of them are committed.</summary>
    public static async Task ExecuteAsync(this DistDbConnection connection, string sql, CancellationToken cancellation)
    {
        await using var command = connection.CreateCommand(sql);
        await command.ExecuteNonQueryAsync(cancellation);
    }

    /// <summary>Runs one query for the tool's own purposes, which the statistics of statements do not count.</summary>
    /// <param name="parameters">The values of its <c>?</c> parameters.</param>
    public static Task<QueryRows> QueryAsync(
        this DistDbConnection connection,
        string sql,
        CancellationToken cancellation,
        params string[] parameters
    ) => connection.QueryForUserAsync(OwnQuery.Prefix + sql, cancellation, parameters);

    /// <summary>Runs one query as it is.</summary>
    /// <param name="parameters">The values of its <c>?</c> parameters.</param>
    public static async Task<QueryRows> QueryForUserAsync(
        this DistDbConnection connection,
        string sql,
        CancellationToken cancellation,
        params string[] parameters
    )
    {
        await using var command = connection.CreateCommand(sql, parameters);
        await using var reader = await command.ExecuteReaderAsync(cancellation);
        var result = new QueryRows([.. Enumerable.Range(0, reader.FieldCount).Select(reader.GetName)], []);
        while (await reader.ReadAsync(cancellation))
        {
            result.Rows.Add(reader.Row!);
        }

        return result;
    }
}
