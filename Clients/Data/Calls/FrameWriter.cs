using System.Net.WebSockets;
using DistDb.Data.Core;
using DistDb.Data.Threading;

namespace DistDb.Data.Calls;

/// <summary>
/// Sends the frames of one end of a connection. Frames gather until they are flushed, so that many calls share one system call. If the
/// connection is lost, it aborts the socket and discards all frames; the reader reports the loss. Thread safe.
/// </summary>
/// <param name="socket">The connection.</param>
/// <param name="blocking">The socket's stream if its writes block; otherwise null.</param>
internal sealed class FrameWriter(WebSocket socket, BlockingStream? blocking = null) : IThreadPoolWorkItem
{
    /// <summary>A socket that has room accepts at least this many bytes at once.</summary>
    private const int ImmediateBytesMax = 4096;

    /// <summary>With this many unsent bytes, writers wait. So a peer that does not read costs little memory.</summary>
    private const int UnsentBytesMax = Frame.PayloadBytesMax;

    private readonly object _lock = new();

    // In the order of arrival, so that long messages take turns with each other and with short ones.
    private readonly LinkedList<Waiter> _waiters = [];
    private WireWriter _unsent = new();
    private WireWriter _sending = new();
    private bool _isSending;
    private int _isQueued;
    private bool _isLost;

    /// <summary>Whether all frames have been passed to the socket.</summary>
    public bool IsIdle => !Volatile.Read(ref _isSending) && _unsent.BytesWritten == 0;

    /// <summary>Whether <see cref="Post"/> has added much more than writers would.</summary>
    public bool IsOverfull => _unsent.BytesWritten > 3 * UnsentBytesMax;

    /// <summary>How long the oldest writer has been waiting for room; zero if none waits.</summary>
    public TimeSpan LongestWait
    {
        get
        {
            lock (_lock)
            {
                return _waiters.First is { } oldest ? TimeProvider.System.GetElapsedTime(oldest.Value.Since) : TimeSpan.Zero;
            }
        }
    }

    /// <summary>Adds a small frame, even if the buffer is full. The caller flushes.</summary>
    public void Post(Frame frame)
    {
        lock (_lock)
        {
            Append(frame);
        }
    }

    /// <summary>Adds a message if it is short and there is room. The caller flushes.</summary>
    public bool TryWrite(FrameKind kind, uint call, ReadOnlySpan<byte> message)
    {
        lock (_lock)
        {
            return message.Length <= Frame.PayloadBytesMax && TryAppend(new(kind, call, message));
        }
    }

    /// <summary>Adds a message of any length, as fast as the peer reads. The caller flushes its end.</summary>
    /// <exception cref="OperationCanceledException">Cancelled; the message is incomplete, and no more of it will be added.</exception>
    public async ValueTask WriteAsync(FrameKind kind, uint call, ReadOnlyMemory<byte> message, CancellationToken cancellation)
    {
        if (message.Length > Frame.PayloadBytesMax)
        {
            var length = Frame.OfByteCount(FrameKind.Long, call, message.Length).Payload.ToArray();
            await WriteFrameAsync(FrameKind.Long, call, length, cancellation).ConfigureAwait(false);
            kind = kind == FrameKind.Call ? FrameKind.CallEnd : kind;
        }

        for (; message.Length > Frame.PayloadBytesMax; message = message[Frame.PayloadBytesMax..])
        {
            await WriteFrameAsync(FrameKind.Part, call, message[..Frame.PayloadBytesMax], cancellation).ConfigureAwait(false);
        }

        await WriteFrameAsync(kind, call, message, cancellation).ConfigureAwait(false);
    }

    /// <summary>Begins to send all frames, on this thread unless that could block it.</summary>
    public void Flush()
    {
        lock (_lock)
        {
            if (_isSending || !TakeUnsent())
            {
                return;
            }
        }

        _ = SendAsync(mayBlock: false);
    }

    /// <summary>Flushes behind the work that the thread pool has queued, so that the frames of that work are included.</summary>
    public void FlushSoon()
    {
        if (Interlocked.Exchange(ref _isQueued, 1) == 0)
        {
            ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
        }
    }

