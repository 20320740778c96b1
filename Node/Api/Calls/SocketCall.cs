using System.Diagnostics.CodeAnalysis;
using DistDb.Data.Calls;
using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Commands;

namespace DistDb.Node.Api.Calls;

/// <summary>An admitted call of a <see cref="CallSocket"/>: it collects and decodes the call's frames, and encodes its results.</summary>
/// <param name="number">The client's number for it.</param>
/// <param name="running">Disposed when it ends.</param>
[SuppressMessage("Design", "CA1001", Justification = "A long message only returns its array to a pool, after it was decoded.")]
internal sealed class SocketCall(CallSocket socket, uint number, RunningCall running) : ICallOutput, IThreadPoolWorkItem
{
    private readonly long _arrivedAtMs = Environment.TickCount64;

    // A long call while it is incomplete. The thread that takes it out must begin or end the call.
    private MessageBuffer? _upload;
    private MessageBuffer? _uploaded;
    private Call? _call;
    private CallError? _error;
    private volatile bool _isInGroup;

    public uint Number => number;

    public RunningCall Running => running;

    /// <summary>How long it has been arriving; null if it is complete.</summary>
    public TimeSpan? UploadTime => _upload is null ? null : TimeSpan.FromMilliseconds(Environment.TickCount64 - _arrivedAtMs);

    /// <summary>Prepares for the frames of a long call.</summary>
    public void Expect(int bytes) => _upload = new(bytes);

    /// <summary>Adds a piece of a long call. It is ignored if the call has just been ended.</summary>
    /// <exception cref="InvalidDataException">The call is longer than announced.</exception>
    public void Add(ReadOnlySpan<byte> piece) => _upload?.Add(piece);

    /// <summary>Adds the last piece of a long call, and begins that on another thread, because its decoding takes a while.</summary>
    /// <inheritdoc cref="Add" path="/exception"/>
    public void Complete(ReadOnlySpan<byte> piece)
    {
        Add(piece);
        if (Interlocked.Exchange(ref _upload, null) is { } whole)
        {
            _uploaded = whole;
            ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
        }
    }

    /// <summary>Reserves the memory for a call's values, and decodes it.</summary>
    /// <returns>False if it was rejected, and has ended.</returns>
    public bool TryDecode(ReadOnlySpan<byte> message)
    {
        try
        {
            RequestBody.ReserveValues(running.Memory, CallCodec.ItemCountOf(message), message.Length);
            _call = CallCodec.ReadCall(message);
            return true;
        }
        catch (RequestRejectedException e)
        {
            socket.Reject(number, socket.Calls.Reject(e.Failure));
        }
        catch (InvalidDataException e)
        {
            socket.Break(e);
        }

        End();
        return false;
    }

    /// <summary>Stops it. Thread safe.</summary>
    /// <param name="error">For the client if the call is incomplete; null for none.</param>
    public void Cancel(Failure? error = null)
    {
        // The message is left to the garbage collector, because the reading thread may be adding a piece.
        if (Interlocked.Exchange(ref _upload, null) is not null)
        {
            if (error is not null)
            {
                socket.Reject(number, socket.Calls.Reject(error));
            }

            End();
        }
        else if (error is null)
        {
            running.Cancel();
        }
    }

    /// <summary>Begins it on this thread. The group flushes what it sends until this method returns.</summary>
    public void BeginInGroup()
    {
        _isInGroup = true;
        Execute();
        _isInGroup = false;
    }

    /// <summary>Begins it on this thread.</summary>
    public void Execute()
    {
        using (var whole = Interlocked.Exchange(ref _uploaded, null))
        {
            if (whole is not null && !TryDecode(whole.Bytes))
            {
                return;
            }
        }

        _ = ServeAsync();
    }

    ValueTask ICallOutput.SendAsync(Answer answer, CancellationToken cancellation)
    {
        var message = new WireWriter();
        CallCodec.Write(message, answer);

        // This copy of the rows lasts until the client has read it. It is sent even without a reservation: a write may be committed.
        return message.Capacity > Frame.PayloadBytesMax && running.Memory.TryGrowForRead(message.Capacity)
            ? SendReservedAsync()
            : SendAsync(FrameKind.Answer, message.Written, cancellation);

        async ValueTask SendReservedAsync()
        {
            await SendAsync(FrameKind.Answer, message.Written, cancellation);
            running.Memory.Shrink(message.Capacity);
        }
    }

    ValueTask ICallOutput.SendAsync(ReadOnlyMemory<byte> rows, bool isLast, CancellationToken cancellation) =>
        SendAsync(isLast ? FrameKind.LastRows : FrameKind.Rows, rows, cancellation);

    void ICallOutput.Fail(CallError error) => _error = error;

    private async Task ServeAsync()
    {
        try
        {
            await socket.Calls.ServeAsync(_call!, running, this);
            if (_error is not null)
            {
                // Like an answer, it keeps the call's place until there is room. Otherwise unread errors would need memory without a limit.
                var message = new WireWriter();
                CallCodec.Write(message, _error);
                await SendAsync(FrameKind.Error, message.Written, CancellationToken.None);
            }
        }
        finally
        {
            End();
        }
    }

    private async ValueTask SendAsync(FrameKind kind, ReadOnlyMemory<byte> message, CancellationToken cancellation)
    {
        await socket.Writer.WriteAsync(kind, number, message, cancellation);
        Flush();
    }

    private void Flush()
    {
        if (_isInGroup)
        {
            return;
        }

        if (socket.CallCount > 1)
        {
            socket.Writer.FlushSoon();
        }
        else
        {
            socket.Writer.Flush();
        }
    }

    private void End()
    {
        socket.Remove(this);
        running.Dispose();
    }
}
