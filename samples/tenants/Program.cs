// A service with a database for each shop. docs/tenants.md shows how to run it, and how to migrate and move its shops.
using DistDb.Data;
using Microsoft.EntityFrameworkCore;

var builder = WebApplication.CreateBuilder(args);
var cluster = builder.Configuration.GetConnectionString("Shops") ?? "Servers=http://localhost:8080,http://localhost:8081";
var app = builder.Build();

app.Use(
    async (context, next) =>
    {
        try
        {
            await next(context);
        }
        catch (Exception e) when ((e as DistDbException ?? e.InnerException) is DistDbException error)
        {
            var status = error switch
            {
                { Outcome: DistDbOutcome.Unknown } => StatusCodes.Status504GatewayTimeout,
                { Code: "no_such_database" } => StatusCodes.Status404NotFound,
                { Code: "conflict" } => StatusCodes.Status409Conflict,
                { IsTransient: true } => StatusCodes.Status503ServiceUnavailable,
                _ => StatusCodes.Status500InternalServerError,
            };
            await Results.Problem(error.Message, statusCode: status).ExecuteAsync(context);
        }
    }
);

// A real service takes the shop from the signed-in user, and not from the address.
var shops = app.MapGroup("/shops/{shop:int:min(1)}");
shops.MapPost("/", async (int shop) =>
{
    await using var connection = new DistDbConnection(cluster);
    await connection.OpenAsync();
    await connection.CreateDatabaseAsync($"shop_{shop}", template: "shop");
    return Results.Created();
});
shops.MapPost("/orders", async (int shop, string article) =>
{
    await using var database = Open(shop);
    var order = database.Orders.Add(new() { Article = article }).Entity;
    await database.SaveChangesAsync();
    return order;
});
shops.MapGet("/orders", async (int shop) =>
{
    await using var database = Open(shop);
    return await database.Orders.OrderBy(order => order.Id).ToListAsync();
});
app.Run();

// All shops share one connection to each node, and EF Core builds its model only once.
Shop Open(int shop) => new(new DbContextOptionsBuilder<Shop>().UseDistDb($"{cluster};Database=shop_{shop}").Options);

sealed class Shop(DbContextOptions<Shop> options) : DbContext(options)
{
    public DbSet<Order> Orders => Set<Order>();
}

sealed class Order
{
    public int Id { get; set; }
    public required string Article { get; set; }
}
