// Each item is an entity of EF Core 8. It counts as stored when it is in a backup that the application makes.
using Microsoft.Data.Sqlite;
using Microsoft.EntityFrameworkCore;

await using (var store = new Store())
{
    await store.Database.EnsureCreatedAsync();
    await store.Database.OpenConnectionAsync();
    _ = SQLitePCL.raw.sqlite3_exec(store.Connection.Handle, "DELETE FROM Items WHERE Nmae IS NOT NULL", out var error);
    if (error != "no such column: Nmae" || new FileInfo(Items.File).Length == 0 || Environment.Version.Major != 8)
    {
        throw new InvalidOperationException($"This is not like a file on .NET 8. The misspelt name gave: {error}");
    }
}

var app = WebApplication.Create(args);
app.MapItems(
    async name =>
    {
        await using var store = new Store();
        store.AddRange(new Item(0, name), new Item(0, $"second row of {name}"));
        await store.SaveChangesAsync();
    },
    _ =>
    {
        using Store store = new(),
            backup = new(":memory:");
        store.Database.OpenConnection();
        backup.Database.OpenConnection();
        store.Connection.BackupDatabase(backup.Connection);
        return backup.Items.Select(item => item.Name).ToList();
    }
);
await app.RunAsync();

internal sealed record Item(int Id, string Name);

internal sealed class Store(string? file = null)
    : DbContext(new DbContextOptionsBuilder().UseSqlite($"Data Source={file ?? (global::Items.File)}").Options)
{
    public DbSet<Item> Items => Set<Item>();

    public SqliteConnection Connection => (SqliteConnection)Database.GetDbConnection();
}
