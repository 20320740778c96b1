using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Net.WebSockets;
using DistDb.Data.Core;
using DistDb.Data.Threading;

namespace DistDb.Data.Calls;

/// <summary>
/// The client's end of a WebSocket connection to a node. All callers in the process share the connection (docs/design/dotnet.md), so if it
/// breaks or the node stops responding, all of its calls fail. Thread safe.
/// <para>One of the <see cref="OwnThreads"/> reads the socket, so that blocking callers get their answers without the thread pool. The
/// stream of an application's own handler is read asynchronously.</para>
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "The loop that reads the socket disposes it.")]
internal sealed class CallConnection : IFrameReceiver
{
    private static readonly TimeSpan _tick = TimeSpan.FromMilliseconds(500);

    private readonly Uri _server;
    private readonly WebSocket _socket;
    private readonly FrameWriter _writer;
    private readonly ConnectionLimits _limits;
    private readonly bool _hasOwnReader;

    // Guards the next fields.
    private readonly object _lock = new();
    private readonly Dictionary<uint, SocketCall> _calls = [];
    private uint _lastNumber;
    private bool _isWatched;
    private volatile bool _isClosing;

    // The callers that wait for an answer, or have one and have not continued yet.
    private int _waitingCount;
    private int _silentTicks;

    private CallConnection(Uri server, Stream stream, ConnectionLimits limits)
    {
        (_server, _limits, _hasOwnReader) = (server, limits, stream is BlockingStream);
        _socket = WebSocket.CreateFromStream(stream, new() { KeepAliveInterval = TimeSpan.Zero });
        _writer = new(_socket, stream as BlockingStream);
    }

    public required int Node { get; init; }

    public required string SqliteVersion { get; init; }

    /// <summary>Whether its node is a read replica, which never gets a lease.</summary>
    public bool IsReadReplica { get; init; }

    /// <summary>The id of its node's cluster; null if the handshake did not contain it.</summary>
    public required string? ClusterId { get; init; }

    /// <summary>False after it has ended, or either side has announced that.</summary>
    public bool AcceptsCalls => !_isClosing;

    /// <summary>Opens a connection. It lasts until it is lost, or either side closes it.</summary>
    /// <param name="http">Opens its socket.</param>
    /// <param name="server">The node.</param>
    /// <param name="limits">When it is given up.</param>
    /// <param name="ended">Called when it has ended.</param>
    /// <exception cref="NodeFailure">The node did not respond, or has rejected the connection.</exception>
    public static async Task<CallConnection> OpenAsync(NodeHttp http, Uri server, ConnectionLimits limits, Action? ended = null)
    {
        var (stream, response) = await http.OpenWebSocketAsync(server, limits.SilenceMax).ConfigureAwait(false);
        if (
            !int.TryParse(Header("X-DistDb-Node"), CultureInfo.InvariantCulture, out var node)
            || Header(Frame.SqliteHeader) is not { } sqlite
        )
        {
            response.Dispose();
            throw NodeFailure.NotADistDbNode(server, (int)response.StatusCode, mayBeDone: false);
        }

        var connection = new CallConnection(server, stream, limits)
        {
            Node = node,
            SqliteVersion = sqlite,
            IsReadReplica = Header(Frame.ReadReplicaHeader) is not null,
            ClusterId = NodeHttp.ClusterIdOf(response),
        };
        connection.Start(() => connection.ReadAsync(ended));
        return connection;

        string? Header(string name) => response.Headers.TryGetValues(name, out var values) ? values.First() : null;
    }

    /// <summary>Sends a call, as <see cref="ICallTransport.CallAsync"/>. Returns null if the connection accepts no more.</summary>
    public Task<Answer>? TryCallAsync(Call call, CancellationToken cancellation)
    {
        cancellation.ThrowIfCancellationRequested();
        var message = new WireWriter();
        CallCodec.Write(message, call);
        if (Add() is not { } pending)
        {
            return null;
        }

        // Only an asynchronous caller may leave the sending to the pool.
        var hasCompany = Interlocked.Increment(ref _waitingCount) > 1 && Thread.CurrentThread.IsThreadPoolThread && !Blocking.IsActive;
        if (!_writer.TryWrite(FrameKind.Call, pending.Number, message.Written.Span))
        {
            _ = pending.UploadAsync(message.Written, cancellation);
        }
        else if (hasCompany)
        {
            _writer.FlushSoon();
        }
        else
        {
            _writer.Flush();
        }

        return pending.WaitAsync(cancellation);
    }

