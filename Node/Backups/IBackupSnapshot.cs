using DistDb.Node.Database.Files;
using DistDb.Node.Database.Writes;

namespace DistDb.Node.Backups;

/// <summary>A database at the entry of a backup.</summary>
/// <param name="Creation">The entry that created the database; <see cref="long.MaxValue"/> or a later entry if since dropped.</param>
/// <param name="Position">The last entry that changed the database.</param>
/// <param name="CopyIndex">The entry at which this node last copied the database from a peer, as in a repair; otherwise 0.</param>
internal sealed record DatabaseVersion(BackupDescription Backup, long Creation, long Position, long CopyIndex)
{
    public string Name => Backup.Database;

    /// <summary>Why this node's file must not be backed up, as a sentence; null if it may.</summary>
    public string? Problem { get; init; }

    /// <summary>
    /// Whether the cluster lacks the database's data entirely (<see cref="Commands.Lineage.LacksMain"/>). Then neither earlier backups of
    /// this timeline nor its archive contain the data, and a restore must not mistake the empty file for the database.
    /// </summary>
    public bool IsLost { get; init; }
}

/// <summary>Databases as of one log entry, whose backups are written one at a time. Not thread safe.</summary>
internal interface IBackupSnapshot : IDisposable
{
    /// <summary>The databases, sorted by name.</summary>
    IReadOnlyList<DatabaseVersion> Databases { get; }

    /// <summary>The tokens at the same entry.</summary>
    TokenSet Tokens { get; }

    /// <summary>
    /// The entry before the oldest upload in progress, or null. Backups do not contain staging databases, so the later load of the uploaded
    /// file can be replayed only with the archive from this entry on.
    /// </summary>
    long? UploadIndex { get; }

    /// <summary>Releases a database that needs no backup. Call it before the first <see cref="Write"/>.</summary>
    void Skip(DatabaseVersion database);

    /// <summary>Writes the <see cref="BackupFile"/> of a database as <c>&lt;database&gt;.db</c>, and returns its path.</summary>
    /// <param name="folder">The same directory in all calls. It also gets temporary files.</param>
    /// <exception cref="Exception">This database has failed; see <see cref="Database.Comparison.PinnedDatabases.IsOfStorage"/>.</exception>
    string Write(DatabaseVersion database, string folder, CancellationToken cancellation);
}
