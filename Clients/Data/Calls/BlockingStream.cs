using System.Net.Security;
using System.Net.Sockets;
using DistDb.Data.Threading;

namespace DistDb.Data.Calls;

/// <summary>
/// A TCP connection, with or without TLS, whose asynchronous methods block too. So a WebSocket on top of it never needs the thread pool.
/// One thread may read while another writes. These calls ignore their tokens; any thread can end them by disposing the stream.
/// </summary>
internal sealed class BlockingStream : Stream
{
    private readonly Socket _socket;
    private readonly PingResponder _pings;

    // A WebSocket writes each frame with one call, and a pong must not come in between.
    private readonly object _writing = new();
    private Stream _stream;

    private BlockingStream(Socket socket)
    {
        (_socket, _stream) = (socket, new NetworkStream(socket, ownsSocket: true));
        _pings = new(pong => OwnThreads.Post(() => SendPong(pong)));
    }

    public override bool CanRead => true;

    public override bool CanWrite => true;

    public override bool CanSeek => false;

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    /// <summary>Opens a TCP connection. It must be called in a <see cref="Blocking"/> call.</summary>
    /// <exception cref="SocketException">The server is unknown, or has refused the connection.</exception>
    /// <exception cref="OperationCanceledException">Cancelled.</exception>
    public static BlockingStream Connect(Uri server, CancellationToken cancellation)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            // On another thread, because nothing can interrupt the resolution of a host name.
            var connecting = OwnThreads.Run(() =>
            {
                socket.Connect(server.IdnHost, server.Port);
                return new BlockingStream(socket);
            });
            return Blocking.Wait(connecting, cancellation).GetAwaiter().GetResult();
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>Performs the TLS handshake. All further data is encrypted.</summary>
    public void Secure(SslClientAuthenticationOptions options)
    {
        var secured = new SslStream(_stream);
        _stream = secured;
        secured.AuthenticateAsClient(options);
    }

    /// <summary>Whether a write of a few kilobytes would return at once.</summary>
    public bool HasRoom()
    {
        try
        {
            return _socket.Poll(0, SelectMode.SelectWrite);
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            // The write fails at once, and reports the loss.
            return true;
        }
    }

    public override int Read(Span<byte> buffer) => _stream.Read(buffer);

    public override int Read(byte[] buffer, int offset, int count) => _stream.Read(buffer, offset, count);

    /// <summary>Only a WebSocket calls this. It waits for data with an empty read, which would only cost a system call here.</summary>
    public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        var count = buffer.IsEmpty ? 0 : Read(buffer.Span);
        _pings.Receive(buffer.Span[..count]);
        return new(count);
    }

    public override void Write(ReadOnlySpan<byte> buffer)
    {
        lock (_writing)
        {
            _stream.Write(buffer);
        }
    }

    public override void Write(byte[] buffer, int offset, int count) => Write(buffer.AsSpan(offset, count));

    public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        Write(buffer.Span);
        return default;
    }

    public override void Flush() { }

    public override Task FlushAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    protected override void Dispose(bool disposing)
    {
        // This shuts the socket down first, which ends the calls of other threads.
        _stream.Dispose();
        base.Dispose(disposing);
    }

    private void SendPong(byte[] frame)
    {
        try
        {
            Write(frame);
        }
        catch (Exception e) when (e is IOException or ObjectDisposedException or InvalidOperationException or NotSupportedException)
        {
            // The connection has ended, and its reader reports that.
            Dispose();
        }
    }
}