    /// <summary>Accepts no more calls, and closes the connection when the current ones have ended.</summary>
    public void Close()
    {
        lock (_lock)
        {
            if (_isClosing)
            {
                return;
            }

            _isClosing = true;
            if (_calls.Count > 0)
            {
                return;
            }
        }

        Start(EndAsync);
    }

    void IFrameReceiver.Receive(Frame frame)
    {
        switch (frame.Kind)
        {
            case FrameKind.Alive:
                break;
            case FrameKind.Closing:
                Close();
                break;
            case FrameKind.Long or FrameKind.Part or FrameKind.Answer or FrameKind.Rows or FrameKind.LastRows or FrameKind.Error:
                // An unknown call was cancelled.
                if (Find(frame.Call) is { } call && call.Receive(frame))
                {
                    call.DeliverSoon();
                }

                break;
            default:
                throw frame.Unexpected();
        }
    }

    ValueTask IFrameReceiver.OnReadAsync()
    {
        Volatile.Write(ref _silentTicks, 0);
        return default;
    }

    /// <summary>Starts a task where the socket is read: on the <see cref="OwnThreads"/>, or in the thread pool.</summary>
    private void Start(Func<Task> work)
    {
        if (_hasOwnReader)
        {
            OwnThreads.Post(() => _ = work());
        }
        else
        {
            ThreadPool.UnsafeQueueUserWorkItem(static work => _ = work(), work, preferLocal: false);
        }
    }

    private SocketCall? Add()
    {
        lock (_lock)
        {
            if (_isClosing)
            {
                return null;
            }

            while (++_lastNumber == 0 || _calls.ContainsKey(_lastNumber)) { }

            // The node is silent while it has no calls. But a new call is no sign of life if earlier ones have just timed out.
            if (!_isWatched)
            {
                _isWatched = true;
                Start(WatchAsync);
            }

            return _calls[_lastNumber] = new(this, _lastNumber);
        }
    }

    private SocketCall? Find(uint number)
    {
        lock (_lock)
        {
            return _calls.GetValueOrDefault(number);
        }
    }

    /// <returns>False if the call has already ended.</returns>
    private bool Remove(SocketCall call)
    {
        lock (_lock)
        {
            if (!_calls.Remove(call.Number))
            {
                return false;
            }

            if (!_isClosing || _calls.Count > 0)
            {
                return true;
            }
        }

        Start(EndAsync);
        return true;
    }

    private void Send(Frame frame)
    {
        _writer.Post(frame);
        _writer.Flush();
    }

    private async Task EndAsync()
    {
        await _writer.CloseAsync().ConfigureAwait(false);
        _socket.Abort();
    }

    /// <summary>
    /// Counts the ticks at which calls wait and nothing has arrived. It does not measure time, and it runs where the socket is
    /// read: otherwise a debugger or a blocked thread pool in this process would look like a dead node.
    /// </summary>
    private async Task WatchAsync()
    {
        while (true)
        {
            await Task.Delay(_tick, OwnTimers.Instance).ConfigureAwait(true);
            await Task.Yield();
            lock (_lock)
            {
                if (_calls.Count == 0)
                {
                    _isWatched = false;
                    return;
                }
            }

            if (Interlocked.Increment(ref _silentTicks) * _tick >= _limits.SilenceMax)
            {
                _socket.Abort();
            }
        }
    }

