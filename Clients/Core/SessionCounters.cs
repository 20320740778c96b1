using System.Text.Json.Serialization;

namespace DistDb.Data.Core;

/// <summary>
/// The values of <c>last_insert_rowid()</c> and <c>changes()</c> on a client's connection. The connection keeps them and sends them with
/// its statements, so any node can execute these (docs/design/determinism.md). A call of a function whose value is unknown fails.
/// </summary>
/// <param name="LastInsertRowid">The last inserted rowid; null if it is unknown.</param>
/// <param name="Changes">The number of rows that the last INSERT, UPDATE or DELETE changed; null if it is unknown.</param>
internal sealed record SessionCounters(long? LastInsertRowid, long? Changes)
{
    /// <summary>The values of a new connection.</summary>
    public static SessionCounters Initial { get; } = new(0, 0);

    /// <summary>The values without a connection, and after a write with an unknown outcome.</summary>
    public static SessionCounters Unknown { get; } = new(null, null);

    /// <summary>The value of <c>total_changes()</c>; null unless a query calls it (<see cref="For"/>).</summary>
    [JsonIgnore]
    public long? TotalChanges { get; init; }

    /// <summary>
    /// The values to send with a statement. The connection adds up the total itself, and sends it only with a query that needs it, so that
    /// it never enters the log.
    /// </summary>
    /// <param name="statement">The statement, which shares its request with no other; null if there is none.</param>
    /// <param name="totalChanges">The number of rows that the connection's statements have changed.</param>
    public SessionCounters For(StatementShape? statement, long totalChanges) =>
        this with
        {
            TotalChanges = statement is { ReadsTotalChanges: true } ? totalChanges : null,
        };
}
