using Dapper;
using DistDb.Sqlite;
using DistDb.Tests.Support;
using Microsoft.Data.Sqlite;

namespace DistDb.Tests.System.Sqlite;

/// <summary>A file name that means a new database of a cluster, in a folder that has room for ordinary files beside it.</summary>
internal sealed class ReplicatedFile : IDisposable
{
    private static int _count;

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-sqlite-");

    /// <param name="servers">The nodes of the connection string.</param>
    /// <param name="options">Its further keywords.</param>
    /// <param name="database">The database; null for a new name. It is created when the file is opened.</param>
    public ReplicatedFile(IEnumerable<ProcessNode> servers, string options = "", string? database = null)
    {
        Database = database ?? $"file_{Interlocked.Increment(ref _count)}";
        ConnectionString = $"Servers={string.Join(',', servers.Select(node => node.Address))};Database={Database};{options}";
        Restart();
    }

    public string ConnectionString { get; }

    public string Folder => _folder.FullName;

    public string Database { get; }

    public string Path => $"{_folder.FullName}/replicated.db";

    /// <summary>The path of an ordinary file.</summary>
    public string PlainPath => $"{_folder.FullName}/plain.db";

    /// <summary>Forgets all that the process knows about the file, as a new start of the application does.</summary>
    public void Restart() => DistDbSqlite.Replicate(Path, ConnectionString);

    /// <summary>Opens a file, executes statements, and returns the first value.</summary>
    public static object? Run(string path, string sql)
    {
        using var connection = Open(path);
        return connection.ExecuteScalar(sql);
    }

    /// <inheritdoc cref="Run(string, string)"/>
    public object? Run(string sql) => Run(Path, sql);

    /// <summary>Opens a connection without a pool.</summary>
    public static SqliteConnection Open(string path, string options = "")
    {
        var connection = new SqliteConnection($"Data Source={path};Pooling=False;{options}");
        connection.Open();
        return connection;
    }

    /// <inheritdoc cref="Open(string, string)"/>
    public SqliteConnection Open() => Open(Path);

    /// <summary>Does the same with the ordinary file and with the replicated one, and asserts that both log the same lines.</summary>
    public void Compare(Action<SqliteConnection, Action<object?>> use)
    {
        var (expected, actual) = (Log(PlainPath), Log(Path));
        expected.Should().NotBeEmpty();
        string.Join('\n', actual.Where((line, i) => line != expected.ElementAtOrDefault(i)).Take(5))
            .Should()
            .Be(string.Join('\n', expected.Where((line, i) => line != actual.ElementAtOrDefault(i)).Take(5)));
        new FileInfo(Path).Length.Should().BeInRange(1, 511, "the marker is smaller than any database");

        List<string> Log(string path)
        {
            List<string> lines = [];
            using var connection = Open(path);
            use(connection, line => lines.Add($"{line}"));
            return lines;
        }
    }

    public void Dispose() => _folder.Delete(recursive: true);
}
