using System.Data.Common;
using Dapper;
using DistDb.Data;
using DistDb.Tests.Support;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;

namespace DistDb.Tests.System.EntityFramework;

/// <summary>SaveChanges fails although SQLite has accepted its statements. EF's SQLite provider is the reference.</summary>
public sealed class FailedSaveTests(SharedNode shared) : IClassFixture<SharedNode>
{
    private const string Table = "CREATE TABLE Customers (Id INTEGER PRIMARY KEY, Version, Name TEXT";

    [Theory]
    [InlineData("ignored", $"{Table} UNIQUE ON CONFLICT IGNORE); INSERT INTO Customers VALUES (1, 0, 'c')")]
    [InlineData("trigger", $"{Table}); CREATE TRIGGER t BEFORE INSERT ON Customers WHEN new.Name = 'c' BEGIN SELECT RAISE(IGNORE); END")]
    [InlineData("overflow", $"{Table}); INSERT INTO Customers VALUES (2147483645, 0, 'old')")]
    [InlineData("interceptor", $"{Table})")]
    [InlineData("deferred", $"{Table} REFERENCES names DEFERRABLE INITIALLY DEFERRED); CREATE TABLE names (name PRIMARY KEY)")]
    public async Task Nothing_is_saved(string cause, string schema)
    {
        (await shared.Cluster.Master.ExecAsync($"CREATE DATABASE failed_{cause}")).IsOk.Should().BeTrue();
        var servers = $"Servers={shared.Cluster.Master.Address};Database=failed_{cause}";
        var theirs = await SaveAsync(Options().UseSqlite("Data Source=:memory:"), schema, Add);
        var ours = await SaveAsync(Options().UseDistDb(servers), schema, Add);
        ours.Should().Be(theirs);
        ours.Saved.Should().Be(0);

        DbContextOptionsBuilder<Shop> Options() =>
            new DbContextOptionsBuilder<Shop>().AddInterceptors(cause == "interceptor" ? [new RejectingInterceptor()] : (IInterceptor[])[]);

        static void Add(Shop shop) => shop.Customers.AddRange(new() { Name = "a" }, new() { Name = "b" }, new() { Name = "c" });
    }

    [Theory]
    [InlineData(AutoTransactionBehavior.WhenNeeded, 1)]
    [InlineData(AutoTransactionBehavior.Always, 0)]
    public async Task Single_row_is_undone_only_with_a_transaction(AutoTransactionBehavior behavior, int saved)
    {
        const string Schema = $"{Table}); INSERT INTO Customers VALUES (2147483647, 0, 'old')";
        (await shared.Cluster.Master.ExecAsync($"CREATE DATABASE single_{saved}")).IsOk.Should().BeTrue();
        var servers = $"Servers={shared.Cluster.Master.Address};Database=single_{saved}";
        var theirs = await SaveAsync(new DbContextOptionsBuilder<Shop>().UseSqlite("Data Source=:memory:"), Schema, Add);
        var ours = await SaveAsync(new DbContextOptionsBuilder<Shop>().UseDistDb(servers), Schema, Add);
        ours.Should().Be(theirs);
        ours.Saved.Should().Be(saved);

        void Add(Shop shop)
        {
            shop.Database.AutoTransactionBehavior = behavior;
            shop.Customers.Add(new() { Name = "a" });
        }
    }

