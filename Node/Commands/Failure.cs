using DistDb.Data.Core;

namespace DistDb.Node.Commands;

/// <summary>Why a request failed. Each code has a stable name in the API and an HTTP status (see the Api directory).</summary>
internal enum FailureCode : byte
{
    /// <summary>The request is invalid and had no effect.</summary>
    BadRequest = 1,

    /// <summary>SQLite rejected the statement; nothing was changed.</summary>
    SqlError = 2,

    /// <summary>A constraint of the schema was violated; nothing was changed.</summary>
    Constraint = 3,

    /// <summary>This kind of statement is not allowed here, or the client's token does not permit it.</summary>
    Forbidden = 4,

    /// <summary>A schema change was sent to a node that is not the master.</summary>
    NotMaster = 5,

    /// <summary>The database does not exist.</summary>
    NoSuchDatabase = 6,

    /// <summary>A request, a value or a result exceeds its limit.</summary>
    TooLarge = 7,

    /// <summary>The request timed out; nothing was changed.</summary>
    Timeout = 8,

    /// <summary>Too many requests are waiting; this one had no effect.</summary>
    Overloaded = 9,

    /// <summary>No majority of nodes is reachable; the request had no effect.</summary>
    NoQuorum = 10,

    /// <summary>It is unknown whether the write was committed.</summary>
    OutcomeUnknown = 11,

    /// <summary>The idempotency key was already used for a different write.</summary>
    IdReused = 12,

    /// <summary>A client set a flag that only authenticated peers may set: that a write comes from the master or from the log.</summary>
    PrivilegedFlag = 13,

    /// <summary>The cluster's current state does not allow the request; nothing was changed.</summary>
    Conflict = 14,

    /// <summary>No member of the cluster has that id.</summary>
    NoSuchNode = 15,

    /// <summary>This node's copy of the data may be wrong and is being replaced; the request had no effect here.</summary>
    Repairing = 16,

    /// <summary>This node is not yet, or no longer, a member of the cluster; the request had no effect.</summary>
    NotReady = 17,

    /// <summary>The client did not send a valid token; the request had no effect.</summary>
    Unauthorized = 18,

    /// <summary>No token has that name.</summary>
    NoSuchToken = 19,

    /// <summary>
    /// The interactive transaction was lost before its commit, because a node failed or its database was replaced. It was rolled back.
    /// </summary>
    TransactionLost = 20,

    /// <summary>The interactive transaction was rolled back, because it was idle or open for too long.</summary>
    TransactionTimeout = 21,

    /// <summary>Another client has changed a result that a concurrent transaction has seen; it was rolled back.</summary>
    Busy = 22,

    /// <summary>The transaction does not exist, or it has ended.</summary>
    NoSuchTransaction = 23,

    /// <summary>Changes that the client has not received yet were deleted.</summary>
    ChangesGone = 24,

    /// <summary>This node does not know a write with that id.</summary>
    NoSuchWrite = 25,

    /// <summary>No saved query has that name.</summary>
    NoSuchQuery = 26,

    /// <summary>A statement of a transaction changed or returned another number of rows than required; nothing was changed.</summary>
    UnexpectedRows = 27,

    /// <summary>An operator has cancelled the statement or transaction; nothing was changed.</summary>
    Cancelled = 28,

    /// <summary>No running statement or open transaction has that id.</summary>
    NoSuchActivity = 29,

    /// <summary>A write from an outbox got other keys or values than its client was told; nothing was changed.</summary>
    UnexpectedKeys = 30,

    /// <summary>A node's disk has no room for the write, the query's temporary files or the copy; nothing was changed.</summary>
    DiskFull = 31,

    /// <summary>A write from an outbox could mean something else under the current schema; nothing was changed.</summary>
    SchemaChanged = 32,

    /// <summary>The database is being moved between clusters; the request had no effect, and can be repeated.</summary>
    Moving = 33,

    /// <summary>The database is in another cluster now, at <see cref="Failure.Address"/>; the request had no effect.</summary>
    Moved = 34,

    /// <summary>A bug in DistDb has made the statement fail on the leader; nothing was changed.</summary>
    Internal = 35,

    /// <summary>The request names another cluster than this node's, and had no effect. Nodes never send this to each other.</summary>
    WrongCluster = 36,

    /// <summary>An earlier attempt of the write was committed, but its result is not stored. Nodes never send this to each other.</summary>
    ResultGone = 37,

    /// <summary>A change of the tokens is committed, but some members may not enforce it. Nodes never send this to each other.</summary>
    PartlyApplied = 38,
}

/// <summary>A failed request, with the information for the client.</summary>
/// <param name="Detail">A sentence or two for the user: what happened, and what to do.</param>
/// <param name="SqliteCode">SQLite's extended result code, if SQLite reported the error.</param>
/// <param name="StatementIndex">Position of the failing statement within a transaction, from 0; null for a single statement.</param>
internal sealed record Failure(FailureCode Code, string Detail, int? SqliteCode = null, int? StatementIndex = null)
{
    /// <summary>
    /// Maximum characters of <see cref="Detail"/>. SQLite's messages can quote values of any size, and errors are kept in many places.
    /// </summary>
    public const int DetailLengthMax = 4000;

    /// <summary>The text for the user. Of a longer one, the middle is left out, because the end says what to do.</summary>
    public string Detail
    {
        get;
        init => field = Shorten(value);
    } = Shorten(Detail);

    /// <summary>
    /// The size of the result in bytes, if the write was rolled back because its node had not reserved enough memory for the result. The
    /// node reserves it and sends the write again; clients never receive this failure.
    /// </summary>
    public long? ResultBytes { get; init; }

    /// <summary>The counters after the failed statement; null if they are unchanged.</summary>
    public SessionCounters? Counters { get; init; }

    /// <summary>For <see cref="FailureCode.Moved"/>, the <see cref="DatabaseMove.Address"/>; otherwise null.</summary>
    public string? Address { get; init; }

    /// <summary>The code in messages and files, whose formats store <see cref="FailureCode.Internal"/> as an SQL error.</summary>
    public FailureCode ToCompatibleCode() => Code == FailureCode.Internal ? FailureCode.SqlError : Code;

    /// <summary>The reason for a node's log. Errors about a statement can quote its values, which only its client may see.</summary>
    public string ToLogText() =>
        Code is FailureCode.SqlError or FailureCode.Constraint or FailureCode.UnexpectedKeys or FailureCode.BadRequest
            ? $"{Code}{(SqliteCode is { } code ? $" with SQLite's code {code}" : "")}; its message may contain values and is omitted."
            : Detail;

    private static string Shorten(string text)
    {
        const string Gap = " ... ";
        if (text.Length <= DetailLengthMax)
        {
            return text;
        }

        var kept = (DetailLengthMax - Gap.Length) / 2;
        var head = char.IsHighSurrogate(text[kept - 1]) ? kept - 1 : kept;
        var tail = char.IsLowSurrogate(text[^kept]) ? kept - 1 : kept;
        return string.Concat(text.AsSpan(0, head), Gap, text.AsSpan(text.Length - tail));
    }
}
