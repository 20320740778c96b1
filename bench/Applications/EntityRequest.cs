using System.ComponentModel.DataAnnotations;
using System.ComponentModel.DataAnnotations.Schema;
using Microsoft.EntityFrameworkCore;

namespace DistDb.Bench.Applications;

/// <summary>A web request with EF Core: it loads an order with its lines, adds three lines, updates the total, and saves.</summary>
internal sealed class EntityRequest : Application
{
    // Enough that the orders stay small during a comparison, so that the faster system does not have to load much more.
    private const int Orders = 100_000;
    private const int LinesAtOnce = 3;

    public override string Name => "ef";

    public override IReadOnlyList<string[]> Invariants =>
        [
            ["0", """SELECT count(*) FROM shop_orders o WHERE "Total" <> (SELECT sum("Price") FROM shop_lines WHERE "OrderId" = o."Id")"""],
            ["0", $"SELECT count(*) % {LinesAtOnce} FROM shop_lines"],
        ];

    public override string DoneCount => $"SELECT count(*) / {LinesAtOnce} FROM shop_lines";

    public override async Task PrepareAsync(Session session)
    {
        await using var shop = new Shop(session.Target.EntityOptions);
        await session.ExecuteAsync(shop.Database.GenerateCreateScript());
        await session.FillAsync("""shop_orders ("Id", "Total")""", Orders, $"i + 1, {LinesAtOnce}");
        await session.FillAsync("""shop_lines ("OrderId", "Price")""", Orders * LinesAtOnce, $"i / {LinesAtOnce} + 1, 1");
    }

    public override Task RunAsync(Session session, Random random)
    {
        var id = random.Next(Orders) + 1;
        return session.RepeatAsync(async () =>
        {
            await using var shop = new Shop(session.Target.EntityOptions);
            var order = await shop.Orders.Include(o => o.Lines).SingleAsync(o => o.Id == id);
            order.Lines.AddRange(Enumerable.Range(0, LinesAtOnce).Select(_ => new Line { Price = random.Next(1, 1000) }));
            order.Total = order.Lines.Sum(line => line.Price);
            await shop.SaveChangesAsync();
        });
    }

    private sealed class Shop(DbContextOptions options) : DbContext(options)
    {
        public DbSet<Order> Orders => Set<Order>();
    }

    [Table("shop_orders")]
    private sealed class Order
    {
        public int Id { get; set; }

        /// <summary>The query is not part of the transaction, so without the check, two requests could lose an update.</summary>
        [ConcurrencyCheck]
        public int Total { get; set; }

        public List<Line> Lines { get; } = [];
    }

    [Table("shop_lines")]
    private sealed class Line
    {
        public int Id { get; set; }

        public int OrderId { get; set; }

        public int Price { get; set; }
    }
}
