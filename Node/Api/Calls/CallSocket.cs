using System.Collections.Concurrent;
using System.Net.WebSockets;
using DistDb.Data.Calls;
using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Commands;

namespace DistDb.Node.Api.Calls;

/// <summary>
/// The node's end of a WebSocket connection from the .NET provider (docs/design/dotnet.md). When the connection closes, its running calls
/// are cancelled, but its transactions remain open.
/// </summary>
internal sealed partial class CallSocket(WebSocket socket, CallEndpoint endpoint, ConnectedClient client) : IFrameReceiver
{
    /// <summary>A connection without calls is closed after two minutes, like one for HTTP.</summary>
    private const int IdleTicksMax = 120;

    /// <summary>
    /// A node that is not ready for longer than an election asks its clients to connect again. A load balancer chooses a node only for new
    /// connections, so its clients would otherwise get old rows and <c>no_quorum</c> for as long as this node is cut off.
    /// </summary>
    private const int UnreadyTicksMax = 3;

    /// <summary>A client has this long to close the connection after the node has asked for that, and its calls have ended.</summary>
    private const int ClosingTicksMax = 2;

    /// <summary>
    /// A client has this long to read a frame, or its last answers after its token has ended. Otherwise it could keep the memory of its
    /// results for hours. The limit is generous, because all callers of the client's process would lose their connection.
    /// </summary>
    private const int StalledTicksMax = 30;

    /// <summary>
    /// After this many rejected or cancelled calls, other work gets the thread. One read can have thousands, and no limit counts them.
    /// </summary>
    private const int RejectedAtOnceMax = 8;

    private static readonly TimeSpan _tick = TimeSpan.FromSeconds(1);

    private readonly ConcurrentDictionary<uint, SocketCall> _calls = [];
    private int _callCount;
    private int _rejectedCount;
    private bool _hadCalls;
    private bool _isClosing;
    private string? _fault;

    // The calls of the current read. Only the reading loop uses this.
    private CallGroup? _group;

    public FrameWriter Writer { get; } = new(socket);

    public CallService Calls => endpoint.Calls;

    /// <summary>The number of calls that have not ended.</summary>
    public int CallCount => Volatile.Read(ref _callCount);

    public bool NeedsPause => Volatile.Read(ref _rejectedCount) >= RejectedAtOnceMax;

    /// <summary>Serves calls until the connection ends.</summary>
    /// <param name="closing">Asks the client to use another connection, because the node stops.</param>
    public async Task RunAsync(CancellationToken closing)
    {
        using var timer = new PeriodicTimer(_tick);
        using var stopping = closing.Register(AskToClose);
        var watching = WatchAsync(timer);
        try
        {
            await FrameReader.RunAsync(socket, this);
        }
        catch (InvalidDataException e)
        {
            Break(e);
        }
        catch (Exception e) when (FrameReader.IsLoss(e))
        {
            // Clients may disconnect at any time.
        }
        finally
        {
            foreach (var (_, call) in _calls)
            {
                call.Cancel();
            }

            // These have not begun. They only give their places back.
            _group?.Disperse();
            timer.Dispose();
        }

        await Task.WhenAll(watching, Writer.CloseAsync(_fault));
    }

    /// <summary>Closes the connection because of a malformed frame. Thread safe.</summary>
    public void Break(InvalidDataException fault)
    {
        if (Interlocked.CompareExchange(ref _fault, fault.Message, null) is null)
        {
            LogMalformed(endpoint.Logger, fault.Message);
            _ = Writer.CloseAsync(fault.Message);
        }
    }

    /// <summary>Sends the short error of a call that was not executed, without waiting for room. Thread safe.</summary>
    public void Reject(uint call, CallError error)
    {
        var message = new WireWriter();
        CallCodec.Write(message, error);
        Writer.Post(new(FrameKind.Error, call, message.Written.Span));
        Writer.FlushSoon();
        Interlocked.Increment(ref _rejectedCount);
    }

    /// <summary>Removes a call that has ended. Thread safe.</summary>
    public void Remove(SocketCall call)
    {
        _calls.TryRemove(call.Number, out _);
        Interlocked.Decrement(ref _callCount);
    }

