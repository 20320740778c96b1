using System.Net.Sockets;
using System.Security.Authentication;

namespace DistDb.Node.Transport;

/// <summary>
/// The second connection of a <see cref="PeerLink"/>, for bulky messages, which would delay heartbeats on the first. It is opened for the
/// first such message, and ends with the first connection. If it fails, its messages are dropped, and the next one opens another.
/// </summary>
/// <param name="reportProblem">Called with the reason when a connection fails; not again for the same reason until one has worked.</param>
internal sealed class BulkLink(
    PeerTransportOptions options,
    Func<CancellationToken, Task<PeerConnection>> connect,
    Action<string> reportProblem
)
{
    // Silence is measured in ticks, so that this process first reads the waiting receipts if it was paused.
    private const int SilenceTicks = 5;

    private readonly BulkQueue _queue = new(options.BulkBytesMax, TimeProvider.System);
    private string? _problem;
    private int _silentTicks;

    /// <summary>Sends a message without waiting; see <see cref="BulkQueue.Add"/>. Thread safe.</summary>
    public void Send(PeerMessage message) => _queue.Add(message);

    /// <summary>Sends the messages until cancelled, and then completes normally.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            string problem;
            try
            {
                await _queue.Unsent.WaitToReadAsync(cancellationToken);
                using var connection = await connect(cancellationToken);
                problem = await ServeAsync(connection, cancellationToken);
            }
            catch (Exception e) when (IsConnectionFailure(e))
            {
                problem = e is OperationCanceledException ? "no response in time" : e.GetBaseException().Message;
            }

            // An idle connection also ends when the peer stops, which the first connection reports.
            if (!_queue.IsEmpty && problem != _problem && !cancellationToken.IsCancellationRequested)
            {
                _problem = problem;
                reportProblem(problem);
            }

            _queue.Clear();
            await Task.Delay(options.ReconnectDelayMin, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private static bool IsConnectionFailure(Exception e) =>
        e
            is OperationCanceledException
                or PeerRefusedException
                or IOException
                or SocketException
                or AuthenticationException
                or InvalidDataException
                or ObjectDisposedException;

    /// <summary>Sends messages until the connection fails. Returns or throws the reason.</summary>
    private async Task<string> ServeAsync(PeerConnection connection, CancellationToken cancellationToken)
    {
        using var over = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var silent = WaitForSilenceAsync(over.Token);
        Task[] tasks = [silent, ReadReceiptsAsync(connection, over.Token), SendAllAsync(connection, over.Token)];
        var first = await Task.WhenAny(tasks);
        await over.CancelAsync();
        connection.Close();

        // The other tasks fail as a consequence.
        await Task.WhenAll(tasks).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await first;
        return first == silent ? "the peer stopped responding" : "the peer closed the link";
    }

    private async Task SendAllAsync(PeerConnection connection, CancellationToken cancellationToken)
    {
        while (true)
        {
            await connection.SendAsync(await _queue.Unsent.ReadAsync(cancellationToken));
        }
    }

    /// <summary>Reads receipts until the other node closes the connection.</summary>
    private async Task ReadReceiptsAsync(PeerConnection connection, CancellationToken cancellationToken)
    {
        var receipt = new byte[1];
        while (await connection.ReadAsync(receipt, cancellationToken) > 0)
        {
            Volatile.Write(ref _silentTicks, 0);
            if (receipt[0] == PeerFrames.FrameReceipt)
            {
                _problem = null;
                _queue.Confirm();
            }
        }
    }

    /// <summary>Waits until messages are in transit, but no receipt has arrived for too long.</summary>
    private async Task WaitForSilenceAsync(CancellationToken cancellationToken)
    {
        using var timer = new PeriodicTimer(options.BulkSilenceMax / SilenceTicks);
        Volatile.Write(ref _silentTicks, 0);
        while (await timer.WaitForNextTickAsync(cancellationToken))
        {
            _queue.ForgetDelivered();
            if (_queue.IsEmpty)
            {
                Volatile.Write(ref _silentTicks, 0);
            }
            else if (Interlocked.Increment(ref _silentTicks) > SilenceTicks)
            {
                return;
            }
        }
    }
}
