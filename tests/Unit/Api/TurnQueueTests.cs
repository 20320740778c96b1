using DistDb.Node.Api.Pipeline;

namespace DistDb.Tests.Unit.Api;

public sealed class TurnQueueTests
{
    private readonly TurnQueue _queue = new();

    [Fact]
    public async Task Token_with_many_requests_delays_another_by_only_one()
    {
        var waiting = "aaabcb".Select(share => (Share: share, Turn: _queue.TakeAsync($"{share}", default))).ToList();
        var order = "";
        while (waiting.Count > 0)
        {
            var turn = await Task.WhenAny(waiting.Select(one => one.Turn));
            order += waiting.Single(one => one.Turn.IsCompleted).Share;
            waiting.RemoveAll(one => one.Turn == turn);
            (await turn).Dispose();
        }

        order.Should().Be("abcaba");
    }

    [Fact]
    public async Task Request_that_is_cancelled_gives_up_its_turn()
    {
        using var cancellation = new CancellationTokenSource();
        var first = await _queue.TakeAsync("a", default);
        var (cancelled, last) = (_queue.TakeAsync("b", cancellation.Token), _queue.TakeAsync("c", default));

        await cancellation.CancelAsync();
        await FluentActions.Awaiting(() => cancelled).Should().ThrowAsync<OperationCanceledException>();

        last.IsCompleted.Should().BeFalse();
        first.Dispose();
        (await last).Dispose();
    }
}
