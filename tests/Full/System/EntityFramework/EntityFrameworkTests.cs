using System.Runtime.CompilerServices;
using System.Text.RegularExpressions;
using System.Transactions;
using Dapper;
using DistDb.Data;
using DistDb.Tests.Support;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Migrations;

namespace DistDb.Tests.System.EntityFramework;

/// <summary>
/// EF Core on a cluster of three nodes. The contexts know only nodes that are not the master. Each test has its own database.
/// </summary>
public sealed class EntityFrameworkTests(SharedCluster shared) : IClassFixture<SharedCluster>
{
    private string Servers =>
        string.Join(',', shared.Cluster.Nodes.Where(node => node != shared.Cluster.Master).Select(node => node.Address));

    [Fact]
    public async Task Linq2db_finds_its_dialect_from_the_context()
    {
        await using var shop = Open("linq2db");
        await shop.Database.EnsureCreatedAsync();
        await using var connection = LinqToDB.EntityFrameworkCore.LinqToDBForEFTools.CreateLinqToDBConnection(shop);

        LinqToDB.DataExtensions.Insert(connection, new Customer { Name = "Ann" });

        (await shop.Customers.SingleAsync()).Name.Should().Be("Ann");
    }

    [Fact]
    public async Task Rows_with_relations_are_saved_queried_changed_and_deleted()
    {
        var placedAt = new DateTime(2026, 12, 21, 8, 30, 0, DateTimeKind.Unspecified).AddTicks(1234567);
        await using (var shop = Open("crud"))
        {
            (await shop.Database.EnsureCreatedAsync()).Should().BeTrue();
            (await shop.Database.EnsureCreatedAsync()).Should().BeFalse();
            shop.Customers.Add(
                new()
                {
                    Name = "Änne",
                    Orders =
                    {
                        new() { Total = 79228162514264337593543950335m, PlacedAt = placedAt },
                        new() { Total = 0.10m },
                    },
                }
            );
            (await shop.SaveChangesAsync()).Should().Be(3);
        }

        await using (var shop = Open("crud"))
        {
            var customer = await shop.Customers.Include(c => c.Orders).SingleAsync(c => c.Name.StartsWith("Än"));
            customer.Orders.Select(o => o.Total).Should().Equal(79228162514264337593543950335m, 0.10m);
            (
                await shop
                    .Orders.Where(o => o.PlacedAt > placedAt.AddDays(-1) && o.PlacedAt.Year == 2026)
                    .Select(o => o.PlacedAt)
                    .ToListAsync()
            )
                .Should()
                .Equal(placedAt);
            customer.Name = "Anne";
            shop.Remove(customer.Orders[1]);
            await shop.SaveChangesAsync();
            (await shop.Orders.CountAsync()).Should().Be(1);
            shop.Remove(customer);
            await shop.SaveChangesAsync();
        }

        using (var shop = Open("crud"))
        {
            shop.Orders.Should().BeEmpty();
            shop.Database.EnsureDeleted().Should().BeTrue();
            shop.Database.EnsureDeleted().Should().BeFalse();
            shop.Database.CanConnect().Should().BeFalse();
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Only_one_of_two_simultaneous_instances_creates_the_tables(bool isAsync)
    {
        await using var faster = Open($"race_{isAsync}");
        var isCreated = false;
        await using var slower = Open($"race_{isAsync}", options =>
            options.LogTo((id, _) => id == RelationalEventId.TransactionStarting, _ => isCreated |= faster.Database.EnsureCreated())
        );

        (isAsync ? await slower.Database.EnsureCreatedAsync() : slower.Database.EnsureCreated()).Should().BeFalse();
        isCreated.Should().BeTrue();
    }

    [Fact]
    public async Task Conflicts_are_reported_and_save_nothing()
    {
        await using var shop = await CreateAsync("conflicts");
        shop.Customers.AddRange(new() { Name = "a" }, new() { Name = "b" });
        await shop.SaveChangesAsync();

        await using var other = Open("conflicts");
        await other.Customers.Where(c => c.Name == "a").ExecuteUpdateAsync(set => set.SetProperty(c => c.Version, 7));
        foreach (var customer in await shop.Customers.OrderByDescending(c => c.Name).ToListAsync())
        {
            customer.Version++;
        }

        await shop.Invoking(s => s.SaveChangesAsync()).Should().ThrowAsync<DbUpdateConcurrencyException>();
        (await other.Customers.AsNoTracking().OrderBy(c => c.Name).Select(c => c.Version).ToListAsync()).Should().Equal(7, 0);

        other.Customers.AddRange(new() { Name = "c" }, new() { Name = "b" });
        var error = await other.Invoking(s => s.SaveChangesAsync()).Should().ThrowAsync<DbUpdateException>();
        error.Which.InnerException.Should().BeOfType<DistDbException>().Which.Code.Should().Be("constraint");
        (await other.Customers.CountAsync()).Should().Be(2);

        // Without transactions, the rows before the failed one remain.
        other.Database.AutoTransactionBehavior = AutoTransactionBehavior.Never;
        await other.Invoking(s => s.SaveChangesAsync()).Should().ThrowAsync<DbUpdateException>();
        (await other.Customers.CountAsync()).Should().Be(3);
    }

    [Fact]
    public async Task Transactions_share_a_connection_with_other_code_and_have_savepoints()
    {
        await using var connection = new DistDbConnection($"Servers={Servers};Database=transactions");
        await using var shop = new Shop(new DbContextOptionsBuilder<Shop>().UseDistDb(connection).Options);
        await shop.Database.EnsureCreatedAsync();
        await using (var transaction = await shop.Database.BeginTransactionAsync())
        {
            shop.Customers.Add(new() { Name = "kept" });
            await shop.SaveChangesAsync();
            await transaction.CreateSavepointAsync("s");
            await connection.ExecuteAsync("DELETE FROM Customers");
            (await shop.Customers.AnyAsync()).Should().BeFalse();
            await transaction.RollbackToSavepointAsync("s");
            await transaction.CommitAsync();
        }

        using (shop.Database.BeginTransaction())
        {
            shop.Customers.Add(new() { Name = "rolled back" });
            shop.SaveChanges();
        }

        (await shop.Customers.Select(c => c.Name).ToListAsync()).Should().Equal("kept");
    }

    [Fact]
    public async Task Ambient_transactions_are_rejected_with_the_reason()
    {
        await using var shop = await CreateAsync("ambient");
        shop.Customers.Add(new() { Name = "a" });
        using (new TransactionScope(TransactionScopeAsyncFlowOption.Enabled))
        {
            (await shop.Invoking(s => s.SaveChangesAsync()).Should().ThrowAsync<InvalidOperationException>())
                .Which.Message.Should()
                .Contain("does not support ambient transactions");
        }

        (await shop.SaveChangesAsync()).Should().Be(1);
    }

    [Theory]
    [InlineData(null, 1)]
    [InlineData(50, 9, Traits = ["Suite", "large"])]
    public async Task Many_rows_are_saved_with_few_requests(int? batchSize, int requests)
    {
        (await CreateAsync($"batches{batchSize}")).Dispose();
        var commands = 0;
        await using var shop = Open($"batches{batchSize}", options =>
            options.UseDistDb(batchSize is { } size ? distDb => distDb.MaxBatchSize(size) : null).BeforeCommand("INSERT", () => commands++)
        );
        var customers = Enumerable.Range(0, 450).Select(n => new Customer { Name = $"{n}" }).ToList();
        shop.AddRange(customers);
        (await shop.SaveChangesAsync()).Should().Be(450);
        commands.Should().Be(requests);
        (await shop.Customers.AsNoTracking().ToDictionaryAsync(c => c.Id, c => c.Name))
            .Should()
            .BeEquivalentTo(customers.ToDictionary(c => c.Id, c => c.Name), "each entity has the key of its row");
    }

    [Fact]
    public async Task Queries_and_updates_calculate_with_decimals_and_regular_expressions()
    {
        await using var shop = await CreateAsync("functions");
        shop.Customers.Add(
            new()
            {
                Name = "ann",
                Orders =
                {
                    new() { Total = 10.5m },
                    new() { Total = 9m },
                },
            }
        );
        await shop.SaveChangesAsync();
        var nine = 9m;

        (await shop.Orders.Where(o => o.Total > nine && o.Total % 2 == 0.5m).SingleAsync()).Total.Should().Be(10.5m);
        (await shop.Orders.OrderByDescending(o => o.Total).Select(o => -o.Total / 4 + 1).ToListAsync()).Should().Equal(-1.625m, -1.25m);
        (await shop.Orders.SumAsync(o => o.Total * 2)).Should().Be(39m);
        (await shop.Orders.AverageAsync(o => o.Total)).Should().Be(9.75m);
        (await shop.Orders.MinAsync(o => o.Total)).Should().Be(9m);
        (await shop.Orders.MaxAsync(o => o.Total)).Should().Be(10.5m);
        (await shop.Customers.CountAsync(c => Regex.IsMatch(c.Name, "^an+$"))).Should().Be(1);

        await shop.Orders.Where(o => o.Total < 10).ExecuteUpdateAsync(set => set.SetProperty(o => o.Total, o => o.Total * 1.19m));
        await shop
            .Customers.Where(c => Regex.IsMatch(c.Name, @"^\w{3}$"))
            .ExecuteUpdateAsync(set => set.SetProperty(c => c.Version, c => c.Version + 1));
        (await shop.Orders.AsNoTracking().OrderBy(o => o.Total).Select(o => o.Total).ToListAsync()).Should().Equal(10.5m, 10.71m);
        (await shop.Customers.AsNoTracking().SingleAsync()).Version.Should().Be(1);
        await shared.Cluster.ConvergeAsync();
    }

    [Fact]
    public async Task Migration_rebuilds_a_table_and_keeps_the_rows_that_refer_to_it()
    {
        await using var shop = Open("migrated");
        await shop.GetService<IMigrator>().MigrateAsync("Initial");
        await shop.Database.ExecuteSqlAsync($"INSERT INTO Customers VALUES (5, NULL, 1)");
        await shop.Database.ExecuteSqlAsync($"INSERT INTO Orders VALUES (6, 5, '1.0', '2026-12-21')");

        await shop.Database.MigrateAsync();

        (await shop.Customers.Include(c => c.Orders).SingleAsync())
            .Should()
            .Match<Customer>(c => c.Id == 5 && c.Name == "" && c.Orders.Single().Id == 6);
        (await shop.Database.GetAppliedMigrationsAsync()).Should().HaveCount(2);
        shop.Database.HasPendingModelChanges().Should().BeFalse();
        await shop.Customers.ExecuteDeleteAsync();
        (await shop.Orders.AnyAsync()).Should().BeFalse("foreign keys are enforced again");

        shop.GetService<IMigrator>()
            .GenerateScript()
            .ReplaceLineEndings("\n")
            .Should()
            .Contain("COMMIT;\n\nPRAGMA foreign_keys = 0;\n\nBEGIN TRANSACTION;", "the SQL shell requires this order");

        shop.Database.Migrate("0");
        (await shop.Database.GetAppliedMigrationsAsync()).Should().BeEmpty();
    }

    [Fact]
    public async Task Only_migrations_have_a_long_timeout()
    {
        List<(string Sql, int Seconds)> commands = [];
        await using var shop = Open("patient", options =>
            options.LogTo(
                (id, _) => id == RelationalEventId.CommandExecuting,
                data => commands.Add((((CommandEventData)data).Command.CommandText, ((CommandEventData)data).Command.CommandTimeout))
            )
        );
        await shop.Database.MigrateAsync();
        await shop.Orders.CountAsync();
        commands.Single(c => c.Sql.Contains("DROP TABLE", StringComparison.Ordinal)).Seconds.Should().Be(3600);
        commands[^1].Seconds.Should().Be(30);
    }

    [Fact]
    public async Task Simultaneous_migrations_are_applied_once_even_if_a_process_left_its_lock()
    {
        await using (var shop = Open("locked"))
        {
            await shop.GetService<IMigrator>().MigrateAsync("Initial");
            await shop.Database.ExecuteSqlAsync($"INSERT INTO __DistDbMigrationsLock VALUES (1, 'crashed', 3, 2)");
        }

        await Task.WhenAll(
            Enumerable
                .Range(0, 3)
                .Select(async _ =>
                {
                    await using var shop = Open("locked");
                    await shop.Database.MigrateAsync();
                })
        );

        await using var migrated = Open("locked");
        (await migrated.Database.GetPendingMigrationsAsync()).Should().BeEmpty();
        (await migrated.Database.SqlQuery<int>($"SELECT count(*) AS Value FROM __DistDbMigrationsLock").SingleAsync()).Should().Be(0);
    }

    [Fact]
    public async Task Migration_that_takes_longer_than_the_lock_is_valid_keeps_it()
    {
        await using var shop = Open("slow");
        await shop.GetService<IMigrator>().MigrateAsync("Initial");
        await shop.Database.ExecuteSqlAsync($"INSERT INTO __DistDbMigrationsLock VALUES (1, 'slow', 0, 1)");
        var isTaking = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var other = Open("slow", options => options.BeforeCommand("ON CONFLICT", () => isTaking.TrySetResult()));
        Task waiting;
        await using (var connection = new DistDbConnection($"Servers={Servers};Database=slow"))
        {
            await connection.OpenAsync();
            await using var transaction = await connection.BeginTransactionAsync();
            await connection.ExecuteAsync("UPDATE __DistDbMigrationsLock SET Renewals = 1, ValiditySeconds = 60", transaction: transaction);
            waiting = other.Database.MigrateAsync();

            // The other process sees only the old state, and tries to take the lock when that is no longer valid.
            (await Task.WhenAny(isTaking.Task, waiting)).Should().Be(isTaking.Task);
            await transaction.CommitAsync();
        }

        (await shop.Database.SqlQuery<string>($"SELECT Owner AS Value FROM __DistDbMigrationsLock").SingleAsync()).Should().Be("slow");
        waiting.IsCompleted.Should().BeFalse();
        await shop.Database.ExecuteSqlAsync($"DELETE FROM __DistDbMigrationsLock");
        await waiting;
        (await shop.Database.GetPendingMigrationsAsync()).Should().BeEmpty();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Repeated_SaveChanges_keeps_relations_even_if_the_generated_keys_differ(bool isKeyTaken)
    {
        await using var other = await CreateAsync($"repeated_{isKeyTaken}");
        other.Add(new Customer { Name = "old", Orders = { new() { Total = 3 } } });
        await other.SaveChangesAsync();
        var commits = 0;
        await using var shop = Open($"repeated_{isKeyTaken}", options => options.LogTo(
                (id, _) => id == RelationalEventId.TransactionCommitting,
                data =>
                {
                    if (++commits == 1)
                    {
                        ((TransactionEventData)data).Transaction.Rollback();
                        other.Database.ExecuteSql($"INSERT INTO Customers (Name, Version) SELECT 'other', 0 WHERE {isKeyTaken}");
                        throw CreateError("Lost.", "transaction_lost", isTransient: true, DistDbOutcome.NotDone, null);
                    }
                }
            ));
        shop.Database.AutoTransactionBehavior = AutoTransactionBehavior.Always;
        shop.Add(new Customer { Name = "a", Orders = { new() { Total = 1 } } });
        shop.Add(
            new Customer
            {
                Name = "b",
                Orders =
                {
                    new() { Total = 2 },
                    await shop.Orders.SingleAsync(),
                },
            }
        );

        (await shop.SaveChangesAsync()).Should().Be(5);

        commits.Should().BeGreaterThan(1);
        var saved = await shop
            .Customers.AsNoTracking()
            .Include(c => c.Orders)
            .Where(c => c.Orders.Any())
            .OrderBy(c => c.Name)
            .ToListAsync();
        saved.Select(c => (c.Name, c.Orders.Sum(o => o.Total))).Should().Equal(("a", 1), ("b", 5));
        shop.Customers.Local.Should().BeEquivalentTo(saved);
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Lost_transaction_is_repeated_after_a_failover_and_applied_once()
    {
        await using var cluster = await ProcessCluster.StartAsync();
        var servers = string.Join(',', cluster.Nodes.OrderBy(node => node != cluster.Master).Select(node => node.Address));
        await using var shop = new Shop(
            new DbContextOptionsBuilder<Shop>().UseDistDb($"Servers={servers};Database=failover;Command Timeout=60").Options
        );

        // After a write, the context would begin its transaction at the leader instead of the master.
        var master = $"Servers={cluster.Master.Address};Database=failover;Command Timeout=60";
        await using (var creator = new Shop(new DbContextOptionsBuilder<Shop>().UseDistDb(master).Options))
        {
            await creator.Database.MigrateAsync();
        }

        var attempts = 0;
        await shop
            .Database.CreateExecutionStrategy()
            .ExecuteAsync(async () =>
            {
                shop.ChangeTracker.Clear();
                await using var transaction = await shop.Database.BeginTransactionAsync();
                shop.Customers.Add(new() { Name = "first" });
                await shop.SaveChangesAsync();
                if (++attempts == 1)
                {
                    // Without a schema change, the provider would resume the transaction on another node.
                    await shop.Database.ExecuteSqlRawAsync("CREATE TABLE lost (a)");
                    cluster.Master.Kill();
                }

                shop.Customers.Add(new() { Name = "second" });
                await shop.SaveChangesAsync();
                await transaction.CommitAsync();
            });

        attempts.Should().BeGreaterThan(1);
        (await shop.Customers.OrderBy(c => c.Id).Select(c => c.Name).ToListAsync()).Should().Equal("first", "second");
        await shop.Invoking(s => s.Database.MigrateAsync()).Should().NotThrowAsync("the master is down, but there is nothing to migrate");
    }

    [UnsafeAccessor(UnsafeAccessorKind.Constructor)]
    private static extern DistDbException CreateError(
        string message,
        string code,
        bool isTransient,
        DistDbOutcome outcome,
        Exception? inner
    );

    private Shop Open(string database, Action<DbContextOptionsBuilder>? configure = null)
    {
        var options = new DbContextOptionsBuilder<Shop>().UseDistDb($"Servers={Servers};Database={database}");
        configure?.Invoke(options);
        return new(options.Options);
    }

    private async Task<Shop> CreateAsync(string database)
    {
        var shop = Open(database);
        await shop.Database.EnsureCreatedAsync();
        return shop;
    }
}
