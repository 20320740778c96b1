using Dapper;
using DistDb.Data;
using DistDb.Node.Engine;
using static DistDb.Tests.System.Hosting.ApplicationFolder;

namespace DistDb.Tests.System.Hosting;

/// <summary>An application with a user interface calls its node on a thread that it then blocks.</summary>
public sealed class SynchronizationContextTests : IDisposable
{
    private readonly ApplicationFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task The_node_never_continues_in_the_context_of_its_application()
    {
        var context = new CountingContext();
        await Task.Run(() =>
        {
            SynchronizationContext.SetSynchronizationContext(context);
            try
            {
                UseNode();
            }
            finally
            {
                SynchronizationContext.SetSynchronizationContext(null);
            }
        });

        context.PostCount.Should().Be(0, "each would wait for ever on a blocked thread");
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task The_node_never_continues_on_the_scheduler_of_its_application()
    {
        // It runs one task at a time, so a continuation would wait for the task that waits for it.
        var scheduler = new ConcurrentExclusiveSchedulerPair().ExclusiveScheduler;
        var use = Task.Factory.StartNew(UseNode, CancellationToken.None, TaskCreationOptions.None, scheduler);

        await use.Invoking(task => task).Should().CompleteWithinAsync(TimeSpan.FromMinutes(2));
    }

    /// <summary>Uses only synchronous methods. Other threads keep the readers busy, so that queries must wait in the node.</summary>
    private void UseNode()
    {
        const string Slow =
            "SELECT (WITH RECURSIVE n(i) AS (SELECT a FROM t UNION SELECT i + 1 FROM n WHERE i < 100000) SELECT max(i) FROM n)";
        using var app = _folder.Build();
        using var connection = Connect(app);
        connection.Open();
        connection.Execute("CREATE TABLE t(a)");
        using (var transaction = connection.BeginTransaction())
        {
            connection.Execute("INSERT INTO t VALUES (1)", transaction: transaction);
            transaction.Commit();
        }

        var rivals = Enumerable.Range(0, 3 * new DatabaseOptions().ReaderCount).Select(_ => Task.Run(Compete)).ToArray();
        Query(connection);
        Task.WaitAll(rivals);

        async Task Compete()
        {
            await using var other = Connect(app);
            for (var count = 0; count < 3; count++)
            {
                await other.ExecuteScalarAsync<long>(Slow);
            }
        }

        static void Query(DistDbConnection connection)
        {
            for (var count = 0; count < 5; count++)
            {
                connection.ExecuteScalar<long>(Slow).Should().Be(100_000);
            }
        }
    }

    private sealed class CountingContext : SynchronizationContext
    {
        private int _postCount;

        public int PostCount => Volatile.Read(ref _postCount);

        public override void Post(SendOrPostCallback d, object? state)
        {
            Interlocked.Increment(ref _postCount);
            base.Post(d, state);
        }
    }
}
