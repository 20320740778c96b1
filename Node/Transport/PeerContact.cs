namespace DistDb.Node.Transport;

/// <summary>What this process knows about another node from its connections. Kept when they are closed. Thread safe.</summary>
internal sealed class PeerContact
{
    private readonly Lock _lock = new();
    private volatile PeerIdentity? _identity;
    private volatile PartCounts _parts = PartCounts.None;
    private long _frameCount;
    private long _heardAtTicks;

    /// <summary>The identity from the latest successful handshake, in either direction.</summary>
    public PeerIdentity? Identity
    {
        get => _identity;
        set => _identity = value;
    }

    /// <summary>The number of received frames and parts of frames, without bulky ones. Increases as long as the node is sending.</summary>
    public long SignCount => Volatile.Read(ref _frameCount) + _parts.Ordinary;

    /// <summary>The number of received parts of frames, without the last part of each frame.</summary>
    public PartCounts Parts => _parts;

    /// <summary>When the last complete frame that is not bulky was received.</summary>
    public DateTimeOffset? LastReceivedAt =>
        Volatile.Read(ref _heardAtTicks) is > 0 and var ticks ? new DateTimeOffset(ticks, TimeSpan.Zero) : null;

    /// <summary>Records a complete frame that is not bulky.</summary>
    public void Receive()
    {
        Volatile.Write(ref _heardAtTicks, DateTime.UtcNow.Ticks);
        Interlocked.Increment(ref _frameCount);
    }

    /// <summary>Records a part of a frame that is not the last one.</summary>
    /// <param name="frame">The frame's content so far.</param>
    public void ReceivePart(ReadOnlySpan<byte> frame, bool isBulk)
    {
        var term = PeerMessageCodec.PeekEntriesTerm(frame);
        lock (_lock)
        {
            _parts = new(
                _parts.Ordinary + (isBulk ? 0 : 1),
                _parts.Entries + (term is null ? 0 : 1),
                term ?? _parts.EntriesTerm,
                _parts.Snapshots + (PeerMessageCodec.BeginsWithSnapshot(frame) ? 1 : 0)
            );
        }
    }
}
