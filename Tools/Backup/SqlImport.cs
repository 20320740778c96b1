using System.Text;
using DistDb.Node.Database.Files;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Native;
using Microsoft.Data.Sqlite;
using SQLitePCL;

namespace DistDb.Tools.Backup;

/// <summary>Runs an SQL script, such as the output of <c>.dump</c>, in a new local SQLite file.</summary>
internal static class SqlImport
{
    /// <summary>Runs the script.</summary>
    /// <param name="path">The file to create.</param>
    /// <param name="extensions">The extensions whose tables and functions it may use.</param>
    /// <param name="onProgress">Called with the number of bytes read so far.</param>
    /// <exception cref="ToolException">A statement fails.</exception>
    public static async Task RunAsync(
        string scriptPath,
        string path,
        SqliteExtensions extensions,
        Action<long> onProgress,
        CancellationToken cancellation
    )
    {
        using var script = await ScriptReader.OpenAsync(File.OpenRead(scriptPath), cancellation);
        var (read, lacksEnd) = (0L, IsDumpWithoutTransaction(scriptPath));
        using var connection = PlainSqlite.Open(path, extensions: extensions);
        PlainSqlite.Run(connection, "PRAGMA synchronous = OFF");
        PlainSqlite.Run(connection, "PRAGMA journal_mode = MEMORY");

        // A dump may contain DELETE FROM sqlite_sequence. SQLite creates that table with the first AUTOINCREMENT table.
        PlainSqlite.Run(connection, "CREATE TABLE counted (id INTEGER PRIMARY KEY AUTOINCREMENT)");
        PlainSqlite.Run(connection, "DROP TABLE counted");
        await foreach (var statement in ScriptReader.ReadAsync(script, cancellation))
        {
            read += statement.Text.Length;
            onProgress(read);
            lacksEnd &= !statement.Text.StartsWith("PRAGMA foreign_keys=ON", StringComparison.Ordinal);
            try
            {
                if (ScriptReader.IsCommand(statement.Text))
                {
                    throw new ToolException($"line {statement.Line}: \"{statement.Text}\" is a shell command, not SQL.");
                }

                // Set before each statement, because the provider releases the callback.
                _ = raw.sqlite3_set_authorizer(
                    connection.Handle,
                    (object? _, int action, string? table, string? _, string? _, string? _) => Authorize((AuthorizerAction)action, table),
                    null
                );
                Run(connection.Handle!, Encoding.UTF8.GetBytes(statement.Text));
            }
            catch (SqliteException e)
            {
                // Every file that is not a SQLite database ends up here.
                var advice =
                    read == statement.Text.Length
                        ? " If this is not an SQL script: CSV needs --table, a backup of all databases needs 'distdb restore --from', "
                            + "and a compressed or encrypted file must be unpacked first."
                        : "";
                throw new ToolException($"line {statement.Line}: {e.Message} Nothing was imported.{advice}");
            }
        }

        if (raw.sqlite3_get_autocommit(connection.Handle) == 0)
        {
            throw new ToolException("The file ends within a transaction and may be incomplete. Nothing was imported.");
        }

        if (lacksEnd)
        {
            throw new ToolException("The dump lacks its last statement. Nothing was imported; dump the database again.");
        }
    }

    /// <summary>Dumps of DistDb 0.7 have no COMMIT, so only their last PRAGMA shows that they are complete.</summary>
    private static bool IsDumpWithoutTransaction(string scriptPath)
    {
        using var script = new StreamReader(scriptPath);
        var start = new char[256];
        return new string(start, 0, script.ReadBlock(start)).Split('\r', '\n')[0] is ['-', ..] line
            && line.EndsWith(", dumped by distdb shell.", StringComparison.Ordinal);
    }

    private static int Authorize(AuthorizerAction action, string? table) =>
        action switch
        {
            // The script must not access other files.
            AuthorizerAction.Attach or AuthorizerAction.Detach => raw.SQLITE_DENY,

            // The node has no use for these rows, and they can violate their key (findings/libsql-vacuum-duplicates-key.sh).
            AuthorizerAction.Insert when table == VectorImport.GraphSettings => raw.SQLITE_IGNORE,
            _ => raw.SQLITE_OK,
        };

    private static void Run(sqlite3 database, byte[] sql)
    {
        var code = raw.sqlite3_prepare_v2(database, sql, out var statement);
        using (statement)
        {
            while (code is raw.SQLITE_OK or raw.SQLITE_ROW)
            {
                code = raw.sqlite3_step(statement);
            }
        }

        if (code != raw.SQLITE_DONE)
        {
            SqliteException.ThrowExceptionForRC(code, database);
        }
    }
}
