using System.Globalization;

namespace DistDb.Node.Commands;

/// <summary>
/// The write that deletes old changes from a database's change feed (docs/design/feed-outbox-moves.md), and its expired idempotency keys.
/// It is a write in the database's lane, not an
/// <see cref="Operation"/>, because it changes only that file. Only nodes can send it: from a client, its text is an unknown PRAGMA.
/// </summary>
internal static class ChangePurge
{
    private const string Prefix = "PRAGMA purge_changes = ";

    /// <summary>Creates the write.</summary>
    /// <param name="upToMs">Changes up to and including this time are deleted, in milliseconds since 1970 UTC; at least 0. With
    /// <see cref="long.MaxValue"/>, the stored results of all writes are forgotten too.</param>
    public static WriteCommand Create(string database, long upToMs) =>
        new() { Database = database, Statements = [new(Prefix + upToMs.ToString(CultureInfo.InvariantCulture), StatementParameters.None)] };

    /// <summary>Returns the time that was passed to <see cref="Create"/>; null for any other write.</summary>
    public static long? FindTimeMs(WriteCommand write) =>
        write is { Client: null, Statements: [{ Sql: var sql }] } && sql.StartsWith(Prefix, StringComparison.Ordinal)
            ? long.Parse(sql.AsSpan(Prefix.Length), CultureInfo.InvariantCulture)
            : null;
}
