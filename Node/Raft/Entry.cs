namespace DistDb.Node.Raft;

/// <summary>The kind of a log entry.</summary>
internal enum EntryKind : byte
{
    /// <summary>A command of the application, opaque to the core.</summary>
    Command = 0,

    /// <summary>
    /// Empty. A leader appends one at the start of its term so that earlier entries can be committed (Raft §5.4.2, §8).
    /// </summary>
    NoOp = 1,

    /// <summary>The cluster's membership from this entry on, encoded by <see cref="MembershipCodec"/> (thesis §4.1).</summary>
    Configuration = 2,
}

/// <summary>A log entry. Once it is committed, its term and index identify it permanently.</summary>
/// <param name="Term">The term of the leader that created it.</param>
/// <param name="Kind">The kind of <paramref name="Data"/>.</param>
/// <param name="Data">The content; must not be modified.</param>
internal sealed record Entry(LogIndex Index, Term Term, EntryKind Kind, ReadOnlyMemory<byte> Data);
