using System.Text.Json;
using DistDb.Data;
using Microsoft.EntityFrameworkCore;

namespace DistDb.Tests.Mission;

/// <summary>The promises to applications: their libraries work, with transactions, and on any node.</summary>
[Collection<MissionClusters>]
public sealed class ClientTests(QuickStartCluster cluster, ITestOutputHelper output)
{
    private string ConnectionString => $"Servers={cluster[1].Address},{cluster[2].Address};Consistency=Strong";

    [Fact]
    public async Task ADO_NET_commits_and_rolls_back_transactions()
    {
        await cluster.WriteAsync(node: 0, "CREATE TABLE seats (number INTEGER)");

        await cluster.WaitUntilAsync("a transaction is rolled back", () => TryBookAsync(seat: 1, commits: false));
        await cluster.WaitUntilAsync("a transaction is committed", () => TryBookAsync(seat: 2, commits: true));

        await cluster.ShouldHaveEverywhereAsync("SELECT number FROM seats", "[[2]]");

        async Task<bool> TryBookAsync(long seat, bool commits)
        {
            try
            {
                await using var connection = new DistDbConnection(ConnectionString);
                await connection.OpenAsync();
                await using var transaction = await connection.BeginTransactionAsync();
                await using var command = connection.CreateCommand();
                command.CommandText = $"INSERT INTO seats VALUES ({seat})";
                await command.ExecuteNonQueryAsync();
                command.CommandText = "SELECT sum(number) FROM seats";
                (await command.ExecuteScalarAsync()).Should().Be(seat, "a transaction sees its own writes");
                (await cluster.ReadAsync(node: 0, "SELECT * FROM seats")).Should().Be("[]", "other clients do not");
                await (commits ? transaction.CommitAsync() : transaction.RollbackAsync());
                return true;
            }
            catch (DistDbException e)
                when (e is { Code: "transaction_timeout" } or { IsTransient: true, Outcome: not DistDbOutcome.Unknown })
            {
                // An election rolls an open transaction back, and the application runs it again.
                output.WriteLine($"Running the transaction again after: {e.Message}");
                return false;
            }
        }
    }

    [Fact]
    public async Task Entity_Framework_saves_all_changes_or_none()
    {
        await cluster.WriteAsync(node: 0, "CREATE TABLE Books (Id INTEGER PRIMARY KEY, Title TEXT UNIQUE)");
        await using var library = new Library(ConnectionString);

        library.Books.AddRange(new() { Title = "Emma" }, new() { Title = "Ulysses" });
        await library.SaveChangesAsync();
        library.Books.AddRange(new() { Title = "Walden" }, new() { Title = "Emma" });
        await library.Awaiting(l => l.SaveChangesAsync()).Should().ThrowAsync<DbUpdateException>();

        (await library.Books.SingleAsync(book => book.Title == "Ulysses")).Id.Should().Be(2);
        await cluster.ShouldHaveEverywhereAsync("SELECT * FROM Books ORDER BY Id", """[[1,"Emma"],[2,"Ulysses"]]""");
    }

    [Fact]
    public async Task Clients_of_libSQL_commit_a_transaction()
    {
        // What "batch" of @libsql/client sends. The protocol has no ids, so the statements must be safe to repeat.
        const string Pipeline = """
            {"requests":[{"type":"batch","batch":{"steps":[
              {"stmt":{"sql":"BEGIN IMMEDIATE"}},
              {"stmt":{"sql":"REPLACE INTO tags VALUES (?)","args":[{"type":"text","value":"new"}]},"condition":{"type":"ok","step":0}},
              {"stmt":{"sql":"SELECT name FROM tags"},"condition":{"type":"ok","step":1}},
              {"stmt":{"sql":"COMMIT"},"condition":{"type":"ok","step":2}},
              {"stmt":{"sql":"ROLLBACK"},"condition":{"type":"not","cond":{"type":"ok","step":3}}}]}},
              {"type":"close"}]}
            """;
        await cluster.WriteAsync(node: 0, "CREATE TABLE tags (name TEXT PRIMARY KEY)");
        await cluster.ShouldHaveEverywhereAsync("SELECT name FROM tags", "[]");

        JsonElement result = default;
        await cluster.WaitUntilAsync("no election interrupts the batch", async () =>
        {
            var answer = await cluster[2].PostAsync("/v2/pipeline", Pipeline);
            output.WriteLine(answer.Text);
            result = answer.Json;
            return !answer.Text.Split('"').Any(word => word == "STREAM_LOST" || MissionCluster.IsTemporary(word));
        });

        var steps = result.GetProperty("results")[0].GetProperty("response").GetProperty("result").GetProperty("step_results");
        steps[2].GetProperty("rows").GetRawText().Should().Be("""[[{"type":"text","value":"new"}]]""");
        await cluster.ShouldHaveEverywhereAsync("SELECT name FROM tags", """[["new"]]""");
    }

    private sealed class Book
    {
        public int Id { get; set; }

        public required string Title { get; set; }
    }

    private sealed class Library(string connectionString) : DbContext
    {
        public DbSet<Book> Books => Set<Book>();

        protected override void OnConfiguring(DbContextOptionsBuilder optionsBuilder) => optionsBuilder.UseDistDb(connectionString);
    }
}
