namespace DistDb.Node.Raft;

/// <summary>
/// Work for the owner, in this order:
/// <list type="number">
/// <item>send <see cref="MessagesBeforeSync"/>, which do not depend on unwritten data: a leader sends entries while its own disk writes
/// them (thesis §10.2.1);</item>
/// <item>write <see cref="HardState"/> and <see cref="Entries"/> and wait until they are on disk; if that fails, stop permanently;</item>
/// <item>send <see cref="Messages"/>, which depend on the data just written;</item>
/// <item>call <see cref="RaftNode.Advance"/>;</item>
/// <item>apply the log up to <see cref="CommitIndex"/> at any time, and answer the <see cref="Reads"/> whose index is applied. Entries
/// that were written earlier need not wait for the other steps.</item>
/// </list>
/// </summary>
internal sealed record Ready
{
    /// <summary>The state to write, or null if it has not changed.</summary>
    public required HardState? HardState { get; init; }

    /// <summary>The entries to write. They replace everything on disk from the first one's index on.</summary>
    public required IReadOnlyList<Entry> Entries { get; init; }

    public required IReadOnlyList<Message> MessagesBeforeSync { get; init; }

    public required IReadOnlyList<Message> Messages { get; init; }

    /// <summary>All entries up to this one are committed permanently.</summary>
    public required LogIndex CommitIndex { get; init; }

    /// <summary>Confirmed reads. Each may be answered once its index is applied.</summary>
    public required IReadOnlyList<ReadState> Reads { get; init; }

    /// <summary>
    /// Set if the leader has compacted the entries that this node needs next: fetch a snapshot that includes at least this index, then call
    /// <see cref="RaftNode.SnapshotInstalled"/>. Repeated until then; otherwise null.
    /// </summary>
    public required LogIndex? SnapshotWanted { get; init; }

    /// <summary>Messages that were ignored because no correct node sends them.</summary>
    public required IReadOnlyList<Refusal> Refusals { get; init; }

    /// <summary>Whether there is data to write to disk.</summary>
    public bool MustSync => HardState is not null || Entries.Count > 0;
}

/// <summary>A message that was ignored because no correct node sends it.</summary>
/// <param name="Reason">The defect, as a clause.</param>
internal sealed record Refusal(NodeId Peer, string Reason);

/// <summary>A confirmed read.</summary>
/// <param name="Context">The value passed to <see cref="RaftNode.RequestRead"/>.</param>
/// <param name="Index">The index that must be applied before reading.</param>
/// <param name="IsLease">Whether this node has a lease, which counts from its request (<see cref="LeaseHolders"/>).</param>
internal readonly record struct ReadState(long Context, LogIndex Index, bool IsLease = false);
