namespace DistDb.Node.Raft;

/// <summary>Limits and timeouts of the core. Times are in ticks, whose length the owner defines.</summary>
internal sealed record RaftOptions
{
    /// <summary>The longest interval between a leader's messages to a follower. Default 5 (50 ms with ticks of 10 ms).</summary>
    public int HeartbeatTicks { get; init; } = 5;

    /// <summary>
    /// Shortest election timeout. Also how long votes are refused after a message from a leader, and how long a leader continues without a
    /// majority. Default 30: six heartbeats, so that two lost ones have no effect. Without a known leader, a node requests pre-votes, which
    /// depose no leader, after a random time between one heartbeat and this timeout.
    /// </summary>
    public int ElectionTimeoutTicksMin { get; init; } = 30;

    /// <summary>Longest election timeout (exclusive). Timeouts are random, so that split votes are rare (Raft §9.3). Default 60.</summary>
    public int ElectionTimeoutTicksMax { get; init; } = 60;

    /// <summary>
    /// An election uses the next term plus a random number below this. A node whose disk returned to an earlier state no longer knows in
    /// which terms it voted; with random terms, two elections hardly ever use the same one. Default 65,536.
    /// </summary>
    public int TermGapMax { get; init; } = 1 << 16;

    /// <summary>
    /// Maximum size of the entry data in a message, in bytes; a single entry may exceed it. Default 256 KiB: with the window, at most 16
    /// MiB in flight to each follower.
    /// </summary>
    public int AppendBytesMax { get; init; } = 256 << 10;

    /// <summary>
    /// Maximum number of messages with entries in flight to each follower. Default 64: with this window, a loopback link was saturated in
    /// measurements.
    /// </summary>
    public int InflightMessagesMax { get; init; } = 64;
}
