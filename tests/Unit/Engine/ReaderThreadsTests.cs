using DistDb.Node.Engine;
using DistDb.Node.Machine.Platform;

namespace DistDb.Tests.Unit.Engine;

/// <summary>The threads that read for clients, and their shares.</summary>
public sealed class ReaderThreadsTests
{
    [Fact]
    public async Task Share_gets_its_maximum_and_half_of_what_others_leave()
    {
        var threads = new ReaderThreads(countMax: 8, ownMax: 3);
        List<int> counts = [];
        foreach (var share in (string[])["a", "b", "c", "d", "e", "f"])
        {
            var count = 0;
            while (await threads.EnterAsync(share, TimeSpan.Zero, NodeRuntime.Machine, default) is not null)
            {
                count++;
            }

            counts.Add(count);
        }

        counts.Should().Equal(3, 2, 1, 1, 1, 0);
    }

    [Fact]
    public async Task Shares_take_turns()
    {
        var threads = new ReaderThreads(countMax: 1, ownMax: 1);
        var running = await EnterAsync(threads, "greedy");
        var (second, third, other) = (EnterAsync(threads, "greedy"), EnterAsync(threads, "greedy"), EnterAsync(threads, "other"));
        foreach (var next in (Task<ReaderThreads.Slot?>[])[second, other, third])
        {
            next.IsCompleted.Should().BeFalse();
            running!.Value.Dispose();
            running = await next.WaitAsync(TimeSpan.FromSeconds(30));
        }
    }

    [Fact]
    public async Task Cancelled_read_leaves_its_place_to_the_next()
    {
        var threads = new ReaderThreads(countMax: 1, ownMax: 1);
        var running = await EnterAsync(threads, "a");
        using var source = new CancellationTokenSource();
        var (cancelled, next) = (EnterAsync(threads, "b", source.Token), EnterAsync(threads, "c"));
        await source.CancelAsync();
        await FluentActions.Awaiting(() => cancelled).Should().ThrowAsync<OperationCanceledException>();

        running!.Value.Dispose();

        (await next.WaitAsync(TimeSpan.FromSeconds(30))).Should().NotBeNull();
    }

    private static Task<ReaderThreads.Slot?> EnterAsync(
        ReaderThreads threads,
        string share,
        CancellationToken cancellationToken = default
    ) => threads.EnterAsync(share, Timeout.InfiniteTimeSpan, NodeRuntime.Machine, cancellationToken).AsTask();
}
