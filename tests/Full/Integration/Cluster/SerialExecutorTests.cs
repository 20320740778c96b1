using System.Diagnostics;
using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Machine.Platform;

namespace DistDb.Tests.Integration.Cluster;

public sealed class SerialExecutorTests : IDisposable
{
    private static readonly TimeSpan _timeout = TimeSpan.FromMinutes(1);

    private readonly Inbox<Action> _inbox = new(int.MaxValue);
    private readonly SerialExecutor _executor;
    private readonly Task _running;
    private long _dueAt = In(TimeSpan.FromHours(1));

    public SerialExecutorTests()
    {
        _executor = new(
            () =>
            {
                _inbox.Drain([]).ForEach(action => action());
                return _dueAt;
            },
            NodeRuntime.Machine
        );
        _running = NodeRuntime.Machine.StartThread("executor", _executor.Run);
    }

    public void Dispose() => _executor.Stop();

    [Fact]
    public async Task Work_of_many_threads_is_neither_lost_nor_concurrent()
    {
        const int Each = 1000;
        var count = 0;
        void Submit(int roundsMax)
        {
            using var done = new SemaphoreSlim(0);
            for (var i = 0; i < Each; i++)
            {
                _inbox.Post(() =>
                {
                    var before = count;
                    Thread.SpinWait(20);
                    count = before + 1;
                    done.Release();
                });
                if (roundsMax == 0)
                {
                    _executor.Signal();
                }
                else
                {
                    _executor.Execute(roundsMax);
                }

                done.Wait(_timeout).Should().BeTrue();
            }
        }

        await Task.WhenAll(Enumerable.Range(0, 3).Select(roundsMax => NodeRuntime.Machine.StartThread("caller", () => Submit(roundsMax))));

        count.Should().Be(3 * Each);
    }

    [Fact]
    public async Task Work_on_another_thread_can_make_the_timer_fire_earlier()
    {
        var fired = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);

        RunOnThisThread(() =>
        {
            _dueAt = In(TimeSpan.FromMilliseconds(5));
            _inbox.Post(fired.SetResult);
        });

        await fired.Awaiting(f => f.Task).Should().CompleteWithinAsync(_timeout);
    }

    [Fact]
    public async Task A_failure_on_another_thread_ends_the_executor()
    {
        RunOnThisThread(() => throw new IOException("The sync failed."));

        ExpectNoMoreWork();
        await _running.Awaiting(r => r.WaitAsync(_timeout)).Should().ThrowAsync<IOException>();
    }

    [Fact]
    public async Task No_work_runs_after_the_end()
    {
        _executor.Stop();
        await _running.WaitAsync(_timeout);

        ExpectNoMoreWork();
    }

    private static long In(TimeSpan time) => Stopwatch.GetTimestamp() + (long)(time.TotalSeconds * Stopwatch.Frequency);

    private void ExpectNoMoreWork()
    {
        _inbox.Post(() => { });
        _executor.Execute();
        _inbox.Drain([]).Should().NotBeEmpty();
    }

    /// <summary>Tries until the executor is idle, and so lets this thread do the work.</summary>
    private void RunOnThisThread(Action action)
    {
        var (caller, hasRun) = (Thread.CurrentThread, false);
        bool TryRun()
        {
            _inbox.Post(() =>
            {
                if (Thread.CurrentThread == caller && !hasRun)
                {
                    hasRun = true;
                    action();
                }
            });
            _executor.Execute();
            return hasRun;
        }

        SpinWait.SpinUntil(TryRun, _timeout).Should().BeTrue();
    }
}
