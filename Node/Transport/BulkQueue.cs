using System.Threading.Channels;
using DistDb.Data.Core;

namespace DistDb.Node.Transport;

/// <summary>
/// The bulky messages to one node, from their sending until their receipt, each as a frame. Drops repetitions of them: senders repeat a
/// message after a fixed time, and a slow link would fill with copies. After the receipt, repetitions are dropped for as long as the
/// delivery took, because the response may be just as slow. Thread safe.
/// </summary>
/// <param name="bytesMax">Maximum size of the messages in transit; a single one may exceed it.</param>
internal sealed class BulkQueue(long bytesMax, TimeProvider time)
{
    private readonly Lock _lock = new();
    private readonly Channel<WireWriter> _unsent = Channel.CreateUnbounded<WireWriter>();
    private readonly Queue<(object Key, int Bytes, long AddedAt)> _inTransit = [];
    private readonly PriorityQueue<object, long> _delivered = new();

    // The keys of both queues.
    private readonly HashSet<object> _keys = [];
    private long _bytes;

    /// <summary>The frames to send, in order.</summary>
    public ChannelReader<WireWriter> Unsent => _unsent.Reader;

    /// <summary>Whether all messages have been delivered.</summary>
    public bool IsEmpty
    {
        get
        {
            lock (_lock)
            {
                return _inTransit.Count == 0;
            }
        }
    }

    /// <summary>Adds a message. Drops it if it is a repetition, or the queue is full.</summary>
    public void Add(PeerMessage message)
    {
        var key = message.GetTransferKey();
        ForgetDelivered();
        lock (_lock)
        {
            if (_keys.Contains(key))
            {
                return;
            }
        }

        var frame = new WireWriter();
        PeerFrames.Begin(frame);
        PeerMessageCodec.Write(frame, message);
        lock (_lock)
        {
            if ((_bytes == 0 || _bytes + frame.BytesWritten <= bytesMax) && _keys.Add(key))
            {
                _bytes += frame.BytesWritten;
                _inTransit.Enqueue((key, frame.BytesWritten, time.GetTimestamp()));
                _unsent.Writer.TryWrite(frame);
            }
        }
    }

    /// <summary>Records the receipt for the oldest message in transit.</summary>
    /// <exception cref="InvalidDataException">There is no such message.</exception>
    public void Confirm()
    {
        lock (_lock)
        {
            if (_inTransit.Count == 0)
            {
                throw new InvalidDataException("the peer confirmed a message that was not sent");
            }

            var (key, bytes, addedAt) = _inTransit.Dequeue();
            var now = time.GetTimestamp();
            _bytes -= bytes;
            _delivered.Enqueue(key, now + (now - addedAt));
        }
    }

    /// <summary>Drops all messages, because the connection has failed. Their repetitions are accepted again.</summary>
    public void Clear()
    {
        lock (_lock)
        {
            while (_unsent.Reader.TryRead(out _)) { }

            _inTransit.Clear();
            _delivered.Clear();
            _keys.Clear();
            _bytes = 0;
        }
    }

    /// <summary>Releases the keys of delivered messages that may be repeated again. A key can be as large as its message.</summary>
    public void ForgetDelivered()
    {
        lock (_lock)
        {
            while (_delivered.TryPeek(out _, out var until) && until <= time.GetTimestamp())
            {
                _keys.Remove(_delivered.Dequeue());
            }
        }
    }
}
