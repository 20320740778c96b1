using System.Runtime.ExceptionServices;
using System.Threading.Channels;
using DistDb.Data.Core;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Raft;

namespace DistDb.Node.Transport;

/// <summary>
/// Sends messages over an authenticated connection. The thread that adds a message also sends it, which saves a thread switch for each
/// message. It never waits: if the socket does not accept everything at once, the thread pool sends the rest, and the messages that were
/// added in the meantime. The pool also sends clients' writes that follow others, so that they share frames. Thread safe.
/// </summary>
/// <param name="connection">Closed by <see cref="Dispose"/>.</param>
internal sealed class OutgoingConnection(PeerConnection connection, PeerTransportOptions options) : IDisposable
{
    private readonly NodeRuntime _runtime = options.Runtime;
    private readonly int _frameBytesTarget = options.FrameBytesTarget;
    private readonly Channel<PeerMessage> _queue = Channel.CreateBounded<PeerMessage>(
        new BoundedChannelOptions(options.OutboundMessagesMax) { FullMode = BoundedChannelFullMode.DropWrite }
    );

    // Held while messages are being sent. Never disposed, because messages may be added at any time.
    private readonly SemaphoreSlim _sendLock = new(1);
    private WireWriter _frame = new();
    private ExceptionDispatchInfo? _failure;
    private bool _isScheduled;

    /// <summary>The cluster secret that both nodes proved in the handshake.</summary>
    public byte[] Secret => connection.Secret;

    /// <summary>The identity that the other node reported in the handshake.</summary>
    public PeerIdentity Peer => connection.Peer;

    /// <summary>Sends a message, or adds it to the queue if others are being sent. Drops it if the queue is full.</summary>
    public void Send(PeerMessage message)
    {
        _queue.Writer.TryWrite(message);
        if (message is not ForwardedWrite { FollowsOthers: true })
        {
            _ = SendQueuedAsync();
        }
        else if (!Interlocked.Exchange(ref _isScheduled, true))
        {
            // The leader is still busy with earlier writes. Requests that already wait for a thread can share the frame of this one.
            _runtime.Post(SendScheduled);
        }
    }

    /// <summary>Waits until the connection fails or the other node closes it. The other node sends nothing over it.</summary>
    public async Task WaitForCloseAsync(CancellationToken cancellationToken)
    {
        try
        {
            _ = await connection.ReadAsync(new byte[1], cancellationToken);
        }
        catch (Exception e) when (e is IOException or OperationCanceledException or ObjectDisposedException)
        {
            // Any error means that the connection is closed.
        }

        _failure?.Throw();
    }

    /// <summary>
    /// Sends the remaining messages and then closes this direction. The other node closes the connection when it has read everything.
    /// Closing it here could discard messages.
    /// </summary>
    public async Task FinishAsync(CancellationToken cancellationToken)
    {
        await SendQueuedAsync().WaitAsync(cancellationToken);
        await _sendLock.WaitAsync(cancellationToken);
        try
        {
            await connection.ShutdownAsync(cancellationToken);
        }
        finally
        {
            _sendLock.Release();
        }
    }

    public void Dispose()
    {
        // Also ends a send that is in progress.
        connection.Close();
        _sendLock.Wait();
        connection.Dispose();
    }

    private void SendScheduled()
    {
        Interlocked.Exchange(ref _isScheduled, false);
        _ = SendQueuedAsync();
    }

    /// <summary>Sends the queued messages. Returns immediately if another thread is sending, because that one sends them too.</summary>
    private async Task SendQueuedAsync()
    {
        while (_queue.Reader.TryPeek(out _) && _sendLock.Wait(0))
        {
            try
            {
                while (_queue.Reader.TryRead(out var message))
                {
                    FillFrame(message);
                    await connection.SendAsync(_frame);
                    _frame = _frame.Capacity > PeerFrames.KeptBytesMax ? new() : _frame;
                }
            }
            catch (Exception e)
            {
                // Closing the connection ends WaitForCloseAsync, which reports errors in the program.
                _failure = e is IOException or ObjectDisposedException ? null : ExceptionDispatchInfo.Capture(e);
                connection.Close();
                return;
            }
            finally
            {
                _sendLock.Release();
            }
        }
    }

    /// <summary>The term of a leader's entries or heartbeat; null for other messages.</summary>
    private static Term? LeaderTermOf(PeerMessage message) =>
        message is RaftPeerMessage { Message: AppendEntries append } ? append.Term : null;

    /// <summary>
    /// Writes a message to the frame, and those behind it up to the target size. <see cref="AppendEntries"/> share a frame only with others
    /// of their term, because the receiver decides by the first message whether an incomplete frame delays an election.
    /// </summary>
    private void FillFrame(PeerMessage first)
    {
        PeerFrames.Begin(_frame);
        PeerMessageCodec.Write(_frame, first);
        while (_frame.BytesWritten < _frameBytesTarget && _queue.Reader.TryPeek(out var next) && LeaderTermOf(next) == LeaderTermOf(first))
        {
            _queue.Reader.TryRead(out _);
            PeerMessageCodec.Write(_frame, next);
        }
    }
}