    /// <summary>Closes the connection, and gives the peer a second to receive the reason.</summary>
    /// <param name="fault">Why a frame of the peer is malformed, in at most 123 bytes; null for a normal end.</param>
    public async Task CloseAsync(string? fault = null)
    {
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(1));
        try
        {
            var status = fault is null ? WebSocketCloseStatus.NormalClosure : WebSocketCloseStatus.ProtocolError;
            await socket.CloseOutputAsync(status, fault, limit.Token).ConfigureAwait(false);
        }
        catch (Exception e) when (FrameReader.IsLoss(e))
        {
            // The connection has already ended.
        }

        // A send to a peer that neither reads nor disconnects never ends, and its waiters would keep their memory.
        lock (_lock)
        {
            _isLost = true;
            _unsent.Clear();
            AdmitWaiters();
        }
    }

    void IThreadPoolWorkItem.Execute()
    {
        Volatile.Write(ref _isQueued, 0);
        Flush();
    }

    private async ValueTask WriteFrameAsync(FrameKind kind, uint call, ReadOnlyMemory<byte> payload, CancellationToken cancellation)
    {
        LinkedListNode<Waiter> waiter;
        lock (_lock)
        {
            // Within the lock, so that no frame of a call follows the one that cancels it.
            cancellation.ThrowIfCancellationRequested();
            if (TryAppend(new(kind, call, payload.Span)))
            {
                return;
            }

            waiter = _waiters.AddLast(new Waiter(kind, call, payload, cancellation));
        }

        Flush();
        try
        {
            await Blocking.Wait(waiter.Value.Task, cancellation).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            lock (_lock)
            {
                waiter.List?.Remove(waiter);
            }

            throw;
        }
    }

    private bool TryAppend(Frame frame)
    {
        var hasRoom = _waiters.Count == 0 && _unsent.BytesWritten < UnsentBytesMax;
        if (hasRoom)
        {
            Append(frame);
        }

        return hasRoom;
    }

    private void Append(Frame frame)
    {
        if (!_isLost)
        {
            frame.WriteTo(_unsent);
        }
    }

    /// <summary>Makes the unsent frames those to send, and lets waiters fill the buffer again. False if there is nothing to send.</summary>
    private bool TakeUnsent()
    {
        _sending.Clear();
        (_sending, _unsent) = (_unsent, _sending);
        AdmitWaiters();
        return _isSending = _sending.BytesWritten > 0;
    }

    private void AdmitWaiters()
    {
        while (_unsent.BytesWritten < UnsentBytesMax && _waiters.First?.Value is { } waiter)
        {
            _waiters.RemoveFirst();
            if (!waiter.Cancellation.IsCancellationRequested)
            {
                Append(new(waiter.Kind, waiter.Call, waiter.Payload.Span));
                waiter.SetResult();
            }
        }
    }

    private async Task SendAsync(bool mayBlock)
    {
        for (var (hasMore, isFirst) = (true, true); hasMore; isFirst = false)
        {
            // A caller's thread must stay free to notice its timeout, and must not be kept busy with the frames of others.
            if (blocking is not null && !mayBlock && !(isFirst && _sending.BytesWritten <= ImmediateBytesMax && blocking.HasRoom()))
            {
                OwnThreads.Post(() => _ = SendAsync(mayBlock: true));
                return;
            }

            var isLost = false;
            try
            {
                await socket
                    .SendAsync(_sending.Written, WebSocketMessageType.Binary, endOfMessage: true, CancellationToken.None)
                    .ConfigureAwait(false);
            }
            catch (Exception e) when (FrameReader.IsLoss(e))
            {
                isLost = true;
                socket.Abort();
            }

            lock (_lock)
            {
                _isLost |= isLost;
                hasMore = TakeUnsent();
            }
        }
    }

    private sealed class Waiter(FrameKind kind, uint call, ReadOnlyMemory<byte> payload, CancellationToken cancellation)
        : TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)
    {
        public long Since { get; } = TimeProvider.System.GetTimestamp();

        public FrameKind Kind => kind;

        public uint Call => call;

        public ReadOnlyMemory<byte> Payload => payload;

        public CancellationToken Cancellation => cancellation;
    }
}
