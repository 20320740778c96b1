using DistDb.Node.Raft;

namespace DistDb.Node.Transport;

/// <summary>
/// A message about comparing replicas (docs/design/integrity.md). Content in bytes has the encoding of the layer that sends it.
/// </summary>
internal abstract record VerificationMessage : PeerMessage;

/// <summary>Asks the leader for a verification of all databases. Repeated until its result arrives.</summary>
/// <param name="After">The verification must begin after this entry.</param>
internal sealed record VerificationRequest(LogIndex After) : VerificationMessage;

/// <summary>The result of a verification, or of a single database, from the coordinator to all members.</summary>
internal sealed record VerificationNotice(ReadOnlyMemory<byte> Result) : VerificationMessage;

/// <summary>Asks a node for its reports about the databases of a comparison. Repeated until the node has replied.</summary>
/// <param name="Database">The database, if it is the only one; otherwise null.</param>
internal sealed record ComparisonRequest(LogIndex Index, string? Database) : VerificationMessage;

/// <summary>How far a node has come with a comparison.</summary>
internal enum ComparisonStage : byte
{
    /// <summary>It has not applied the entry yet.</summary>
    Behind,

    /// <summary>It is reading the databases.</summary>
    Reading,

    /// <summary>The reply has its reports.</summary>
    Done,

    /// <summary>It cannot take part.</summary>
    Unable,
}

/// <summary>The response to <see cref="ComparisonRequest"/>.</summary>
internal sealed record ComparisonReply(LogIndex Index, ComparisonStage Stage) : VerificationMessage
{
    /// <summary>A hash for each database, if the node is done.</summary>
    public ReadOnlyMemory<byte> Reports { get; init; }

    /// <summary>Why the node cannot take part, as a clause; otherwise null.</summary>
    public string? Problem { get; init; }

    /// <summary>The digests of thousands of tables would delay heartbeats.</summary>
    public override bool IsBulky => Reports.Length > BulkyBytes;
}

/// <summary>The coordinator needs nothing more about the comparison at an entry.</summary>
internal sealed record ComparisonEnd(LogIndex Index) : VerificationMessage;
