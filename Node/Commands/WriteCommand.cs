namespace DistDb.Node.Commands;

/// <summary>
/// The id of a write, assigned by the node that received it from the client. While the write is pending, the leader uses it to drop
/// duplicates, and the origin to recognise its write in the log.
/// </summary>
/// <param name="Incarnation">A random number that the origin generates when its process starts, so that sequence numbers are never
/// reused.</param>
/// <param name="Sequence">Counts the origin's writes from 1.</param>
internal readonly record struct WriteId(int Node, ulong Incarnation, long Sequence);

/// <summary>A client's write: a single statement, or a transaction of several statements, which is atomic.</summary>
internal sealed record WriteCommand
{
    /// <summary>The write's origin and its number there.</summary>
    public WriteId Id { get; init; }

    public string Database { get; init; } = "main";

    /// <summary>The client's idempotency key, or null. At most <see cref="IdempotencyKeyLengthMax"/> characters.</summary>
    public string? IdempotencyKey { get; init; }

    /// <summary>At least one; exactly one if <see cref="IsTransaction"/> is false. Empty for an operation or an epoch start.</summary>
    public IReadOnlyList<Statement> Statements { get; init; } = [];

    /// <summary>
    /// Whether this is a client's <c>transaction</c>, which returns several results and may contain statements that only read.
    /// </summary>
    public bool IsTransaction { get; init; }

    /// <summary>
    /// The context of an interactive transaction: the time and seed with which its statements ran. Null for any other write.
    /// </summary>
    public TransactionContext? Interactive { get; init; }

    /// <summary>For the commit of an interactive transaction, its journal. The log stores only the statements that write.</summary>
    public CommitRequest? Commit { get; init; }

    /// <summary>The context of a write with <c>"offline": true</c>, or of an outbox's epoch start. Null for any other write.</summary>
    public OfflineContext? Offline { get; init; }

    /// <summary>
    /// Whether the write runs without enforcing foreign keys, as requested by <c>PRAGMA foreign_keys = off</c> in the client's session.
    /// </summary>
    public bool WithoutForeignKeys { get; init; }

    /// <summary>The operation to execute instead of statements, or null.</summary>
    public Operation? Operation { get; init; }

    /// <summary>The client's IP address or <see cref="ClientAddress.Application"/>; null for a write of the node itself.</summary>
    public string? Client { get; init; }

    /// <summary>The name of the client's token, or null.</summary>
    public string? Token { get; init; }

    /// <summary>The client's role. The leader checks the statements against it; replicas that apply the entry do not check again.</summary>
    public TokenRole Role { get; init; } = TokenRole.Admin;

    /// <summary>See <see cref="Caller.TokenId"/>. The leader needs it; the log does not store it.</summary>
    public string? TokenId { get; init; }

    /// <summary>See <see cref="Caller.RefusesLocalTime"/>. The leader needs it; the log does not store it.</summary>
    public bool RefusesLocalTime { get; init; }

    /// <summary>Its client, token and role together.</summary>
    public Caller Caller
    {
        get =>
            new(Client, Token)
            {
                TokenId = TokenId,
                Role = Role,
                RefusesLocalTime = RefusesLocalTime,
            };
        init =>
            (Client, Token, TokenId, Role, RefusesLocalTime) = (
                value.Client,
                value.Token,
                value.TokenId,
                value.Role,
                value.RefusesLocalTime
            );
    }

    /// <summary>
    /// A log entry at which its <see cref="Target"/> had that name. A database that was created later is another one, and does not get the
    /// write. If this is null, the leader sets it when the write arrives. The log does not store it.
    /// </summary>
    public long? AsOf { get; init; }

    /// <summary>The database that it is for; null for an operation on the cluster.</summary>
    public string? Target => Operation is null ? Database : Operation.Target;

    /// <summary>The lane that executes it: its database, or <see cref="DatabaseName.Cluster"/> for an operation.</summary>
    public string Lane => Operation is null ? Database : DatabaseName.Cluster;

    /// <summary>Whether it is neither an operation nor the commit of an interactive transaction, for which other writes may wait.</summary>
    public bool IsPlain => Operation is null && Interactive is null;

    /// <inheritdoc cref="SharedLimit.ShareOf"/>
    public string? Share => SharedLimit.ShareOf(TokenId, Role);

    /// <summary>
    /// Maximum length of an idempotency key, in characters: enough for any UUID or hash with a prefix, but too short to store data in.
    /// </summary>
    public const int IdempotencyKeyLengthMax = 255;
}

/// <summary>The effect of a write on the leader. A replica with a different effect has diverged.</summary>
/// <param name="RowsAffected">Rows inserted, updated or deleted by the write's statements, not by triggers.</param>
/// <param name="LastInsertId">The last rowid inserted, 0 for none.</param>
/// <param name="Hash">Of the changed rows and schema; 0 if nothing was changed.</param>
internal readonly record struct WriteEffect(long RowsAffected, long LastInsertId, ulong Hash = 0);
