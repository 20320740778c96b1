using Microsoft.EntityFrameworkCore;

namespace DistDb.Tests.System.Sqlite;

/// <summary>
/// One process of an ordinary application with several threads, which never retries. Each transaction takes the write lock, and then reads
/// through a second context, as a repository or a helper would. <see cref="ConcurrentProgramTests"/> starts it.
/// </summary>
internal static class ConcurrentProgram
{
    public const int ThreadCount = 3;

    /// <summary>How often each thread does each kind of work.</summary>
    public const int RoundCount = 12;

    /// <summary>Every transaction with an invoice is rolled back after this many.</summary>
    public const int RollbackInterval = 4;

    /// <summary>The entry point. It ends with an unhandled exception if any call fails.</summary>
    /// <param name="writes">The connection string for transactions, of either Microsoft.Data.Sqlite or DistDb's provider.</param>
    /// <param name="reads">The one for the second context.</param>
    public static int Run(string writes, string reads)
    {
        var threads = Enumerable.Range(0, ThreadCount).Select(_ => new Thread(() => Work(writes, reads))).ToList();
        threads.ForEach(thread => thread.Start());
        threads.ForEach(thread => thread.Join());
        return 0;
    }

    private static void Work(string writes, string reads)
    {
        using DbContext db = Open(writes),
            other = Open(reads);
        for (var round = 1; round <= RoundCount; round++)
        {
            Increment(db, other);
            IssueInvoice(db, other, isCancelled: round % RollbackInterval == 0);
            ClaimJobAsync(db, other).GetAwaiter().GetResult();
        }
    }

    private static void Increment(DbContext db, DbContext other)
    {
        using var transaction = db.Database.BeginTransaction();
        var value = other.Database.SqlQuery<long>($"SELECT value AS Value FROM counter").Single();
        db.Database.ExecuteSql($"UPDATE counter SET value = {value + 1}");
        transaction.Commit();
    }

    /// <summary>Controls its transaction with statements, and reads in a deferred transaction of the second context.</summary>
    private static void IssueInvoice(DbContext db, DbContext other, bool isCancelled)
    {
        db.Database.OpenConnection();
        other.Database.OpenConnection();
        other.Database.ExecuteSql($"BEGIN");
        db.Database.ExecuteSql($"BEGIN IMMEDIATE");
        var last = other.Database.SqlQuery<long>($"SELECT ifnull(max(number), 0) AS Value FROM invoices").Single();
        other.Database.ExecuteSql($"COMMIT");
        db.Database.ExecuteSql($"INSERT INTO invoices VALUES ({last + 1})");
        db.Database.ExecuteSqlRaw(isCancelled ? "ROLLBACK" : "COMMIT");
        other.Database.CloseConnection();
        db.Database.CloseConnection();
    }

    private static async Task ClaimJobAsync(DbContext db, DbContext other)
    {
        await using var transaction = await db.Database.BeginTransactionAsync();
        var job = await other.Database.SqlQuery<long>($"SELECT min(id) AS Value FROM jobs WHERE runs = 0").SingleAsync();
        await db.Database.ExecuteSqlAsync($"UPDATE jobs SET runs = runs + 1 WHERE id = {job}");
        await transaction.CommitAsync();
    }

    private static DbContext Open(string connection)
    {
        var options = new DbContextOptionsBuilder();
        var isProvider = connection.StartsWith("Servers=", StringComparison.Ordinal);
        return new((isProvider ? options.UseDistDb(connection) : options.UseSqlite(connection)).Options);
    }
}
