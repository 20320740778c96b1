using Dapper;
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

    /// <summary>Uses only synchronous methods. A query must wait in the node, as it does for the write before it, or for a leader.</summary>
    private void UseNode()
    {
        using var app = _folder.Build();
        using var connection = Connect(app);
        connection.Open();
        connection.Execute("CREATE TABLE t(a)");
        for (var count = 1; count <= 200; count++)
        {
            using (var transaction = connection.BeginTransaction())
            {
                connection.Execute("INSERT INTO t VALUES (zeroblob(100000))", transaction: transaction);
                transaction.Commit();
            }

            connection.ExecuteScalar<long>("SELECT count(*) FROM t").Should().Be(count);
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
