// Each item is a message in a durable queue. It counts as stored when its handler has written it to a table.
using Microsoft.Data.Sqlite;
using Wolverine;
using Wolverine.Sqlite;

var builder = WebApplication.CreateBuilder(args);
builder.Host.UseWolverine(options =>
{
    options.PersistMessagesWithSqlite(ItemHandler.ConnectionString);
    options.Policies.UseDurableLocalQueues();
});
var app = builder.Build();
ItemHandler.Query("CREATE TABLE IF NOT EXISTS items (name TEXT PRIMARY KEY)");
app.MapItems(
    async name =>
    {
        await using var scope = app.Services.CreateAsyncScope();
        await scope.ServiceProvider.GetRequiredService<IMessageBus>().SendAsync(new Item(name));
    },
    _ => ItemHandler.Query("SELECT name FROM items")
);
await app.RunAsync();

public sealed record Item(string Name);

public static class ItemHandler
{
    public static string ConnectionString => $"Data Source={Items.File}";

    // Wolverine delivers a message at least once.
    public static void Handle(Item item) => Query("INSERT OR IGNORE INTO items VALUES (@name)", item.Name);

    internal static List<string> Query(string sql, string name = "")
    {
        using var connection = new SqliteConnection(ConnectionString);
        connection.Open();
        using var command = new SqliteCommand(sql, connection) { Parameters = { new("@name", name) } };
        using var reader = command.ExecuteReader();
        return [.. reader.Cast<System.Data.IDataRecord>().Select(row => row.GetString(0))];
    }
}
