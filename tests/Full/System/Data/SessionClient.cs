using System.Data.Common;
using DistDb.Data;
using DistDb.Tests.Support;
using DistDb.Tools.Client;
using DistDb.Tools.Shell;

namespace DistDb.Tests.System.Data;

/// <summary>One of the clients that have a session, or SQLite itself. Its database is empty at first.</summary>
internal sealed class SessionClient(Func<string, Task<string>> execute, Func<ValueTask> dispose) : IAsyncDisposable
{
    /// <summary>The result of a failed statement begins with this, and continues with the message.</summary>
    public const string Error = "error: ";

    public static IReadOnlyList<string> Kinds { get; } = ["provider", "hrana", "shell", "sqlite"];

    /// <summary>Uses an open connection, and disposes it.</summary>
    public static SessionClient Of(DbConnection connection) => new(sql => ExecuteAsync(connection, sql), connection.DisposeAsync);

    /// <summary>Creates a database unless it exists, and connects a client of one of the <see cref="Kinds"/> to it.</summary>
    public static async Task<SessionClient> OpenAsync(string kind, ProcessCluster cluster, string database)
    {
        // Hrana's clients do not look for the master. The others must find it.
        var node = kind == "hrana" ? cluster.Master : cluster[1];
        var connection = new DistDbConnection($"Servers={node.Address};Database={database};Consistency=Strong");
        await connection.OpenAsync();
        await using (var master = Of(new DistDbConnection($"Servers={cluster.Master.Address}")))
        {
            (await master.ExecuteAsync($"CREATE DATABASE IF NOT EXISTS {database}")).Should().BeEmpty();
        }

        // After a strong read, the node has the database.
        (await ExecuteAsync(connection, "SELECT 1")).Should().Be("1");
        if (kind == "provider")
        {
            return Of(connection);
        }

        await connection.DisposeAsync();
        if (kind == "sqlite")
        {
            var file = new Sqlite.ReplicatedFile([node], database: database);
            var client = Of(file.Open());
            return new(client.ExecuteAsync, async () =>
            {
                await client.DisposeAsync();
                file.Dispose();
            });
        }

        return kind == "hrana" ? new(new HranaClient(node, database).ExecuteAsync, () => default) : await OpenShellAsync(node, database);
    }

    /// <summary>Executes a statement. Returns its values, separated by spaces, or <see cref="Error"/> and the message.</summary>
    public Task<string> ExecuteAsync(string sql) => execute(sql);

    public ValueTask DisposeAsync() => dispose();

    private static async Task<SessionClient> OpenShellAsync(ProcessNode node, string database)
    {
        var settings = new ConnectionSettings([node.Address], "", 0, TimeSpan.FromMinutes(1), Json: false, Token: null, Trust: null);
        var (cluster, output) = (await ClusterConnection.OpenAsync(settings, default), new StringWriter());
        var shell = new ShellSession(
            cluster,
            settings,
            new(output) { Mode = OutputMode.Csv, HasHeaders = true },
            TextWriter.Null,
            isInteractive: true
        )
        {
            Database = database,
        };
        return new(ExecuteAsync, DisposeAsync);

        async Task<string> ExecuteAsync(string sql)
        {
            try
            {
                output.GetStringBuilder().Clear();
                await shell.ExecuteAsync([new(sql, 1)], isScript: false, default);
                return string.Join(' ', output.ToString().Split("\r\n", StringSplitOptions.RemoveEmptyEntries).Skip(1)).Replace(',', ' ');
            }
            catch (ShellException e)
            {
                return Error + e.Message;
            }
        }

        async ValueTask DisposeAsync()
        {
            await shell.DisposeAsync();
            cluster.Dispose();
        }
    }

    private static async Task<string> ExecuteAsync(DbConnection connection, string sql)
    {
        await connection.OpenAsync();
        await using var command = connection.CreateCommand();
        command.CommandText = sql;
        try
        {
            await using var reader = await command.ExecuteReaderAsync();
            List<object> values = [];
            while (await reader.ReadAsync())
            {
                values.AddRange(Enumerable.Range(0, reader.FieldCount).Select(reader.GetValue));
            }

            return string.Join(' ', values);
        }
        catch (DbException e)
        {
            // Microsoft.Data.Sqlite quotes SQLite's message.
            return Error + (e is DistDbException ? e.Message : e.Message.Split('\'', 2)[1][..^2]);
        }
    }
}
