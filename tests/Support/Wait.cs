using DistDb.Tests.Simulator;
using FluentAssertions.Execution;

namespace DistDb.Tests.Support;

/// <summary>Waits for what happens in the background, with a deadline. In a simulation, the time is virtual.</summary>
internal static class Wait
{
    /// <summary>Longer than any operation takes, even on a busy machine.</summary>
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(60);

    /// <param name="condition">Completes the sentence "Waited in vain until".</param>
    /// <param name="isTrue">Checks it.</param>
    /// <param name="describe">Returns details for a failure, such as logs.</param>
    /// <param name="limit">The time; one minute by default.</param>
    /// <exception cref="TimeoutException">The condition was not met in time.</exception>
    public static async Task UntilAsync(string condition, Func<Task<bool>> isTrue, Func<string>? describe = null, TimeSpan? limit = null)
    {
        var time = EventLoop.Current?.Time ?? TimeProvider.System;
        var started = time.GetTimestamp();

        // Most conditions are met within milliseconds. For the others, frequent checks would take the processor from the nodes.
        var pauseMaxMs = EventLoop.Current is null ? 64 : 20;
        for (var pauseMs = 1; !await isTrue(); pauseMs = Math.Min(2 * pauseMs, pauseMaxMs))
        {
            if (time.GetElapsedTime(started) > (limit ?? _timeout))
            {
                throw new TimeoutException($"Waited in vain until {condition}.\n{describe?.Invoke()}");
            }

            await Task.Delay(TimeSpan.FromMilliseconds(pauseMs), time);
        }
    }

    /// <inheritdoc cref="UntilAsync(string, Func{Task{bool}}, Func{string}?, TimeSpan?)"/>
    public static Task UntilAsync(string condition, Func<bool> isTrue, Func<string>? describe = null, TimeSpan? limit = null) =>
        UntilAsync(condition, () => Task.FromResult(isTrue()), describe, limit);

    /// <summary>Waits until assertions hold. For logs, which a node writes some time after the effect that a test has seen.</summary>
    public static Task ForAsync(Action assert) =>
        ForAsync(() =>
        {
            assert();
            return Task.CompletedTask;
        });

    /// <inheritdoc cref="ForAsync(Action)"/>
    public static Task ForAsync(Func<Task> assert)
    {
        string[] failures = [];
        return UntilAsync("the assertions hold", HoldsAsync, () => string.Join('\n', failures));

        async Task<bool> HoldsAsync()
        {
            using var scope = new AssertionScope();
            await assert();
            failures = scope.Discard();
            return failures.Length == 0;
        }
    }
}
