using System.Net.Sockets;
using DistDb.Tools;

namespace DistDb.Bench.Compare;

/// <summary>Waits for conditions in other processes.</summary>
internal static class Waiting
{
    private static readonly TimeSpan _timeout = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(200);

    /// <exception cref="ToolException">The condition is not true within two minutes, or a process exits first.</exception>
    public static Task UntilAsync(
        string what,
        Func<Task<bool>> condition,
        IEnumerable<PeerProcess> processes,
        CancellationToken cancellation
    ) => UntilAsync(what, condition, processes, _timeout, _pause, cancellation);

    /// <exception cref="ToolException">The condition is not true in time, or a process exits first.</exception>
    public static async Task UntilAsync(
        string what,
        Func<Task<bool>> condition,
        IEnumerable<PeerProcess> processes,
        TimeSpan timeout,
        TimeSpan pause,
        CancellationToken cancellation
    )
    {
        using var timeoutSource = new CancellationTokenSource(timeout);
        while (!await condition().ConfigureAwait(false))
        {
            cancellation.ThrowIfCancellationRequested();
            if (processes.FirstOrDefault(process => process.HasExited) is { } ended)
            {
                throw new ToolException(
                    $"A process exited during the wait until {what}: {await LastLinesAsync(ended, cancellation).ConfigureAwait(false)}",
                    ExitCode.Failure
                );
            }

            if (timeoutSource.IsCancellationRequested)
            {
                throw new ToolException($"Timed out after {timeout.TotalSeconds} s, waiting until {what}.", ExitCode.Failure);
            }

            await Task.Delay(pause, cancellation).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Begins an attempt on each node every 10 ms, until one returns true. They overlap, because etcd passes a request to its dead leader
    /// and then waits. One attempt after the other would measure our time limit instead of its election.
    /// </summary>
    /// <exception cref="ToolException">None has succeeded within a minute.</exception>
    public static async Task UntilAnySucceedsAsync<T>(
        T[] nodes,
        Func<T, CancellationToken, Task<bool>> attempt,
        CancellationToken cancellation
    )
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        end.CancelAfter(TimeSpan.FromMinutes(1));
        List<Task<bool>> attempts = [];
        while (!end.IsCancellationRequested)
        {
            attempts.AddRange(nodes.Select(TryAsync));
            await Task.WhenAny(Task.Delay(TimeSpan.FromMilliseconds(10), end.Token));
        }

        if (!(await Task.WhenAll(attempts)).Contains(true))
        {
            cancellation.ThrowIfCancellationRequested();
            throw new ToolException("No node accepted the request within a minute.", ExitCode.Failure);
        }

        async Task<bool> TryAsync(T node)
        {
            using var limit = CancellationTokenSource.CreateLinkedTokenSource(end.Token);
            limit.CancelAfter(TimeSpan.FromSeconds(1));
            try
            {
                var hasSucceeded = await attempt(node, limit.Token);
                await (hasSucceeded ? end.CancelAsync() : Task.CompletedTask);
                return hasSucceeded;
            }
            catch (Exception e) when (e is SocketException or IOException or OperationCanceledException)
            {
                return false;
            }
        }
    }

    private static async Task<string> LastLinesAsync(PeerProcess process, CancellationToken cancellation)
    {
        var lines = await File.ReadAllLinesAsync(process.LogPath, cancellation).ConfigureAwait(false);
        return string.Join('\n', lines[^Math.Min(lines.Length, 10)..]);
    }
}
