using DistDb.Data;
using DistDb.Data.Calls;
using DistDb.Data.Core;
using Microsoft.Extensions.Time.Testing;
using ProviderCluster = DistDb.Data.Cluster;

namespace DistDb.Tests.Unit.Data;

/// <summary>During a long outage, calls must not pile up, and a short one must stay invisible.</summary>
public sealed class OutageTests : ICallTransport
{
    private static readonly Call _read = new(CallKind.Query, [new("SELECT a FROM t", [])]) { Options = CallOptions.Strong };
    private static readonly Call _write = new(CallKind.Exec, [new("DELETE FROM t", [])]) { Id = "1" };

    private readonly FakeTimeProvider _time = new();
    private readonly TaskCompletionSource<Answer> _majority = new();
    private readonly ProviderCluster _cluster;
    private bool _timesOut;

    public OutageTests() => _cluster = Connect();

    [Fact]
    public async Task After_a_timeout_one_call_keeps_trying_and_the_others_fail_at_once()
    {
        await TimeOutAsync(seconds: 30);

        var trying = SendAsync(_read);
        _time.Advance(TimeSpan.FromSeconds(1));
        var refused = SendAsync(_write);

        refused.IsFaulted.Should().BeTrue();
        var failure = await Assert.ThrowsAsync<DistDbException>(() => refused);
        (failure.Code, failure.IsTransient, failure.Outcome).Should().Be((ErrorCodes.NoQuorum, true, DistDbOutcome.NotDone));
        _majority.SetResult(new([], Index: 1));
        await trying;
        await Task.WhenAll(SendAsync(_write), SendAsync(_read));
    }

    [Fact]
    public async Task Calls_right_after_an_outage_do_not_fail_while_the_first_one_is_on_its_way()
    {
        await TimeOutAsync(seconds: 30);

        await AllWaitAsync(SendAsync(_read), SendAsync(_read), SendAsync(_write));
    }

    [Fact]
    public async Task Calls_that_need_no_majority_and_other_clusters_are_not_affected()
    {
        await TimeOutAsync(seconds: 30);
        _ = SendAsync(_read);

        await AllWaitAsync(
            SendAsync(_read with { Options = CallOptions.None }),
            SendAsync(_write with { Options = CallOptions.Offline }),
            SendAsync(ProviderCluster.KeyTombstone("main", "2")),
            Connect().SendAsync(_write, TimeSpan.FromSeconds(30), default)
        );
    }

    [Fact]
    public async Task A_short_timeout_during_a_failover_does_not_fail_other_calls()
    {
        await TimeOutAsync(seconds: 2);
        await TimeOutAsync(seconds: 2);

        await AllWaitAsync(SendAsync(_read), SendAsync(_write));
    }

    [Fact]
    public async Task Short_timeouts_add_up_to_an_outage()
    {
        for (var i = 0; i < 6; i++)
        {
            await TimeOutAsync(seconds: 2);
        }

        _ = SendAsync(_read);
        _time.Advance(TimeSpan.FromSeconds(1));

        SendAsync(_write).IsFaulted.Should().BeTrue();
    }

    [Fact]
    public async Task An_outage_that_may_have_ended_long_ago_does_not_fail_calls()
    {
        await TimeOutAsync(seconds: 30);
        _time.Advance(TimeSpan.FromMinutes(1));
        await TimeOutAsync(seconds: 2);

        await AllWaitAsync(SendAsync(_read), SendAsync(_write));
    }

    Task<Answer> ICallTransport.CallAsync(Uri server, Call call, CancellationToken cancellation)
    {
        if (!_timesOut)
        {
            return _majority.Task;
        }

        _time.Advance(TimeSpan.FromMilliseconds(call.TimeoutMs));
        return Task.FromException<Answer>(NodeFailure.Of(server, new(ErrorCodes.NoQuorum, 503, "There is no majority.")));
    }

    private ProviderCluster Connect() =>
        new([new("http://a")], new(HttpClients.Of(ca: null), token: null, given: [])) { Transport = this, Time = _time };

    private Task<Answer> SendAsync(Call call, int seconds = 30) => _cluster.SendAsync(call, TimeSpan.FromSeconds(seconds), default);

    private async Task TimeOutAsync(int seconds)
    {
        _timesOut = true;
        await Assert.ThrowsAsync<DistDbException>(() => SendAsync(_read, seconds));
        _timesOut = false;
    }

    private async Task AllWaitAsync(params Task[] calls)
    {
        calls.Should().OnlyContain(call => !call.IsCompleted);
        _majority.SetResult(new([], Index: 1));
        await Task.WhenAll(calls);
    }
}
