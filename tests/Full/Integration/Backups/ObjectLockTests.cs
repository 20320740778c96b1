using DistDb.Node.Backups.ObjectStorage;
using DistDb.Tests.Support;

namespace DistDb.Tests.Integration.Backups;

/// <summary>Locks between nodes that share an object store.</summary>
public sealed class ObjectLockTests : IAsyncLifetime
{
    private readonly TimerCountingTime _time = new(new(2026, 11, 28, 15, 59, 14, TimeSpan.Zero));
    private FakeObjectStore _server = null!;
    private ObjectStore _store = null!;

    public async ValueTask InitializeAsync()
    {
        _server = await FakeObjectStore.StartAsync();
        _store = _server.Open(_time);
    }

    public async ValueTask DisposeAsync()
    {
        _store.Dispose();
        await _server.DisposeAsync();
    }

    [Fact]
    public async Task Only_one_of_several_nodes_gets_the_lock()
    {
        for (var round = 0; round < 5; round++)
        {
            var entered = await Task.WhenAll(Enumerable.Range(0, 8).Select(i => EnterAsync(new(_store, "lock", $"node-{i}"))));
            await entered.Should().ContainSingle(l => l != null).Which!.DisposeAsync();
        }
    }

    [Fact]
    public async Task Lock_is_acquired_if_only_the_response_is_lost()
    {
        var puts = 0;
        _server.Fault = r =>
            r.StartsWith("PUT", StringComparison.Ordinal) && Interlocked.Increment(ref puts) == 1
                ? ObjectStoreFault.LostResponse
                : ObjectStoreFault.None;

        await using var entered = await EnterAsync(new(_store, "lock", "node-1"));

        entered.Should().NotBeNull();
        puts.Should().Be(2);
    }

    [Fact]
    public async Task Lock_is_renewed_until_it_is_released()
    {
        var (first, second) = (new ObjectLock(_store, "lock", "node-1"), new ObjectLock(_store, "lock", "node-2"));
        var held = await EnterAsync(first);
        for (var i = 0; i < 8; i++)
        {
            (await EnterAsync(second)).Should().BeNull("node 1 renews its lock");
            await RenewAsync();
        }

        await held!.DisposeAsync();
        await using var taken = await EnterAsync(second);
        taken.Should().NotBeNull();
    }

    [Fact]
    public async Task Lock_is_released_during_a_renewal()
    {
        var held = await EnterAsync(new(_store, "lock", "node-1"));
        var gate = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _server.ResponseGate = gate.Task;
        await RenewAsync();

        var releasing = held!.DisposeAsync();
        gate.SetResult();
        await releasing;

        await using var taken = await EnterAsync(new(_store, "lock", "node-2"));
        taken.Should().NotBeNull();
    }

    [Fact]
    public async Task Lock_of_a_dead_node_is_taken_over()
    {
        await _store.WriteAsync("lock", "node-1 0123"u8.ToArray(), CancellationToken.None);
        var second = new ObjectLock(_store, "lock", "node-2");
        (await EnterAsync(second)).Should().BeNull();
        _time.Advance(TimeSpan.FromMinutes(3) - TimeSpan.FromSeconds(1));
        (await EnterAsync(second)).Should().BeNull();
        _time.Advance(TimeSpan.FromSeconds(1));
        await using var taken = await EnterAsync(second);
        taken.Should().NotBeNull();
    }

    [Fact]
    public async Task Node_does_not_release_the_lock_of_another_one()
    {
        var first = new ObjectLock(_store, "lock", "node-1");
        var held = await EnterAsync(first);
        await _store.WriteAsync("lock", "node-2 0123"u8.ToArray(), CancellationToken.None);
        await held!.DisposeAsync();
        (await EnterAsync(first)).Should().BeNull();
    }

    [Fact]
    public async Task Restarted_node_gets_its_own_lock_immediately()
    {
        await _store.WriteAsync("lock", "node-1 0123"u8.ToArray(), CancellationToken.None);

        (await EnterAsync(new(_store, "lock", "node-2"))).Should().BeNull();
        await using var entered = await EnterAsync(new(_store, "lock", "node-1"));

        entered.Should().NotBeNull();
    }

    private static Task<IAsyncDisposable?> EnterAsync(ObjectLock shared) => shared.TryEnterAsync(CancellationToken.None);

    private async Task RenewAsync()
    {
        await Wait.UntilAsync("the renewal is scheduled", () => _time.WaitingCount > 0);
        var before = _server.Read("folder/lock");
        _time.Advance(TimeSpan.FromSeconds(30));
        await Wait.UntilAsync("the lock is renewed", () => !_server.Read("folder/lock").AsSpan().SequenceEqual(before));
    }
}
