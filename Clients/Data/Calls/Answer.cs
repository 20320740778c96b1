using DistDb.Data.Core;

namespace DistDb.Data.Calls;

/// <summary>What a client needs to take its transaction to another node, apart from its calls (docs/design/transactions.md).</summary>
/// <param name="Ticket">A signed text that only nodes understand.</param>
/// <param name="Digest">A digest of all results of the transaction so far.</param>
internal sealed record ResumePoint(string Ticket, ulong Digest);

/// <summary>A node's response to a <see cref="Call"/> that has succeeded.</summary>
/// <param name="Results">One for each statement.</param>
/// <param name="Index">The log index that it reflects.</param>
internal sealed record Answer(IReadOnlyList<StatementResult> Results, long Index)
{
    /// <summary>The connection's new counters; null if they are unchanged.</summary>
    public SessionCounters? Counters { get; init; }

    /// <summary>The rows that triggers and foreign keys have changed. On the wire, this is the total of <see cref="Counters"/>.</summary>
    public long IndirectRows { get; init; }

    /// <summary>Whether it is the result of an offline write that is not committed.</summary>
    public bool IsTentative { get; init; }

    /// <summary>Whether further rows of its only result follow.</summary>
    public bool HasMoreRows { get; init; }

    /// <summary>The id of the transaction that the call has begun, or null.</summary>
    public string? Transaction { get; init; }

    /// <summary>Null unless its transaction is open, is <see cref="CallOptions.Resumable"/>, and can still be resumed.</summary>
    public ResumePoint? Point { get; init; }

    /// <summary>The address to which the provider has sent the call. Nodes do not set it.</summary>
    public Uri? Server { get; set; }

    /// <summary>The id of the node that responds.</summary>
    public int Node { get; init; }

    /// <summary>The id of its leader; null if it knows none.</summary>
    public int? Leader { get; init; }
}
