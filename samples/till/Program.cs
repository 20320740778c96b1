// A till that keeps selling while its office is unreachable. Start the office, and then one or more tills:
//   dotnet run -- 0
//   dotnet run -- 1
// Type the name of an article to sell it. Stop the office, sell more, and start it again.
using DistDb.Data;
using Microsoft.EntityFrameworkCore;

var id = int.Parse(args[0]);
var builder = Host.CreateApplicationBuilder();
var port = builder.Configuration.GetValue("TILL_PORT", 7070);
builder.Logging.SetMinimumLevel(LogLevel.Error);
builder.Services.AddDistDb(options =>
{
    options.NodeId = id;
    options.Nodes = [.. Enumerable.Range(port, id + 1).Select(each => $"http://localhost:{each}")];
    if (id > 0)
    {
        // The office does not depend on the tills, and they do not depend on the office.
        options.Join = [options.Nodes[0]];
        options.ReadReplica = true;
        options.Offline = true;
    }
});
builder.Services.AddDbContextFactory<Shop>(options => options.UseDistDb());

using var app = builder.Build();
await app.StartAsync();
var shops = app.Services.GetRequiredService<IDbContextFactory<Shop>>();
if (id == 0)
{
    await using var shop = shops.CreateDbContext();
    await shop.Database.EnsureCreatedAsync();
    Console.WriteLine("The office is open.");
    await app.WaitForShutdownAsync();
    return;
}

var outbox = app.Services.GetRequiredService<DistDbDataSource>().Outbox;
outbox.ConflictFound += (_, write) => Console.WriteLine($"The office has rejected a sale of {write.Time:T}: {write.ConflictMessage}");
var stopping = app.Services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping;
Console.WriteLine("Type an article, or nothing for the total.");
while (await ReadLineAsync(stopping) is { } article)
{
    await using var shop = shops.CreateDbContext();
    if (article.Length > 0)
    {
        // A random key cannot conflict with the sales of other tills.
        shop.Sales.Add(new Sale(Guid.CreateVersion7(), id, article));
        await shop.SaveChangesAsync();
    }

    Console.WriteLine($"{await shop.Sales.CountAsync()} sales in all tills; {(await outbox.GetWritesAsync()).Count} wait for the office.");
}

await app.StopAsync();

// Returns null at the end of the input, and after Ctrl-C.
static async Task<string?> ReadLineAsync(CancellationToken stopping)
{
    var line = Task.Run(Console.ReadLine, CancellationToken.None);
    return await Task.WhenAny(line, Task.Delay(Timeout.Infinite, stopping)) == line ? await line : null;
}

sealed class Shop(DbContextOptions<Shop> options) : DbContext(options)
{
    public DbSet<Sale> Sales => Set<Sale>();
}

sealed record Sale(Guid Id, int Till, string Article);
