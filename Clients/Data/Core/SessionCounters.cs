namespace DistDb.Data.Core;

/// <summary>
/// The values of <c>last_insert_rowid()</c> and <c>changes()</c> on a client's connection. The connection keeps them and sends them with
/// its statements, so any node can execute these (ADR 4). A call of a function whose value is unknown fails.
/// </summary>
/// <param name="LastInsertRowid">The last inserted rowid; null if it is unknown.</param>
/// <param name="Changes">The number of rows that the last INSERT, UPDATE or DELETE changed; null if it is unknown.</param>
internal sealed record SessionCounters(long? LastInsertRowid, long? Changes)
{
    /// <summary>The values of a new connection.</summary>
    public static SessionCounters Initial { get; } = new(0, 0);

    /// <summary>The values without a connection, and after a write with an unknown outcome.</summary>
    public static SessionCounters Unknown { get; } = new(null, null);
}
