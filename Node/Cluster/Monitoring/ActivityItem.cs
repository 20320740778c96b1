using System.Globalization;
using DistDb.Node.Commands;

namespace DistDb.Node.Cluster.Monitoring;

/// <summary>A running statement or an open transaction, in the form in which <c>GET /activity</c> lists it.</summary>
/// <param name="Id">Unique in the cluster; see <see cref="ActivityId"/>.</param>
/// <param name="Kind"><c>read</c>, <c>write</c> or <c>transaction</c>.</param>
/// <param name="Sql">The SQL, shortened and without parameters. For a transaction, its last statement.</param>
/// <param name="Token">The name of its client's token, or null.</param>
/// <param name="Client">Its client's address; null for the node itself.</param>
/// <param name="Node">The node that received the request.</param>
/// <param name="AgeMs">The milliseconds since the request arrived.</param>
internal sealed record ActivityItem(
    string Id,
    string Kind,
    string Database,
    string Sql,
    string? Token,
    string? Client,
    int Node,
    long AgeMs
)
{
    public const string Running = "running";
    public const string Waiting = "waiting";
    public const string Idle = "idle";
    public const string Committing = "committing";

    private const int SqlLengthMax = 2000;

    /// <summary>See <see cref="Caller.TokenId"/>. Not part of the response.</summary>
    internal string? TokenId { get; init; }

    /// <summary>The idempotency key of a write, or null.</summary>
    public string? Key { get; init; }

    /// <summary>One of the constants above.</summary>
    public string State { get; init; } = Running;

    /// <summary>What the item is waiting for, as a phrase; null if it is running.</summary>
    public string? WaitsFor { get; init; }

    /// <summary>The id of the transaction or write that it waits for, or null.</summary>
    public string? BlockedBy { get; init; }

    /// <summary>The error for a client whose statement or transaction was cancelled.</summary>
    public static Failure Cancellation(string what) =>
        new(FailureCode.Cancelled, $"The {what} was cancelled by a user, and has changed nothing.");

    public static ActivityItem Of(WriteCommand write, TimeSpan age) =>
        new(
            ActivityId.Of(write),
            write.Interactive is null ? "write" : "transaction",
            write.Database,
            write.Interactive is null ? Shorten(string.Join("; ", write.Statements.Take(20).Select(s => Shorten(s.Sql)))) : "COMMIT",
            write.Token,
            write.Client,
            write.Id.Node,
            (long)age.TotalMilliseconds
        )
        {
            Key = write.IdempotencyKey,
            TokenId = write.TokenId,
        };

    public static string Shorten(string sql) =>
        sql.Length <= SqlLengthMax ? sql : $"{sql[..(char.IsHighSurrogate(sql[SqlLengthMax - 1]) ? SqlLengthMax - 1 : SqlLengthMax)]}...";

    /// <summary>
    /// Combines two views. Only the leader knows what a write or transaction waits for, and only its own node knows the rest.
    /// </summary>
    /// <param name="own">The items as their own nodes see them.</param>
    /// <param name="atLeader">The items that wait or run on the leader.</param>
    public static List<ActivityItem> Merge(IEnumerable<ActivityItem> own, IEnumerable<ActivityItem> atLeader)
    {
        var states = atLeader.DistinctBy(item => item.Id).ToDictionary(item => item.Id);
        List<ActivityItem> merged =
        [
            .. own.Select(item =>
                states.Remove(item.Id, out var known)
                    ? item with
                    {
                        State = known.State,
                        WaitsFor = known.WaitsFor,
                        BlockedBy = known.BlockedBy,
                    }
                    : item
            ),
        ];
        return [.. merged.Concat(states.Values).OrderByDescending(item => item.AgeMs)];
    }

    /// <summary>This item while it waits on the leader.</summary>
    /// <param name="blocker">The id of the transaction or write that holds the write lock of its database, or null.</param>
    public ActivityItem WaitingFor(string? blocker) =>
        this with
        {
            State = Waiting,
            WaitsFor =
                blocker is null ? "earlier writes"
                : ActivityId.IsOfTransaction(blocker) ? "a transaction"
                : "a write",
            BlockedBy = blocker,
        };
}

/// <summary>
/// The ids of activity: a letter for the kind, the node that has received it, a hyphen, and a suffix that is unique on that node.
/// </summary>
internal static class ActivityId
{
    /// <summary>The id of a write. Nodes number writes from 1 after each start, so it includes part of the incarnation.</summary>
    public static string Of(WriteCommand write) =>
        write.Interactive is { } commit
            ? OfTransaction(write.Id.Node, commit.Transaction)
            : string.Create(CultureInfo.InvariantCulture, $"w{write.Id.Node}-{(ushort)write.Id.Incarnation:x4}{write.Id.Sequence:x}");

    public static string OfTransaction(int node, Guid transaction) =>
        string.Create(CultureInfo.InvariantCulture, $"t{node}-{transaction.ToString("N")[..10]}");

    public static string OfRead(int node, long number) => string.Create(CultureInfo.InvariantCulture, $"r{node}-{number:x}");

    public static bool IsOfTransaction(string id) => id.StartsWith('t');

    public static bool IsOfWrite(string id) => id.StartsWith('w');

    /// <summary>The suffix that a timeout message adds to identify the activity that it waited for; empty if the id is null.</summary>
    public static string Mention(string? id) => id is null ? "" : $" ({id} in GET /activity)";

    /// <summary>The node in an id; null if the text is not an id.</summary>
    public static int? NodeOf(string id) =>
        id.Split('-') is [['r' or 't' or 'w', .. var digits], { Length: > 0 } rest]
        && rest.All(char.IsAsciiHexDigitLower)
        && int.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out var node)
            ? node
            : null;
}
