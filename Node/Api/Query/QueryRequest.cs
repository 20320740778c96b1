using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Commands;
using DistDb.Node.Requests.Reads;

namespace DistDb.Node.Api.Query;

/// <summary>A parsed request to <c>POST /query</c>.</summary>
internal sealed record QueryRequest
{
    /// <summary>The command's name.</summary>
    public CommandKind Command { get; init; } = CommandKind.Query;

    /// <summary>Whether to try it as a query on this node first: for <c>query</c>, <c>search</c> and <c>run</c>.</summary>
    public required bool IsQuery { get; init; }

    /// <summary>The statements; empty if there is an <see cref="Operation"/>.</summary>
    public required IReadOnlyList<Statement> Statements { get; init; }

    public required bool IsTransaction { get; init; }

    /// <summary>Whether to combine the results of several statements, because the client sent a single command.</summary>
    public bool CombinesResults { get; init; }

    /// <summary>The database operation to execute instead of statements, or null.</summary>
    public Operation? Operation { get; init; }

    /// <summary>The database for the statements.</summary>
    public DatabaseName Database { get; init; } = DatabaseName.Main;

    /// <summary>Whether foreign keys are not enforced during the request.</summary>
    public bool WithoutForeignKeys { get; init; }

    /// <summary>The counters of the client's connection; null if it has none.</summary>
    public SessionCounters? Counters { get; init; }

    /// <summary>The idempotency key, or null.</summary>
    public string? Id { get; init; }

    /// <summary>Whether the client does not wait for the result of the write.</summary>
    public bool IsDetached { get; init; }

    /// <summary>Whether a write of rows may wait in the outbox.</summary>
    public bool IsOffline { get; init; }

    /// <summary>How current the data of a read must be.</summary>
    public ReadConsistency Consistency { get; init; }

    /// <summary>The client's timeout; null for the node's default.</summary>
    public TimeSpan? Timeout { get; init; }

    /// <summary>Maximum number of rows of a read, from 1; null for no limit.</summary>
    public long? RowsMax { get; init; }
}
