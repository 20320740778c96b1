using System.Diagnostics.CodeAnalysis;
using System.Net.WebSockets;
using System.Runtime.CompilerServices;

namespace DistDb.Data.Calls;

/// <summary>Receives the frames of one end of a connection. Its methods are called one at a time.</summary>
internal interface IFrameReceiver
{
    /// <summary>Whether <see cref="OnReadAsync"/> must be called before the next frame, even if that has arrived.</summary>
    bool NeedsPause => false;

    /// <summary>Handles a frame without blocking. The payload is valid only until it returns.</summary>
    /// <exception cref="InvalidDataException">The frame is malformed.</exception>
    void Receive(Frame frame);

    /// <summary>Called after each read of the socket. The next one waits for the result.</summary>
    ValueTask OnReadAsync();

    /// <summary>Returns what the frames since the last call have left to do, or null. That work may block, and must not throw.</summary>
    IThreadPoolWorkItem? TakeWork() => null;
}

/// <summary>Reads frames from a WebSocket, whose binary messages together are one stream of bytes.</summary>
internal static class FrameReader
{
    /// <summary>Most connections never need more. The buffer grows for the others.</summary>
    private const int InitialBytes = 4096;

    /// <summary>Reads until the other side closes the connection.</summary>
    /// <exception cref="InvalidDataException">A frame is malformed.</exception>
    /// <exception cref="Exception">The connection was lost; see <see cref="IsLoss"/>.</exception>
    public static async Task RunAsync(WebSocket socket, IFrameReceiver receiver)
    {
        var (buffer, count) = (new byte[InitialBytes], 0);
        while (true)
        {
            var read = await new ReadWhileWorking(socket, buffer.AsMemory(count), receiver.TakeWork());
            if (read.MessageType == WebSocketMessageType.Close)
            {
                return;
            }

            count += read.MessageType == WebSocketMessageType.Binary ? read.Count : throw new InvalidDataException("A message is text.");
            if (count == buffer.Length && buffer.Length < Frame.HeaderBytes + Frame.PayloadBytesMax)
            {
                Array.Resize(ref buffer, Frame.HeaderBytes + Frame.PayloadBytesMax);
            }

            do
            {
                count = Dispatch(buffer.AsSpan(0, count), receiver);
                await receiver.OnReadAsync().ConfigureAwait(false);
            } while (Frame.TryRead(buffer.AsSpan(0, count), out _));
        }
    }

    /// <summary>Whether an exception of a WebSocket means that its connection was lost or aborted.</summary>
    public static bool IsLoss(Exception e) =>
        e is WebSocketException or IOException or OperationCanceledException or ObjectDisposedException;

    /// <returns>The number of remaining bytes, which were moved to the beginning.</returns>
    private static int Dispatch(Span<byte> bytes, IFrameReceiver receiver)
    {
        var rest = bytes;
        while (!receiver.NeedsPause && Frame.TryRead(rest, out var frame))
        {
            receiver.Receive(frame);
            rest = rest[(Frame.HeaderBytes + frame.Payload.Length)..];
        }

        rest.CopyTo(bytes);
        return rest.Length;
    }

    /// <summary>
    /// Begins the next read, and then does some work on the current thread. A switch to another thread would cost more than a short query.
    /// If the work takes long, the loop continues on another thread as soon as data arrives, so it never delays later frames.
    /// </summary>
    private readonly struct ReadWhileWorking : ICriticalNotifyCompletion
    {
        private readonly ConfiguredValueTaskAwaitable<ValueWebSocketReceiveResult>.ConfiguredValueTaskAwaiter _read;
        private readonly IThreadPoolWorkItem? _work;

        [SuppressMessage("Reliability", "CA2012", Justification = "This awaiter consumes the task exactly once.")]
        public ReadWhileWorking(WebSocket socket, Memory<byte> buffer, IThreadPoolWorkItem? work)
        {
            _work = work;
            _read = ReceiveAsync(socket, buffer).ConfigureAwait(false).GetAwaiter();
        }

        public bool IsCompleted => _work is null && _read.IsCompleted;

        public ReadWhileWorking GetAwaiter() => this;

        public ValueWebSocketReceiveResult GetResult() => _read.GetResult();

        public void OnCompleted(Action continuation) => UnsafeOnCompleted(continuation);

        public void UnsafeOnCompleted(Action continuation)
        {
            var work = _work;
            _read.UnsafeOnCompleted(continuation);
            work?.Execute();
        }

        /// <summary>The work must also be done if the socket has just been closed.</summary>
        private static ValueTask<ValueWebSocketReceiveResult> ReceiveAsync(WebSocket socket, Memory<byte> buffer)
        {
            try
            {
                return socket.ReceiveAsync(buffer, CancellationToken.None);
            }
            catch (Exception e) when (IsLoss(e))
            {
                return ValueTask.FromException<ValueWebSocketReceiveResult>(e);
            }
        }
    }
}
