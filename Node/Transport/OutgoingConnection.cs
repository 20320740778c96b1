using System.Net.Security;
using System.Net.Sockets;
using System.Runtime.ExceptionServices;
using System.Threading.Channels;
using DistDb.Node.Commands;

namespace DistDb.Node.Transport;

/// <summary>
/// Sends messages over an authenticated connection. The thread that adds a message also sends it, which saves a thread switch for each
/// message. It never waits: if the socket does not accept everything at once, the thread pool sends the rest, and the messages that were
/// added in the meantime. The pool also sends clients' writes that follow others, so that they share frames. Thread safe.
/// </summary>
internal sealed class OutgoingConnection : IDisposable
{
    private readonly Socket _socket;
    private readonly Stream _stream;
    private readonly FrameAuthenticator _authenticator;
    private readonly int _frameBytesTarget;
    private readonly Channel<PeerMessage> _queue;

    // Held while messages are being sent. Never disposed, because messages may be added at any time.
    private readonly SemaphoreSlim _turn = new(1);
    private WireWriter _frame = new();
    private ExceptionDispatchInfo? _failure;
    private bool _isScheduled;

    /// <param name="stream">The stream of the connection, with or without TLS. <see cref="Dispose"/> closes both.</param>
    public OutgoingConnection(Socket socket, Stream stream, PeerHandshake handshake, PeerTransportOptions options)
    {
        _socket = socket;
        _stream = stream;
        _authenticator = new(handshake.DeriveSessionKey());
        _frameBytesTarget = options.FrameBytesTarget;
        _queue = Channel.CreateBounded<PeerMessage>(
            new BoundedChannelOptions(options.OutboundMessagesMax) { FullMode = BoundedChannelFullMode.DropWrite }
        );
        Peer = handshake.Peer!;
        Secret = handshake.Secret;
    }

    /// <summary>The cluster secret that both nodes proved in the handshake.</summary>
    public byte[] Secret { get; }

    /// <summary>The identity that the other node reported in the handshake.</summary>
    public PeerIdentity Peer { get; }

    /// <summary>Sends a message, or adds it to the queue if others are being sent. Drops it if the queue is full.</summary>
    public void Send(PeerMessage message)
    {
        if (message.Protocol > Peer.Protocol)
        {
            return;
        }

        _queue.Writer.TryWrite(message);
        if (message is not ForwardedWrite { FollowsOthers: true })
        {
            _ = SendQueuedAsync();
        }
        else if (!Interlocked.Exchange(ref _isScheduled, true))
        {
            // The leader is still busy with earlier writes. Requests that already wait for a thread can share the frame of this one.
            ThreadPool.UnsafeQueueUserWorkItem(static connection => connection.SendScheduled(), this, preferLocal: false);
        }
    }

    /// <summary>Waits until the connection fails or the other node closes it. The other node sends nothing over it.</summary>
    public async Task WaitForCloseAsync(CancellationToken cancellationToken)
    {
        try
        {
            _ = await _stream.ReadAsync(new byte[1], cancellationToken).ConfigureAwait(false);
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
        await SendQueuedAsync().WaitAsync(cancellationToken).ConfigureAwait(false);
        await _turn.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            if (_stream is SslStream tls)
            {
                await tls.ShutdownAsync().WaitAsync(cancellationToken).ConfigureAwait(false);
            }

            _socket.Shutdown(SocketShutdown.Send);
        }
        finally
        {
            _turn.Release();
        }
    }

    public void Dispose()
    {
        // Also ends a send that is in progress.
        _stream.Dispose();
        _turn.Wait();
        _authenticator.Dispose();
    }

    private void SendScheduled()
    {
        Interlocked.Exchange(ref _isScheduled, false);
        _ = SendQueuedAsync();
    }

    /// <summary>Sends the queued messages. Returns immediately if another thread is sending, because that one sends them too.</summary>
    private async Task SendQueuedAsync()
    {
        while (_queue.Reader.TryPeek(out _) && _turn.Wait(0))
        {
            try
            {
                while (_queue.Reader.TryRead(out var message))
                {
                    await SendFrameAsync(message).ConfigureAwait(false);
                }
            }
            catch (Exception e)
            {
                // Closing the connection ends WaitForCloseAsync, which reports errors in the program.
                _failure = e is IOException or ObjectDisposedException ? null : ExceptionDispatchInfo.Capture(e);
                await _stream.DisposeAsync().ConfigureAwait(false);
                return;
            }
            finally
            {
                _turn.Release();
            }
        }
    }

    /// <summary>Sends a message in one frame with those behind it, up to the target size.</summary>
    private async ValueTask SendFrameAsync(PeerMessage first)
    {
        PeerFrames.Begin(_frame);
        PeerMessageCodec.Write(_frame, first);
        while (_frame.BytesWritten < _frameBytesTarget && _queue.Reader.TryRead(out var next))
        {
            PeerMessageCodec.Write(_frame, next);
        }

        PeerFrames.WriteLength(_frame);
        if (_frame.BytesWritten > PeerFrames.PartBytesMax)
        {
            // Hashing takes a millisecond per MiB, too long for the calling thread.
            await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        }

        // Send a large frame in parts, so that the first ones are in transit while the others are being hashed.
        var sent = 0;
        for (; _frame.BytesWritten - sent > PeerFrames.PartBytesMax; sent += PeerFrames.PartBytesMax)
        {
            Authenticate(sent, PeerFrames.PartBytesMax);
            await _stream.WriteAsync(_frame.Written.Slice(sent, PeerFrames.PartBytesMax)).ConfigureAwait(false);
        }

        Authenticate(sent, _frame.BytesWritten - sent);
        AddTag();
        await _stream.WriteAsync(_frame.Written[sent..]).ConfigureAwait(false);
        _frame = _frame.Capacity > PeerFrames.KeptBytesMax ? new() : _frame;
    }

    /// <summary>Hashes a part of the frame, without its header.</summary>
    private void Authenticate(int start, int count) =>
        _authenticator.Add(_frame.Written.Span.Slice(start, count)[(start == 0 ? PeerFrames.HeaderBytes : 0)..]);

    private void AddTag()
    {
        Span<byte> tag = stackalloc byte[FrameAuthenticator.TagBytes];
        _authenticator.Finish(tag);
        _frame.WriteRaw(tag);
    }
}
