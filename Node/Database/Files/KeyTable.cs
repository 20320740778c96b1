using DistDb.Node.Engine;
using Microsoft.Data.Sqlite;

namespace DistDb.Node.Database.Files;

/// <summary>Operations on the idempotency keys in a closed file: a backup, a database that moves, or the draft of either.</summary>
/// <remarks>All methods throw a <see cref="StorageFailedException"/> if a file cannot be read or written.</remarks>
internal static class KeyTable
{
    private const string Keys = InternalSchema.Requests;

    /// <summary>Replaces the keys of a file with those of another one. Their entry becomes 0.</summary>
    public static void Copy(string source, string target) => Change(target, connection =>
        {
            PlainSqlite.Run(connection, $"DROP TABLE IF EXISTS {Keys}; {InternalSchema.CreateRequests}");
            PlainSqlite.Attach(connection, source, "source");
            PlainSqlite.Run(connection, $"INSERT INTO main.{Keys} SELECT key, fingerprint, 0, time_ms, results FROM source.{Keys}");
        });

    /// <summary>Deletes the keys of a file.</summary>
    public static void Drop(string path) => Change(path, connection => PlainSqlite.Run(connection, $"DROP TABLE IF EXISTS {Keys}"));

    /// <summary>
    /// Assigns the keys that have come with a draft to the entry that loads it. Their original entries may be in another cluster's log, and
    /// a client that repeats a write waits for the index that it receives.
    /// </summary>
    /// <param name="timeMsMax">Their latest time. A key from the future would make all others look expired.</param>
    public static void Renumber(string draft, long index, long timeMsMax)
    {
        FormattableString sql = $"UPDATE {Keys} SET entry_index = {index}, time_ms = min(time_ms, {timeMsMax}) WHERE entry_index = 0";
        Change(draft, connection => PlainSqlite.Run(connection, FormattableString.Invariant(sql)));
    }

    /// <summary>Changes a file without syncing it.</summary>
    public static void Change(string path, Action<SqliteConnection> change)
    {
        try
        {
            using var connection = PlainSqlite.Open(path);
            PlainSqlite.Run(connection, "PRAGMA synchronous = OFF");
            change(connection);
        }
        catch (SqliteException e)
        {
            throw new StorageFailedException(
                $"The copy {path} of a database could not be written: {e.Message} Check the free disk space.",
                e.SqliteExtendedErrorCode,
                e.Message
            );
        }
    }
}
