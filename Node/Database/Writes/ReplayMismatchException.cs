using DistDb.Node.Commands;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// A write from the log had a different effect here than its leader recorded. Either this node's file is wrong or the leader's was. A
/// single node cannot tell which.
/// </summary>
/// <param name="message">The difference, for operators.</param>
/// <param name="entry">The log entry; it was not committed here.</param>
/// <param name="ordinal">The write's position in the entry, from 0.</param>
/// <param name="effect">The <see cref="EffectDigest"/> of the effect on this node; never 0.</param>
internal sealed class ReplayMismatchException(string message, long entry, int ordinal, ulong effect) : Exception(message)
{
    /// <summary>
    /// If SQLite rejected the commit of a database: the error for clients whose writes to it are in the entry. Null if the write itself
    /// differed.
    /// </summary>
    public Failure? CommitFailure { get; init; }

    /// <summary>
    /// Whether the difference needs no damaged file as its explanation: the write uses a SQLite extension, whose results may depend on the
    /// machine, or it has had two different results on this node's file.
    /// </summary>
    public bool MayBeNonDeterministic { get; set; }

    /// <summary>The database file in which the write differed; null if SQLite rejected the commit.</summary>
    public string? Path { get; init; }

    public long Entry { get; } = entry;

    public int Ordinal { get; } = ordinal;

    public ulong Effect { get; } = effect;
}
