using System.Globalization;
using Dapper;
using DistDb.Data;
using DistDb.Hosting;
using DistDb.Sqlite;
using DistDb.Tests.System.Sqlite;
using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;

namespace DistDb.Tests.System.Data;

/// <summary>
/// A process whose thread pool cannot grow, and has only blocked threads. Anything that needs the pool never ends, so the process prints
/// each step before it begins.
/// </summary>
internal static class BlockedApplication
{
    /// <summary>Asks the test to freeze the first node, and to confirm that with a line.</summary>
    public const string FreezeRequest = "freeze the first node";

    /// <summary>The nodes' <c>--transaction-idle</c>.</summary>
    public const int IdleSeconds = 3;

    /// <summary>The embedded nodes' <c>--max-requests</c>.</summary>
    private const int RequestsMax = 100;

    /// <returns>The exit code.</returns>
    public static int Run(string[] arguments)
    {
        var isRemote = arguments[0] == "remote";
        var source = isRemote ? new(arguments[1]) : CreateNodes(Number(arguments[1]), Number(arguments[2]));
        using var release = new ManualResetEventSlim();
        BlockPool(release);

        // An embedded node receives and sends whole files through its web server, which needs the pool.
        Step("open the database", () => CreateTables(source, imports: isRemote));

        // Embedded nodes need the pool to send each other more than their sockets accept at once.
        var blobBytes = arguments is ["embedded", not "1", _] ? 1000 : 3 << 20;
        Step("send and receive large values", () => TransferLargeValues(source, new byte[blobBytes]));
        Step("use EF Core", () => UseEntityFramework(source));
        Step("time out, and keep a transaction alive", () => HoldLock(source));
        Step("compete for readers and the write lock", () => Compete(source));
        Step("wait more often than a node admits requests", () => WriteOften(source));
        if (isRemote)
        {
            Step("download a backup", () => ReplicatedFile.Run("app.db", "VACUUM INTO 'copy.db'"));
            ReplicatedFile.Run("copy.db", "SELECT count(*) FROM counter").Should().Be(1L);
            Step(FreezeRequest, () => Console.ReadLine());
            Step("fail over", () => ReplicatedFile.Run("app.db", "UPDATE counter SET n = 7 RETURNING n").Should().Be(7L));
        }

        release.Set();
        Step("run 3,000 queries in the pool", () =>
        {
            var queries = Enumerable
                .Range(0, 3000)
                .Select(_ => Task.Run(() => ReplicatedFile.Run("app.db", "SELECT count(*) FROM counter")));
            Task.WhenAll(queries).Result.Should().AllBeEquivalentTo(1L);
        });
        Console.WriteLine("done");
        return 0;
    }

    private static int Number(string text) => int.Parse(text, CultureInfo.InvariantCulture);

    private static void Step(string name, Action step)
    {
        Console.WriteLine(name);
        step();
    }

    /// <summary>Creates a cluster in this process, and returns the data source of its last node.</summary>
    private static DistDbDataSource CreateNodes(int count, int basePort)
    {
        var nodes = Enumerable.Range(0, count).Select(Create).ToList();

        // A single node is started by its first connection. Several need the pool to connect to each other.
        if (count > 1)
        {
            nodes.ForEach(node => node.StartAsync(default).Wait());
            SpinWait.SpinUntil(() => nodes.TrueForAll(node => node.IsReady));
        }

        return nodes[^1].CreateDataSource("main");

        DistDbNode Create(int id) =>
            new(
                Options.Create(
                    new DistDbOptions
                    {
                        NodeId = id,
                        Nodes = [.. Enumerable.Range(basePort, count).Select(port => $"http://127.0.0.1:{port}")],
                        TransactionIdle = TimeSpan.FromSeconds(IdleSeconds),
                        Settings = { ["--max-requests"] = $"{RequestsMax}" },
                    }
                ),
                NullLoggerFactory.Instance,
                meters: null
            );
    }

