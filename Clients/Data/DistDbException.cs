using System.Data.Common;
using DistDb.Data.Core;

namespace DistDb.Data;

/// <summary>A node rejected a request, or no node responded. The message says what happened, what was kept and what to do.</summary>
public sealed class DistDbException : DbException
{
    /// <summary>The <see cref="Code"/> if no node could be reached or the connection was lost.</summary>
    public const string Unreachable = "unreachable";

    internal DistDbException(string message, string code, bool isTransient, DistDbOutcome outcome, Exception? inner = null)
        : base(message, inner)
    {
        Code = code;
        IsTransient = isTransient;
        Outcome = outcome;
    }

    /// <inheritdoc/>
    public override string Message => Advice is null ? base.Message : $"{base.Message.TrimEnd('.')}. {Advice}";

    /// <summary>
    /// The server's stable error code, such as <c>constraint</c>, <c>sql_error</c>, <c>no_quorum</c>, <c>transaction_lost</c>,
    /// <c>timeout</c>; or <see cref="Unreachable"/>.
    /// </summary>
    public string Code { get; }

    /// <summary>
    /// Whether a retry of the statement, or of the whole transaction, may succeed soon. Always false if the <see cref="Outcome"/> is
    /// unknown, because a retry could execute it twice.
    /// </summary>
    public override bool IsTransient { get; }

    /// <summary>Whether the request may have been executed despite the error.</summary>
    public DistDbOutcome Outcome { get; }

    /// <summary>SQLite's extended result code, or 0 if the error does not come from SQLite.</summary>
    public int SqliteExtendedErrorCode { get; internal init; }

    /// <summary>SQLite's primary result code, such as 19 for a constraint, or 0.</summary>
    public int SqliteErrorCode => SqliteExtendedErrorCode & 0xff;

    /// <summary>Index, from 0, of the failed statement in its command or batch; null if a whole request failed.</summary>
    public int? Statement { get; internal set; }

    /// <summary>The address of the node that reported the error or could not be reached; null if no node was contacted.</summary>
    public Uri? Server { get; internal init; }

    /// <summary>The idempotency key of the write; null for reads and transactions.</summary>
    public string? WriteId { get; internal init; }

    /// <summary>If the <see cref="Code"/> is <c>moved</c>, the nodes that have the database now, separated by commas.</summary>
    public string? MovedTo { get; internal init; }

    /// <summary>The HTTP status that belongs to the <see cref="Code"/>; 0 if no node responded.</summary>
    public int HttpStatus { get; internal init; }

    /// <summary>The failure of the attempt that is reported; null if the provider has found the error itself.</summary>
    internal NodeFailure? Failure { get; init; }

    /// <summary>Whether the call was not sent because of an <see cref="Outage"/>. It must not be retried automatically.</summary>
    internal bool IsRefusedInOutage { get; init; }

    /// <summary>A sentence that completes the node's message, or null.</summary>
    internal string? Advice { get; set; }

    /// <summary>The connection's new counters; null if they are unchanged.</summary>
    internal SessionCounters? Counters { get; init; }

    /// <summary>The id of a transaction that the request has begun on <see cref="Server"/>, and that is still open; or null.</summary>
    internal string? OpenTransaction { get; init; }

    /// <summary>The failed command of a batch.</summary>
    public new DistDbBatchCommand? BatchCommand { get; internal set; }

    /// <inheritdoc/>
    protected override DbBatchCommand? DbBatchCommand => BatchCommand;

    /// <summary>Creates the error for a statement that the client does not send, because its result would differ from SQLite's.</summary>
    internal static DistDbException Refusal(string message) =>
        new(message, ErrorCodes.Forbidden, isTransient: false, DistDbOutcome.NotDone) { SqliteExtendedErrorCode = 1 };
}
