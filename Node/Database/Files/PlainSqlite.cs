using DistDb.Node.Database.Native;
using DistDb.Node.Database.Statements;
using Microsoft.Data.Sqlite;
using SQLitePCL;

namespace DistDb.Node.Database.Files;

/// <summary>
/// Plain SQLite connections for files that are exported or imported, without the clock and the rules of the running databases. Errors are
/// <see cref="SqliteException"/>s.
/// </summary>
internal static class PlainSqlite
{
    /// <summary>Opens a file, or creates it.</summary>
    public static SqliteConnection Open(string path, SqliteOpenMode mode = SqliteOpenMode.ReadWriteCreate)
    {
        SqliteLibrary.Initialize();
        var connection = new SqliteConnection(
            new SqliteConnectionStringBuilder
            {
                DataSource = path,
                Mode = mode,
                Pooling = false,
            }.ToString()
        );
        try
        {
            connection.Open();

            // SQLite's defaults, whatever options the library was built with.
            Configure(connection, SqliteConfig.ForeignKeys, 0);
            Configure(connection, SqliteConfig.QuotedTexts, 1);
            Configure(connection, SqliteConfig.QuotedTextsInSchema, 1);

            // Indexes and generated columns may call these functions, so even an integrity check needs them.
            var handle = connection.Handle!.DangerousGetHandle();
            UnistrFunction.Register(SqliteLibrary.Bundled.Api, handle);
            SoundexFunction.Register(SqliteLibrary.Bundled, handle);
            MathFunctions.Register(SqliteLibrary.Bundled.Api, handle);
            return connection;
        }
        catch
        {
            connection.Dispose();
            throw;
        }
    }

    /// <summary>Runs a statement without a time limit.</summary>
    /// <param name="connection">The connection.</param>
    /// <param name="sql">The statement.</param>
    /// <param name="file">The value of its parameter <c>$file</c>, if it has one.</param>
    public static void Run(SqliteConnection connection, string sql, string? file = null)
    {
        using var command = Command(connection, sql);
        if (file is not null)
        {
            command.Parameters.AddWithValue("$file", file);
        }

        command.ExecuteNonQuery();
    }

    /// <summary>Returns the first column of a query's rows, without a time limit.</summary>
    public static List<string> Texts(SqliteConnection connection, string sql)
    {
        using var command = Command(connection, sql);
        using var rows = command.ExecuteReader();
        List<string> texts = [];
        while (rows.Read())
        {
            texts.Add(rows.GetString(0));
        }

        return texts;
    }

    /// <summary>
    /// Returns the problems that SQLite finds in a file's ordinary tables. The connection cannot use virtual tables afterwards.
    /// </summary>
    /// <param name="connection">The file.</param>
    /// <param name="countMax">The maximum number of problems.</param>
    /// <param name="checksIndexEntries">Whether to recompute all index entries and compare them.</param>
    public static List<string> FindDamage(SqliteConnection connection, int countMax, bool checksIndexEntries)
    {
        VirtualTableModules.RemoveAll(SqliteLibrary.Bundled.Api, connection.Handle!.DangerousGetHandle());
        return
            Texts(connection, $"PRAGMA {(checksIndexEntries ? "integrity_check" : "quick_check")}({countMax})") is var found
            && found is ["ok"]
            ? []
            : found;
    }

    private static void Configure(SqliteConnection connection, int option, int value)
    {
        if (raw.sqlite3_db_config(connection.Handle, option, value, out var now) != raw.SQLITE_OK || now != value)
        {
            throw new InvalidOperationException($"SQLite does not accept the configuration option {option}.");
        }
    }

    private static SqliteCommand Command(SqliteConnection connection, string sql)
    {
        var command = connection.CreateCommand();
        command.CommandText = sql;
        command.CommandTimeout = 0;
        return command;
    }
}