    void IFrameReceiver.Receive(Frame frame)
    {
        // Frames of an unknown call were sent before the client has learned of its end.
        var call = _fault is null ? _calls.GetValueOrDefault(frame.Call) : throw new InvalidDataException(_fault);
        switch (frame.Kind)
        {
            case FrameKind.Call when call is null:
                if (Admit(frame.Call, frame.Payload.Length) is { } admitted && admitted.TryDecode(frame.Payload))
                {
                    (_group ??= new(Writer)).Add(admitted);
                }

                break;
            case FrameKind.Long when call is null:
                Admit(frame.Call, frame.ByteCount)?.Expect(frame.ByteCount);
                break;
            case FrameKind.Part:
                call?.Add(frame.Payload);
                break;
            case FrameKind.CallEnd:
                call?.Complete(frame.Payload);
                break;
            case FrameKind.Credit:
                call?.Running.Grant(frame.ByteCount);
                break;
            case FrameKind.Cancel:
                call?.Cancel();

                // A cancelled upload gives its place back at once, so the limit of requests never ends a flood of them.
                Interlocked.Increment(ref _rejectedCount);
                break;
            default:
                throw frame.Unexpected();
        }
    }

    async ValueTask IFrameReceiver.OnReadAsync()
    {
        if (NeedsPause)
        {
            _rejectedCount = 0;
            Interlocked.Exchange(ref _group, null)?.Disperse();
            await Task.Yield();
        }

        if (Writer.IsOverfull)
        {
            // Rejections do not wait for room. So a client that sends calls, but reads nothing, must be stopped here.
            Interlocked.Exchange(ref _group, null)?.Disperse();
            await Writer.WriteAsync(FrameKind.Alive, 0, default, CancellationToken.None);
            Writer.Flush();
        }
    }

    IThreadPoolWorkItem? IFrameReceiver.TakeWork() => Interlocked.Exchange(ref _group, null);

    /// <returns>Null if the call was rejected.</returns>
    private SocketCall? Admit(uint number, int bytes)
    {
        var (access, refusal) = client.Authorize();
        try
        {
            if (access is not null)
            {
                var call = _calls[number] = new(this, number, endpoint.Admission.Admit(access, client.ShownToken, bytes));
                Interlocked.Increment(ref _callCount);
                Volatile.Write(ref _hadCalls, true);
                return call;
            }
        }
        catch (RequestRejectedException e)
        {
            refusal = e.Failure;
        }

        Reject(number, Calls.Reject(refusal!, client));
        return null;
    }

    private void AskToClose()
    {
        if (!Interlocked.Exchange(ref _isClosing, true))
        {
            Writer.Post(new(FrameKind.Closing, 0, []));
            Writer.Flush();
        }
    }

    /// <summary>Shows the client that the node is alive, and ends what waits for the client for too long.</summary>
    private async Task WatchAsync(PeriodicTimer timer)
    {
        var (idleTicks, closingTicks, rejectedTicks, unreadyTicks) = (0, 0, 0, 0);
        while (await timer.WaitForNextTickAsync())
        {
            var isSending = !Writer.IsIdle;
            var isBusy = Interlocked.Exchange(ref _hadCalls, false) | CallCount > 0 | isSending;
            (idleTicks, closingTicks) = isBusy ? (0, 0) : (idleTicks + 1, closingTicks + (_isClosing ? 1 : 0));
            if (isBusy && Writer.TryWrite(FrameKind.Alive, 0, []))
            {
                Writer.Flush();
            }

            foreach (var (_, call) in _calls.Where(entry => entry.Value.UploadTime > endpoint.Admission.UploadTimeout))
            {
                call.Cancel(RequestBody.TimedOut);
            }

            rejectedTicks = client.Authorize().Refusal is { Code: FailureCode.Unauthorized } ? rejectedTicks + 1 : 0;
            unreadyTicks = endpoint.IsNodeReady ? 0 : unreadyTicks + 1;
            var isStalled = Math.Max(isSending ? rejectedTicks : 0, Writer.LongestWait / _tick) >= StalledTicksMax;
            if (isStalled || closingTicks >= ClosingTicksMax || _fault is not null)
            {
                socket.Abort();
            }
            else if (idleTicks >= IdleTicksMax || rejectedTicks > 0 || unreadyTicks >= UnreadyTicksMax)
            {
                AskToClose();
            }
        }
    }

    [LoggerMessage(EventId = 521, Level = LogLevel.Debug, Message = "Closed a client connection after a malformed frame: {Reason}")]
    private static partial void LogMalformed(ILogger logger, string reason);
}
