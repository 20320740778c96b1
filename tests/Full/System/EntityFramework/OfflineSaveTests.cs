using System.Collections.Concurrent;
using System.ComponentModel.DataAnnotations;
using System.Text.Json;
using Dapper;
using DistDb.Data;
using DistDb.Tests.Support;
using Microsoft.EntityFrameworkCore;

namespace DistDb.Tests.System.EntityFramework;

/// <summary><c>Offline=true</c> on a node without a majority.</summary>
public sealed class OfflineSaveTests
{
    [Fact]
    public async Task SaveChanges_works_offline_and_a_changed_concurrency_token_is_a_conflict()
    {
        await using var cluster = await ProcessCluster.StartAsync(nodeCount: 0);
        var till = cluster.Add(1, "--join", cluster.Master.Address.AbsoluteUri, "--read-replica");
        till.Start();
        await cluster.WaitUntilReadyAsync();
        await using var source = new DistDbDataSource($"Servers={till.Address};Offline=true");
        var conflicts = new ConcurrentQueue<DistDbOutboxWrite>();
        source.Outbox.ConflictFound += (_, write) => conflicts.Enqueue(write);
        await using var store = new Store(source);
        await store.Database.EnsureCreatedAsync();
        var (tea, rice) = (new Stock { Name = "tea", Count = 5 }, new Stock { Name = "rice", Count = 5 });
        store.AddRange(tea, rice);
        await store.SaveChangesAsync();
        await cluster.ConvergeAsync();
        cluster.Master.Kill();
        await cluster.WaitUntilAsync("the till has no leader", async () =>
            (await till.StatusAsync())?.GetProperty("leader").ValueKind == JsonValueKind.Null
        );

        store.Add(new Order { Lines = [new() { Article = "tea" }, new() { Article = "rice" }] });
        await store.SaveChangesAsync();
        tea.Count--;
        await store.SaveChangesAsync();

        await using (var other = new Store(source))
        {
            (await other.Set<Order>().Include(order => order.Lines).SingleAsync()).Lines.Should().HaveCount(2);
            await other.Set<Stock>().Where(stock => stock.Name == "rice").ExecuteUpdateAsync(set => set.SetProperty(s => s.Count, 0));
        }

        rice.Count--;
        (await store.Awaiting(s => s.SaveChangesAsync()).Should().ThrowAsync<DbUpdateConcurrencyException>())
            .Which.Entries.Should()
            .ContainSingle(entry => entry.Entity == rice);
        (await source.Outbox.GetWritesAsync()).Should().HaveCount(3).And.OnlyContain(write => write.ConflictCode == null);

        await till.StopAsync();
        await cluster.RestartAsync(cluster.Master);
        (await cluster.Master.ExecAsync("UPDATE Stock SET Count = 9 WHERE Name = 'tea'")).IsOk.Should().BeTrue();
        await cluster.RestartAsync(till);
        await Wait.UntilAsync("the conflict is reported", () => !conflicts.IsEmpty);

        var conflict = conflicts.Single();
        (conflict.ConflictCode, conflict.Sql.Contains("UPDATE", StringComparison.Ordinal)).Should().Be(("unexpected_rows", true));
        (await source.Outbox.GetWritesAsync()).Select(write => write.IsBlocked).Should().Equal(false, true);
        await source.Outbox.RetryAsync(conflict.Id);
        await Wait.UntilAsync("it is reported again", () => conflicts.Count == 2);
        await source.Outbox.RetryAllAsync();
        await Wait.UntilAsync("it is reported again", () => conflicts.Count == 3);
        await source.Outbox.DiscardAsync(conflict.Id);
        await Wait.UntilAsync("the outbox is empty", async () => (await source.Outbox.GetWritesAsync()).Count == 0);
        (await cluster.Master.StrongQueryAsync("SELECT Name, Count, (SELECT count(*) FROM Line) FROM Stock ORDER BY Name"))
            .Rows.Should()
            .Be("""[["rice",0,2],["tea",9,2]]""");
    }

    [Fact]
    public async Task The_rowid_of_a_table_with_another_key_is_unknown_while_it_is_tentative()
    {
        await using var cluster = await ProcessCluster.StartAsync(nodeCount: 1);
        (await cluster.Master.ExecAsync("CREATE TABLE t (id TEXT PRIMARY KEY)")).IsOk.Should().BeTrue();
        await cluster.ConvergeAsync();
        cluster.Master.Kill();
        await using var connection = new DistDbConnection($"Servers={cluster[1].Address};Offline=true");

        (await connection.ExecuteAsync("INSERT INTO t VALUES ('a')")).Should().Be(1);

        (await connection.QuerySingleAsync<(long, long)>("SELECT changes(), count(*) FROM t")).Should().Be((1, 1));
        await connection
            .Awaiting(c => c.ExecuteScalarAsync("SELECT last_insert_rowid()"))
            .Should()
            .ThrowAsync<DistDbException>()
            .WithMessage("*is unknown*tentative and has no INTEGER PRIMARY KEY*");
    }

    [Fact]
    public void The_keyword_needs_a_single_server_and_the_outbox_needs_the_keyword()
    {
        FluentActions
            .Invoking(() => new DistDbConnection("Servers=http://localhost:1,http://localhost:2;Offline=true"))
            .Should()
            .Throw<ArgumentException>()
            .WithMessage("*single address*");
        using var source = new DistDbDataSource("Servers=http://localhost:1");
        source.Invoking(s => s.Outbox).Should().Throw<InvalidOperationException>();
    }

    private sealed class Store(DistDbDataSource source) : DbContext
    {
        protected override void OnConfiguring(DbContextOptionsBuilder optionsBuilder) =>
            optionsBuilder.UseDistDb(source.CreateConnection());

        protected override void OnModelCreating(ModelBuilder modelBuilder)
        {
            modelBuilder.Entity<Order>();
            modelBuilder.Entity<Stock>().HasKey(stock => stock.Name);
        }
    }

    private sealed class Order
    {
        public Guid Id { get; set; }

        public List<Line> Lines { get; set; } = [];
    }

    private sealed class Line
    {
        public int Id { get; set; }

        public required string Article { get; set; }
    }

    private sealed class Stock
    {
        public required string Name { get; set; }

        [ConcurrencyCheck]
        public int Count { get; set; }
    }
}
