using System.ComponentModel.DataAnnotations;
using Microsoft.EntityFrameworkCore;

namespace DistDb.Tests.System.EntityFramework;

internal sealed class Shop(DbContextOptions<Shop> options) : DbContext(options)
{
    public DbSet<Customer> Customers => Set<Customer>();

    public DbSet<Order> Orders => Set<Order>();

    protected override void OnModelCreating(ModelBuilder modelBuilder) => modelBuilder.Entity<Customer>().HasIndex(c => c.Name).IsUnique();
}

internal sealed class Customer
{
    public int Id { get; set; }

    public required string Name { get; set; }

    [ConcurrencyCheck]
    public int Version { get; set; }

    public List<Order> Orders { get; } = [];
}

internal sealed class Order
{
    public int Id { get; set; }

    public int CustomerId { get; set; }

    public decimal Total { get; set; }

    public DateTime PlacedAt { get; set; }
}
