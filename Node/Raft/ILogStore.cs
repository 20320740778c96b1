namespace DistDb.Node.Raft;

/// <summary>
/// Read access to the entries on disk for the core. The owner writes them (see <see cref="Ready"/>) before it calls
/// <see cref="RaftNode.Advance"/>; the core never writes.
/// </summary>
internal interface ILogStore
{
    /// <summary>
    /// The position before the first entry on disk: zero if the log is complete, otherwise the last compacted entry, whose effects are in a
    /// snapshot.
    /// </summary>
    LogIndex BaseIndex { get; }

    /// <summary>The newest configuration at or before <see cref="BaseIndex"/>; null if there is none.</summary>
    Membership? BaseMembership { get; }

    /// <summary>The last position on disk; <see cref="BaseIndex"/> if there are no entries.</summary>
    LogIndex LastIndex { get; }

    /// <summary>
    /// The term at a position from <see cref="BaseIndex"/> (whose term is kept; zero at zero) to <see cref="LastIndex"/>.
    /// </summary>
    /// <exception cref="ArgumentOutOfRangeException">There is no such entry.</exception>
    Term TermAt(LogIndex index);

    /// <summary>
    /// The entries of [<paramref name="from"/>, <paramref name="to"/>] (inclusive) until their data exceeds <paramref name="bytesMax"/>; at
    /// least one.
    /// </summary>
    /// <exception cref="ArgumentOutOfRangeException">The range is not within the log.</exception>
    IReadOnlyList<Entry> Read(LogIndex from, LogIndex to, int bytesMax);

    /// <summary>
    /// The configuration entries after <see cref="BaseIndex"/>, in order. Called when the core starts and after a snapshot is installed.
    /// </summary>
    IReadOnlyList<Entry> ReadConfigurations();
}
