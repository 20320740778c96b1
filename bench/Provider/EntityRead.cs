using DistDb.Bench.Applications;
using Microsoft.EntityFrameworkCore;

namespace DistDb.Bench.Provider;

/// <summary>Loads one entity by its key, with a new context and EF Core's default settings.</summary>
internal sealed class EntityRead : Application
{
    private const string Table = "entity_items";

    public override string Name => "ef-row";

    public override Task PrepareAsync(Session session) => Item.CreateTableAsync(session, Table, Item.FewCount);

    public override async Task RunAsync(Session session, Random random)
    {
        var id = random.Next(Item.FewCount) + 1;
        await using var catalog = new Catalog(session.Target.EntityOptions);
        Item.Check(await catalog.Set<Item>().FirstOrDefaultAsync(item => item.Id == id), id, session.Target);
    }

    private sealed class Catalog(DbContextOptions options) : DbContext(options)
    {
        protected override void OnModelCreating(ModelBuilder modelBuilder) => modelBuilder.Entity<Item>().ToTable(Table);
    }
}