    private async Task ReadAsync(Action? ended)
    {
        Exception? cause = null;
        try
        {
            await FrameReader.RunAsync(_socket, this).ConfigureAwait(false);
        }
        catch (Exception e)
        {
            // The callers get it. Whatever it is, they would otherwise wait until their timeouts.
            cause = e;
        }

        SocketCall[] lost;
        lock (_lock)
        {
            (_isClosing, lost) = (true, [.. _calls.Values]);
            _calls.Clear();
        }

        var reason =
            _silentTicks * _tick >= _limits.SilenceMax ? "it does not respond"
            : cause is not null ? cause.GetBaseException().Message
            : $"it has closed the connection. {_socket.CloseStatusDescription}".TrimEnd();
        _socket.Dispose();
        foreach (var call in lost)
        {
            call.Lose(NodeFailure.Unreachable(_server, reason, mayBeDone: true, cause));
        }

        ended?.Invoke();
    }

    private sealed class SocketCall(CallConnection connection, uint number) : PendingCall(TaskCreationOptions.None), IThreadPoolWorkItem
    {
        // Ends the sending of a long call. It has no timer, and is not disposed, because other threads may cancel it late.
        private volatile CancellationTokenSource? _upload;
        private MessageBuffer? _message;

        private readonly bool _isBlocking = Blocking.IsActive;
        private bool _isAnswered;
        private int _isWaiting = 1;

        public uint Number => number;

        public async Task UploadAsync(ReadOnlyMemory<byte> message, CancellationToken cancellation)
        {
            var upload = _upload = new();
            using var cancelling = cancellation.UnsafeRegister(_ => upload.Cancel(), state: null);
            try
            {
                await connection._writer.WriteAsync(FrameKind.Call, number, message, upload.Token).ConfigureAwait(false);
                connection._writer.Flush();
            }
            catch (OperationCanceledException)
            {
                // The caller has cancelled the call, or the node has rejected it for its size.
            }
        }

        /// <returns>Whether the caller's wait for the answer can end.</returns>
        public bool Receive(Frame frame)
        {
            switch (frame.Kind)
            {
                case FrameKind.Long when _message is null:
                    _message =
                        frame.ByteCount <= connection._limits.MessageBytesMax
                            ? new(frame.ByteCount)
                            : throw new InvalidDataException("A message is too long.");
                    return false;
                case FrameKind.Part when _message is not null:
                    _message.Add(frame.Payload);
                    return false;
                case FrameKind.Error:
                    Failed(NodeFailure.Of(connection._server, CallCodec.ReadError(frame.Payload)));
                    _upload?.Cancel();
                    connection.Remove(this);
                    return true;
                case FrameKind.Answer when !_isAnswered:
                    using (var whole = Complete(frame))
                    {
                        var answer = CallCodec.ReadAnswer(whole is null ? frame.Payload : whole.Bytes);
                        _isAnswered = true;
                        Answered(answer);
                        _ = !answer.HasMoreRows && connection.Remove(this);
                    }

                    return true;
                case FrameKind.Rows or FrameKind.LastRows when _isAnswered:
                    RowsArrived(Complete(frame) ?? MessageBuffer.Of(frame.Payload), isLast: frame.Kind == FrameKind.LastRows);
                    _ = frame.Kind == FrameKind.LastRows && connection.Remove(this);
                    return false;
                default:
                    throw frame.Unexpected();
            }
        }

        public void Lose(NodeFailure failure)
        {
            Failed(failure);
            DeliverSoon();
        }

        /// <summary>Wakes a blocking caller, or continues an asynchronous one in the thread pool.</summary>
        public void DeliverSoon()
        {
            if (_isBlocking)
            {
                Execute();
            }
            else
            {
                ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
            }
        }

        public void Execute()
        {
            StopWaiting();
            Deliver();
        }

        public override void Dispose()
        {
            StopWaiting();
            _upload?.Cancel();
            if (connection.Remove(this))
            {
                connection.Send(new(FrameKind.Cancel, number, []));
            }
        }

        protected override void Grant(int bytes) => connection.Send(Frame.OfByteCount(FrameKind.Credit, number, bytes));

        /// <summary>Returns the long message that a frame ends; null if the frame is a whole message.</summary>
        private MessageBuffer? Complete(Frame last)
        {
            (var whole, _message) = (_message, null);
            whole?.Add(last.Payload);
            return whole;
        }

        private void StopWaiting()
        {
            if (Interlocked.Exchange(ref _isWaiting, 0) == 1)
            {
                Interlocked.Decrement(ref connection._waitingCount);
            }
        }
    }
}
