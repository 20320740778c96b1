using DistDb.Data.Core;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Native;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Engine.Vectors;
using DistDb.Node.Machine.Disk;
using Microsoft.Data.Sqlite;
using SQLitePCL;

namespace DistDb.Node.Database.Files;

/// <summary>
/// Plain SQLite connections for files that are exported or imported, without the clock and the rules of the running databases. Errors are
/// <see cref="SqliteException"/>s, or <see cref="DiskFullException"/>s.
/// </summary>
internal static class PlainSqlite
{
    /// <summary>Opens a file, or creates it.</summary>
    /// <param name="mode">Whether it may be changed and created.</param>
    /// <param name="extensions">The extensions to load, for their functions and collations in the schema; null for none.</param>
    /// <param name="acceptsUris">Whether its statements can name other files with <see cref="UriOf"/>.</param>
    /// <param name="isForeign">Whether it may belong to another program, which may use its reserved bytes for something other than our
    /// checksums. Its pages are then not checked, and its growth is not counted.</param>
    public static SqliteConnection Open(
        string path,
        SqliteOpenMode mode = SqliteOpenMode.ReadWriteCreate,
        SqliteExtensions? extensions = null,
        bool acceptsUris = false,
        bool isForeign = false
    )
    {
        SqliteLibrary.Initialize();
        var connection = new SqliteConnection(
            new SqliteConnectionStringBuilder
            {
                DataSource = acceptsUris ? UriOf(path) : path,
                Mode = mode,
                Pooling = false,
                Vfs = isForeign ? null : CountedVfs.NameOf(SqliteLibrary.Bundled.Api, DiskAccount.Of(path)),
            }.ToString()
        );
        try
        {
            connection.Open();

            // SQLite's defaults, whatever options the library was built with.
            Configure(connection, SqliteConfig.ForeignKeys, 0);
            Configure(connection, SqliteConfig.QuotedTexts, 1);
            Configure(connection, SqliteConfig.QuotedTextsInSchema, 1);

            // Otherwise SQLite skips the write of a page that a transaction has added and freed again, which would have no checksum.
            Run(connection, "PRAGMA secure_delete = ON");

            // Indexes and generated columns may call these functions, so even an integrity check needs them.
            var handle = connection.Handle!.DangerousGetHandle();
            extensions?.AddTo(SqliteLibrary.Bundled.Api, handle);
            Configure(connection, SqliteConfig.LoadExtension, 0);
            VectorFunctions.Register(SqliteLibrary.Bundled, handle);
            SoundexFunction.Register(SqliteLibrary.Bundled, handle);
            MathFunctions.Register(SqliteLibrary.Bundled.Api, handle);
            GeopolyFunctions.Register(SqliteLibrary.Bundled, handle);
            return connection;
        }
        catch
        {
            connection.Dispose();
            throw;
        }
    }

    /// <summary>The name of a file as a URI, to which SQLite's parameters can be appended (https://sqlite.org/uri.html).</summary>
    public static string UriOf(string path) => $"file:{Uri.EscapeDataString(path)}";

    /// <summary>Runs a statement without a time limit.</summary>
    /// <param name="file">The value of its parameter <c>$file</c>, if it has one.</param>
    public static void Run(SqliteConnection connection, string sql, string? file = null)
    {
        using var command = Command(connection, sql);
        if (file is not null)
        {
            command.Parameters.AddWithValue("$file", file);
        }

        try
        {
            command.ExecuteNonQuery();
        }
        catch (SqliteException e) when (e.SqliteErrorCode == SqliteErrors.Full)
        {
            // The reason for the refusal is stored per thread, so it must be taken here.
            throw (Exception?)DiskScope.TakeRefusal() ?? e;
        }
    }

    /// <summary>Inserts one row.</summary>
    /// <param name="values">The values of all columns, in their order.</param>
    public static void Insert(SqliteConnection connection, string table, params object?[] values)
    {
        using var insert = connection.CreateCommand();
        SqliteParameter[] parameters = [.. values.Select((value, i) => new SqliteParameter($"$v{i}", value ?? DBNull.Value))];
        insert.Parameters.AddRange(parameters);
        insert.CommandText = $"INSERT INTO {table} VALUES ({string.Join(", ", parameters.Select(one => one.ParameterName))})";
        insert.ExecuteNonQuery();
    }

    /// <summary>Returns the first column of a query's rows, without a time limit.</summary>
    public static List<string> Texts(SqliteConnection connection, string sql) => [.. Read(connection, sql, row => row.GetString(0))];

    /// <summary>Reads a query's rows one by one, without a time limit.</summary>
    public static IEnumerable<T> Read<T>(SqliteConnection connection, string sql, Func<SqliteDataReader, T> read)
    {
        using var command = Command(connection, sql);
        using var rows = command.ExecuteReader();
        while (rows.Read())
        {
            yield return read(rows);
        }
    }

    /// <summary>
    /// Adds a function that always fails for each unknown one in a table or index. Otherwise, SQLite neither checks nor copies the file.
    /// The function may belong to an extension, and <c>ALTER TABLE</c> accepts any name in a generated column.
    /// </summary>
    public static void DeclareMissingFunctions(SqliteConnection connection)
    {
        var known = Texts(connection, "PRAGMA function_list").ToHashSet(StringComparer.OrdinalIgnoreCase);
        foreach (var sql in Texts(connection, "SELECT sql FROM sqlite_master WHERE rootpage <> 0 AND sql IS NOT NULL"))
        {
            for (var tokens = new SqlTokens(sql); !tokens.AtEnd; )
            {
                // This also finds tables, types and keywords. Functions with their names do no harm.
                if (
                    tokens.Take() is { Kind: SqlTokenKind.Word or SqlTokenKind.Name, Text: var name }
                    && tokens.TakeSymbol('(')
                    && known.Add(name)
                )
                {
                    // It fails only for names that are too long for a function.
                    _ = raw.sqlite3_create_function(connection.Handle, name, -1, raw.SQLITE_DETERMINISTIC, null, (context, _, _) =>
                        raw.sqlite3_result_error(context, $"unknown function: {name}()")
                    );
                }
            }
        }
    }

    /// <summary>
    /// Attaches a file to read its tables. SQLite rejects the schema of an attached file if a view or trigger contains <c>main.</c>, so
    /// this turns <c>writable_schema</c> on, which skips such objects.
    /// </summary>
    public static void Attach(SqliteConnection connection, string path, string schema)
    {
        Run(connection, "PRAGMA writable_schema = ON");
        Run(connection, $"ATTACH $file AS {schema}", path);
    }

    public static void Configure(SqliteConnection connection, int option, int value)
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
