namespace DistDb.Node.Commands;

/// <summary>
/// A write that SQL cannot express. It is replicated through the log like any other write, and every node executes it at the same position.
/// </summary>
internal abstract record Operation
{
    /// <summary>The <see cref="ProtocolVersion"/> that the cluster must use before this operation may be in the log.</summary>
    public virtual int Protocol => ProtocolVersion.OldestPeer;

    /// <summary>The lowest role that may request it.</summary>
    public virtual TokenRole NeededRole => TokenRole.Admin;

    /// <summary>The database whose content or saved queries it changes; null if there is none.</summary>
    public virtual string? Target => null;

    /// <summary>The database whose <see cref="DatabaseMove"/> may forbid it, or is changed by it; null if there is none.</summary>
    public string? Subject =>
        this switch
        {
            CreateDatabaseOperation create => create.Name,
            DropDatabaseOperation drop => drop.Name,
            MoveOperation move => move.Name,
            _ => Target,
        };
}

/// <summary>Transfers the master role.</summary>
/// <param name="Node">The new master, which accepts schema changes from this entry on.</param>
internal sealed record PromoteOperation(int Node) : Operation;

/// <summary>Changes which nodes accept schema changes.</summary>
internal sealed record SetSchemaPolicyOperation(SchemaPolicy Policy) : Operation;

/// <summary>Makes every node keep the state of some databases at this entry, so that they can be compared.</summary>
/// <param name="Databases">Their names, sorted.</param>
/// <param name="ChecksIndexes">Whether each node also compares the indexes with their tables.</param>
internal sealed record CompareOperation(IReadOnlyList<string> Databases, bool ChecksIndexes) : Operation;

/// <summary>Records reads in the query history.</summary>
/// <param name="Reads">The reads, in the order in which they completed.</param>
internal sealed record RecordReadsOperation(IReadOnlyList<RecordedRead> Reads) : Operation;

/// <summary>A read that a node has answered.</summary>
/// <param name="TimeMs">The time by the node's own clock, in milliseconds since 1970 UTC.</param>
/// <param name="Client">The client's IP address.</param>
/// <param name="Token">The name of the client's token, or null.</param>
internal sealed record RecordedRead(long TimeMs, string Client, string? Token, string Database, string Sql);

/// <summary>Creates an empty database.</summary>
/// <param name="Name">A <see cref="DatabaseName.Value"/>.</param>
/// <param name="IfNotExists">Whether an existing database is accepted and left unchanged; otherwise it is a conflict.</param>
/// <param name="ForeignKeys">Whether the database enforces foreign keys. Cannot be changed later.</param>
internal sealed record CreateDatabaseOperation(string Name, bool IfNotExists, bool ForeignKeys = true) : Operation;

/// <summary>
/// Asks for a new database with the content of another one. It never enters the log, because an entry's effect may depend only on its own
/// file. The client's node makes the copy, and replicates it with a <see cref="LoadDatabaseOperation"/>.
/// </summary>
/// <param name="Name">A <see cref="DatabaseName.Value"/>.</param>
/// <param name="Template">The database to copy, in the same form.</param>
/// <param name="IfNotExists">Whether an existing database is accepted and left unchanged; otherwise it is a conflict.</param>
internal sealed record CopyDatabaseOperation(string Name, string Template, bool IfNotExists) : Operation;

/// <summary>Deletes a database and its content.</summary>
/// <param name="Name">A <see cref="DatabaseName.Value"/>.</param>
/// <param name="IfExists">Whether a missing database is accepted; otherwise it is an error.</param>
internal sealed record DropDatabaseOperation(string Name, bool IfExists) : Operation
{
    /// <summary>The id of the move that no longer needs this cluster's file; null for a client's drop, which a move forbids.</summary>
    public Guid? Move { get; init; }

    /// <summary>
    /// The tokens of a backup, if this drops the <see cref="DatabaseName.RestoreMarker"/>. They come with the entry that opens the cluster,
    /// so the restored data is never served without them, and an attempt that fails leaves none behind.
    /// </summary>
    public IReadOnlyList<Arrival.Token> RestoredTokens { get; init; } = [];
}

