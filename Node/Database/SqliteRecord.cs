using DistDb.Node.Engine;

namespace DistDb.Node.Database;

/// <summary>Which SQLite executes a cluster's entries, as the cluster's file records it.</summary>
/// <param name="Library">The <see cref="SqliteLibrary.Fingerprint"/>.</param>
/// <param name="Since">The first entry that it executed.</param>
/// <param name="Previous">The fingerprint of the library before it, or null if there was none.</param>
internal sealed record SqliteRecord(string Library, long Since, string? Previous)
{
    /// <summary>Reads the record; null if there is none.</summary>
    /// <exception cref="StorageFailedException">The file cannot be read.</exception>
    public static SqliteRecord? Read(Connection connection)
    {
        using var read = connection.CreateInternal("SELECT library, since, previous FROM _distdb_sqlite");
        return read.Step() ? new(read.Text(0), read.Integer(1), read.IsNull(2) ? null : read.Text(2)) : null;
    }
}