    private static void BlockPool(ManualResetEventSlim release)
    {
        const int ThreadCount = 4;
        (ThreadPool.SetMinThreads(ThreadCount, 1) && ThreadPool.SetMaxThreads(ThreadCount, 1)).Should().BeTrue();
        var blockedCount = 0;
        for (var i = 0; i < 100; i++)
        {
            ThreadPool.QueueUserWorkItem(_ =>
            {
                Interlocked.Increment(ref blockedCount);
                release.Wait();
            });
        }

        SpinWait.SpinUntil(() => Volatile.Read(ref blockedCount) >= ThreadCount);
    }

    private static void CreateTables(DistDbDataSource source, bool imports)
    {
        if (!imports)
        {
            DistDbSqlite.Replicate("app.db", source);
        }

        ReplicatedFile.Run(
            "app.db",
            "CREATE TABLE counter (n); INSERT INTO counter VALUES (0); CREATE TABLE Notes (Id INTEGER PRIMARY KEY)"
        );
        DistDbSqlite.Replicate("app.db", source);
        ReplicatedFile.Run("app.db", "SELECT n FROM counter").Should().Be(0L);
    }

    private static void TransferLargeValues(DistDbDataSource source, byte[] blob)
    {
        using var connection = source.OpenConnection();
        connection.Execute("CREATE TABLE files (content); INSERT INTO files VALUES (@blob)", new { blob });
        connection.ExecuteScalar<byte[]>("SELECT content FROM files").Should().HaveCount(blob.Length);
        connection
            .Query<string>("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 20000) SELECT hex(zeroblob(100)) FROM n")
            .Should()
            .HaveCount(20_000);
        connection
            .Query<long>("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i FROM n", buffered: false)
            .First()
            .Should()
            .Be(1);
    }

    private static void UseEntityFramework(DistDbDataSource source)
    {
        using var connection = source.CreateConnection();
        using var context = new NotesContext(new DbContextOptionsBuilder().UseDistDb(connection).Options);
        context.Database.EnsureCreated().Should().BeFalse();
        using var transaction = context.Database.BeginTransaction();
        context.Add(new Note());
        context.SaveChanges();
        transaction.Commit();
        context.Notes.Count().Should().Be(1);
    }

    private static void HoldLock(DistDbDataSource source)
    {
        using var holder = ReplicatedFile.Open("app.db");
        using var waiter = source.OpenConnection();
        holder.Execute("BEGIN IMMEDIATE; UPDATE counter SET n = 0");
        waiter.Invoking(w => w.Execute("UPDATE counter SET n = 0", commandTimeout: IdleSeconds + 2)).Should().Throw<DistDbException>();
        holder.Execute("COMMIT;");
    }

    private static void Compete(DistDbDataSource source)
    {
        const int ThreadCount = 24;
        const string Slow = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 20000) SELECT max(i) FROM n, counter";
        var threads = Enumerable.Range(0, ThreadCount).Select(_ => new Thread(Increment)).ToList();
        threads.ForEach(thread => thread.Start());
        threads.ForEach(thread => thread.Join());
        ReplicatedFile.Run("app.db", "SELECT n FROM counter").Should().Be(10L * ThreadCount);

        void Increment()
        {
            using var connection = source.OpenConnection();
            for (var i = 0; i < 5; i++)
            {
                connection.Execute(Slow);
                connection.Execute("UPDATE counter SET n = n + 1");
                using var transaction = connection.BeginTransaction(DistDbTransactionMode.Immediate);
                connection.Execute("UPDATE counter SET n = n + 1", transaction: transaction);
                transaction.Commit();
            }
        }
    }

    private static void WriteOften(DistDbDataSource source)
    {
        using var connection = source.OpenConnection();
        for (var i = 0; i <= RequestsMax; i++)
        {
            connection.Execute("UPDATE counter SET n = n + 1");
        }
    }

    private sealed class NotesContext(DbContextOptions options) : DbContext(options)
    {
        public DbSet<Note> Notes => Set<Note>();
    }

    private sealed class Note
    {
        public int Id { get; set; }
    }
}
