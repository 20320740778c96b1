using DistDb.Data.Core;

namespace DistDb.Data.Calls;

/// <summary>A node's response to a <see cref="Call"/> that has failed. It has the members of the HTTP API's problem details.</summary>
/// <param name="Code">The stable error code, such as <c>constraint</c>.</param>
/// <param name="Status">The HTTP status that belongs to the code.</param>
/// <param name="Detail">What happened, and what to do.</param>
internal sealed record CallError(string Code, int Status, string Detail)
{
    /// <summary>SQLite's extended result code, or 0.</summary>
    public int SqliteCode { get; init; }

    /// <summary>The position of the failed statement, from 0; null if the whole call has failed, or has only one.</summary>
    public int? Statement { get; init; }

    /// <summary>The connection's new counters; null if they are unchanged.</summary>
    public SessionCounters? Counters { get; init; }

    /// <summary>The master's address if the call must go to the master; otherwise null.</summary>
    public string? Master { get; init; }

    /// <summary>The nodes of the cluster that the database has moved to, separated by commas; otherwise null.</summary>
    public string? Address { get; init; }

    /// <summary>
    /// The state of the transaction: <c>open</c>, <c>rolled_back</c>, <c>committed</c>, <c>unknown</c>; null if the call did not reach one.
    /// </summary>
    public string? TransactionState { get; init; }

    /// <summary>The id of the transaction that the call has begun, or null.</summary>
    public string? Transaction { get; init; }

    /// <inheritdoc cref="Answer.Point"/>
    public ResumePoint? Point { get; init; }
}
