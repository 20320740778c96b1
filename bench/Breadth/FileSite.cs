using System.Runtime.InteropServices;
using DistDb.Bench.Applications;
using Microsoft.Data.Sqlite;
using SQLitePCL;

namespace DistDb.Bench.Breadth;

/// <summary>Plain SQLite files in WAL mode with durable commits. The file of a database is <c>name.db</c>.</summary>
internal sealed class FileSite(string folder, CancellationToken cancellation) : Site(folder, cancellation)
{
    /// <summary>
    /// Gives Microsoft.Data.Sqlite its own copy of SQLite. An embedded node counts the allocations of its library, which would slow down
    /// the plain files too. Call it before anything uses SQLite.
    /// </summary>
    public static void UseOwnLibrary(string folder)
    {
        const string Name = "libe_sqlite3.so";
        var copy = Path.Combine(folder, Name);
        File.Copy(Path.Combine(AppContext.BaseDirectory, "runtimes", RuntimeInformation.RuntimeIdentifier, "native", Name), copy);
        NativeLibrary.SetDllImportResolver(typeof(SQLite3Provider_e_sqlite3).Assembly, (_, _, _) => NativeLibrary.Load(copy));
        raw.SetProvider(new SQLite3Provider_e_sqlite3());
    }

    public override Target TargetOf(string database) => Target.Sqlite("the file", PathOf(database));

    public override async Task LoadAsync(Dataset data)
    {
        await CreateAsync(data.Database, template: null);
        await RunAsync(
            $"sqlite3 $data.db '{Dataset.CreateTable}' \".import --csv --skip 1 $files/items.csv items\"; "
                + "sqlite3 $data.db .dump >$data.sql; sqlite3 $data.db \"VACUUM INTO '$data.backup'\"",
            data
        );
    }

    public override async Task CreateAsync(string database, string? template)
    {
        if (template is not null)
        {
            await ExecuteAsync(template, $"VACUUM INTO '{PathOf(database)}'");
        }

        await ExecuteAsync(database, "PRAGMA journal_mode = WAL");
        CloseConnections(database);
    }

    public override Task DropAsync(string database)
    {
        CloseConnections(database);
        File.Delete(PathOf(database));
        return Task.CompletedTask;
    }

    private void CloseConnections(string database)
    {
        using var connection = (SqliteConnection)TargetOf(database).Connect();
        SqliteConnection.ClearPool(connection);
    }

    private string PathOf(string database) => Path.Combine(Folder, $"{database}.db");
}
