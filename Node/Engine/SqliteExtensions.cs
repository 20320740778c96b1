using System.Security.Cryptography;
using DistDb.Node.Engine.Native;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Machine.Settings;
using Microsoft.Data.Sqlite;

namespace DistDb.Node.Engine;

/// <summary>
/// SQLite extensions that all connections to a node's databases load. They can change the result of writes, so all nodes need the same
/// files. Immutable.
/// </summary>
internal sealed class SqliteExtensions
{
    private const int Deterministic = 0x800;

    private readonly IReadOnlyList<Action<Sqlite3, nint>> _loaders = [];
    private readonly HashSet<string> _modules = new(StringComparer.OrdinalIgnoreCase);

    /// <param name="fingerprint">See <see cref="Fingerprint"/>.</param>
    /// <param name="loaders">Each adds one extension to a connection.</param>
    /// <param name="modules">The names of their virtual table modules.</param>
    /// <param name="functions">Their functions, with the number of arguments and SQLite's flags.</param>
    internal SqliteExtensions(
        string fingerprint,
        IReadOnlyList<Action<Sqlite3, nint>> loaders,
        IReadOnlyList<string> modules,
        IReadOnlyList<(string Name, int Arguments, long Flags)> functions
    )
    {
        (Fingerprint, _loaders) = (fingerprint, loaders);
        _modules.UnionWith(modules);
        UnstableFunctions = [.. functions.Where(f => (f.Flags & Deterministic) == 0).Select(f => (f.Name, f.Arguments)).Distinct()];
    }

    private SqliteExtensions() { }

    public static SqliteExtensions None { get; } = new();

    /// <summary>Each file's name and the beginning of its SHA-256, such as <c>vec0 5f1c07d2a9e34b60</c>; empty if there is none.</summary>
    public string Fingerprint { get; } = "";

    /// <summary>The functions whose results may differ between nodes, with their numbers of arguments.</summary>
    internal IReadOnlyList<(string Name, int Arguments)> UnstableFunctions { get; } = [];

    /// <summary>Reads all extensions of a directory, and checks that SQLite can load them.</summary>
    /// <param name="folder">The directory. Files that are not shared libraries for this system are ignored.</param>
    /// <exception cref="SettingsException">The directory does not exist or contains no extension, or SQLite cannot load one.</exception>
    public static SqliteExtensions Read(string folder)
    {
        var pattern = $"*{HostSystem.Current.LibraryExtension}";
        string[] files = Directory.Exists(folder)
            ? [.. Directory.GetFiles(Path.GetFullPath(folder), pattern).Order(StringComparer.Ordinal)]
            : throw new SettingsException($"The directory \"{folder}\" for SQLite extensions does not exist.");
        if (files.Length == 0)
        {
            throw new SettingsException($"The directory \"{folder}\" contains no SQLite extensions ({pattern}).");
        }

        SqliteLibrary.Initialize();
        using var connection = new SqliteConnection("Data Source=:memory:;Pooling=False");
        connection.Open();
        var (functions, modules) = (ReadFunctions(connection), ReadModules(connection));
        foreach (var file in files)
        {
            try
            {
                connection.LoadExtension(file);
            }
            catch (SqliteException e)
            {
                throw new SettingsException($"SQLite cannot load the extension {file}: {e.Message}");
            }
        }

        return new(
            string.Join(", ", files.Select(f => $"{Path.GetFileNameWithoutExtension(f)} {DigestOf(f)}")),
            [.. files.Select(Action<Sqlite3, nint> (file) => (sqlite, database) => Load(sqlite, database, file))],
            [.. ReadModules(connection).Except(modules)],
            [.. ReadFunctions(connection).Except(functions)]
        );
    }

    internal bool HasModule(string name) => _modules.Contains(name);

    /// <summary>Whether the result of an extension's function may differ between nodes.</summary>
    internal bool IsUnstable(string function) => UnstableFunctions.Any(f => f.Name.Equals(function, StringComparison.OrdinalIgnoreCase));

    /// <summary>Loads the extensions into a connection, which must allow it.</summary>
    /// <exception cref="StorageFailedException">An extension was removed or changed.</exception>
    internal void AddTo(Sqlite3 sqlite, nint database)
    {
        foreach (var load in _loaders)
        {
            load(sqlite, database);
        }
    }

    private static void Load(Sqlite3 sqlite, nint database, string file)
    {
        var code = ExtensionLoader.Load(sqlite, database, file);
        if (code != Sqlite3.Ok)
        {
            throw new StorageFailedException($"SQLite can no longer load the extension {file}. Restore the file.", code);
        }
    }

    private static string DigestOf(string file) => Convert.ToHexStringLower(SHA256.HashData(File.ReadAllBytes(file)).AsSpan(0, 8));

    private static HashSet<(string Name, int Arguments, long Flags)> ReadFunctions(SqliteConnection connection) =>
        Read(connection, "SELECT name, narg, flags FROM pragma_function_list", row => (row.GetString(0), row.GetInt32(1), row.GetInt64(2)));

    private static HashSet<string> ReadModules(SqliteConnection connection) =>
        Read(connection, "SELECT name FROM pragma_module_list WHERE name NOT LIKE 'pragma_%'", row => row.GetString(0));

    private static HashSet<T> Read<T>(SqliteConnection connection, string sql, Func<SqliteDataReader, T> read)
    {
        using var command = new SqliteCommand(sql, connection);
        using var rows = command.ExecuteReader();
        HashSet<T> values = [];
        while (rows.Read())
        {
            values.Add(read(rows));
        }

        return values;
    }
}