/// <summary>
/// Replaces a database's content by a SQLite file, or creates a database from it. The file was replicated through the log in parts, into a
/// staging database, which this operation deletes (docs/design/backups.md).
/// </summary>
/// <param name="Name">The database, as a <see cref="DatabaseName.Value"/>.</param>
/// <param name="Staging">The staging database with the file; see <see cref="DatabaseName.IsStaging"/>.</param>
/// <param name="Replaces">Whether existing content may be overwritten; otherwise a database that is not empty is a conflict.</param>
/// <param name="ForeignKeys">Whether the database enforces foreign keys, if it is new.</param>
internal sealed record LoadDatabaseOperation(string Name, string Staging, long ByteCount, bool Replaces, bool ForeignKeys) : Operation
{
    /// <summary>Whether the old file may be lost. Its idempotency keys and receipts are then discarded on all nodes.</summary>
    public bool IsOfLost { get; init; }

    /// <summary>The database of which the file is a copy, or null. A copy must be new, so even an empty database is a conflict.</summary>
    public string? Template { get; init; }

    /// <summary>Set if the database moves here from another cluster. It must be new, and the file has its idempotency keys.</summary>
    public Arrival? Arrival { get; init; }

    /// <summary>
    /// The database's identity from now on, if it comes with its tokens. Null to keep the present one, or to get a new one.
    /// </summary>
    public DatabaseOrigin? Origin { get; init; }

    public override string Target => Name;
}

/// <summary>
/// Makes all nodes use another SQLite library from this entry on, and recompute the stored results of expressions in the databases. Must be
/// the only write in its entry.
/// </summary>
/// <param name="Version">Its version, for messages.</param>
internal sealed record UseSqliteOperation(string Fingerprint, string Version) : Operation;

/// <summary>
/// Raises the cluster's <see cref="ProtocolVersion"/>, which ends downgrades (docs/design/upgrades.md). It never lowers it.
/// </summary>
internal sealed record UseProtocolOperation(int Version) : Operation
{
    public override int Protocol => Version;
}

/// <summary>
/// Takes the log's time back to the time of this entry, which the leader reads from the voters' clocks. An operator uses it after most
/// clocks were ahead. It needs all lanes, because a write that was executed before it would bring the wrong time back.
/// </summary>
internal sealed record ResetTimeOperation : Operation;

/// <summary>Begins a new timeline, or records the ancestors of a cluster that starts from a backup (docs/design/backups.md).</summary>
/// <param name="Timeline">The cluster's timeline from this entry on.</param>
/// <param name="Replaces">The id of the present timeline. The leader rejects the operation if the cluster has another one by now, because
/// several nodes may notice at once that a new timeline is needed.</param>
internal sealed record SetTimelineOperation(Timeline Timeline, Guid Replaces) : Operation
{
    public bool LacksMain { get; init; }
}

/// <summary>Creates a token for clients. Only its hash is stored; its owner alone knows the token.</summary>
/// <param name="Name">Its name, of 1 to 64 characters.</param>
/// <param name="Databases">The databases that it gives access to, each as a <see cref="DatabaseName.Value"/>; empty for all.</param>
/// <param name="LifetimeMs">Milliseconds from this entry's time until it expires, at least 1; null for never.</param>
/// <param name="Hash">SHA-256 of the token's UTF-8 bytes.</param>
/// <param name="MustBeFirst">Whether it is a conflict if any token already exists.</param>
internal sealed record CreateTokenOperation(
    string Name,
    TokenRole Role,
    IReadOnlyList<string> Databases,
    long? LifetimeMs,
    ReadOnlyMemory<byte> Hash,
    bool MustBeFirst
) : Operation
{
    public const int HashBytes = 32;
}

/// <summary>Revokes a token.</summary>
internal sealed record RevokeTokenOperation(string Name) : Operation;

/// <summary>Saves a query for all users of its database.</summary>
/// <param name="Replaces">Whether it replaces a different query with the same name, instead of failing.</param>
internal sealed record SaveQueryOperation(SavedQuery Query, bool Replaces = true) : Operation
{
    public override int Protocol => Replaces ? base.Protocol : ProtocolVersion.KeptQueries;

    public override TokenRole NeededRole => TokenRole.Write;

    public override string Target => Query.Database;
}

/// <summary>Deletes a saved query.</summary>
internal sealed record DeleteQueryOperation(string Database, string Name) : Operation
{
    public override TokenRole NeededRole => TokenRole.Write;

    public override string Target => Database;
}