    [Theory]
    [InlineData(nameof(RelationalEventId.CommandExecuting), 2, AutoTransactionBehavior.WhenNeeded, 0)]
    [InlineData(nameof(RelationalEventId.CommandExecuted), 1, AutoTransactionBehavior.WhenNeeded, 1)]
    [InlineData(nameof(RelationalEventId.CommandExecuted), 2, AutoTransactionBehavior.WhenNeeded, 2)]
    [InlineData(nameof(RelationalEventId.DataReaderDisposing), 2, AutoTransactionBehavior.WhenNeeded, 2)]
    [InlineData(nameof(RelationalEventId.ConnectionClosed), 2, AutoTransactionBehavior.WhenNeeded, 2)]
    [InlineData(nameof(RelationalEventId.CommandExecuted), 2, AutoTransactionBehavior.Always, 0)]
    [InlineData(nameof(RelationalEventId.TransactionCommitted), 2, AutoTransactionBehavior.Always, 2)]
    public async Task Failure_of_a_logger_says_whether_the_rows_were_saved(string at, int rows, AutoTransactionBehavior behavior, int saved)
    {
        foreach (var isAsync in (bool[])[false, true])
        {
            using var pair = await Data.ProviderPair.OpenAsync(shared.Cluster, $"logger_{at}_{rows}_{behavior}_{isAsync}");
            await pair.Ours.ExecuteAsync($"{Table})");
            var options = new DbContextOptionsBuilder<Shop>()
                .UseDistDb(pair.Ours.ConnectionString)
                .LogTo((id, _) => id.Name!.EndsWith($".{at}", StringComparison.Ordinal), _ => throw new IOException("The log is full."));
            await using var shop = new Shop(options.Options);
            shop.Database.AutoTransactionBehavior = behavior;
            shop.Customers.AddRange(Enumerable.Range(0, rows).Select(i => new Customer { Name = $"{i}" }));

            var error = await Record.ExceptionAsync(async () => _ = isAsync ? await shop.SaveChangesAsync() : shop.SaveChanges());

            (await pair.Ours.ExecuteScalarAsync<int>("SELECT count(*) FROM Customers")).Should().Be(saved);
            error!.GetBaseException().Message.Should().Be("The log is full.");
            error.Message.StartsWith("All changes were saved", StringComparison.Ordinal).Should().Be(saved > 0, "{0}", error);
        }
    }

    [Fact]
    public async Task Failed_commit_keeps_the_transaction_until_it_is_disposed()
    {
        var requests = new RecordingTransport();
        await using var source = requests.CreateSource($"Servers={shared.Cluster.Master.Address}");
        await using var connection = await source.OpenConnectionAsync();
        await connection.ExecuteAsync("CREATE TABLE p (id PRIMARY KEY); CREATE TABLE c (p REFERENCES p DEFERRABLE INITIALLY DEFERRED)");
        await using var transaction = connection.BeginTransaction();
        await connection.ExecuteAsync("INSERT INTO c VALUES (1)");
        (await transaction.Awaiting(t => t.CommitAsync()).Should().ThrowAsync<DistDbException>()).Which.Code.Should().Be("constraint");
        (await connection.ExecuteScalarAsync<int>("SELECT count(*) FROM c")).Should().Be(1, "the application can mend it, as in SQLite");
        await transaction.DisposeAsync();
        var again = await shared.Cluster.Master.PostAsync($"/transactions/{requests.Take()[^1].Call.Transaction}", """{"commit":true}""");
        again.Code.Should().Be("no_such_transaction", "an open transaction would block other writes");
    }

    private static async Task<(string Error, int Saved)> SaveAsync(DbContextOptionsBuilder<Shop> options, string schema, Action<Shop> add)
    {
        await using var shop = new Shop(options.Options);
        await shop.Database.OpenConnectionAsync();
        var connection = shop.Database.GetDbConnection();
        await connection.ExecuteAsync(schema);
        add(shop);
        var error = (await shop.Awaiting(s => s.SaveChangesAsync()).Should().ThrowAsync<Exception>()).Which;
        return (
            error is DbException ? "DbException" : error.GetType().Name,
            await connection.ExecuteScalarAsync<int>("SELECT count(*) FROM Customers WHERE Name IN ('a', 'b')")
        );
    }

    private sealed class RejectingInterceptor : DbCommandInterceptor
    {
        public override ValueTask<DbDataReader> ReaderExecutedAsync(
            DbCommand command,
            CommandExecutedEventData eventData,
            DbDataReader result,
            CancellationToken cancellationToken = default
        ) => throw new InvalidOperationException("Rejected.");
    }
}
