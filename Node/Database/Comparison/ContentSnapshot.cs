using DistDb.Node.Database.Files;
using DistDb.Node.Database.Recomputing;

namespace DistDb.Node.Database.Comparison;

/// <summary>A read snapshot of all databases at one log entry, while the writer continues.</summary>
/// <param name="timeMs">Its time, in milliseconds since 1970 UTC.</param>
/// <param name="databases">Sorted by name.</param>
/// <param name="disposed">Called when the snapshot is disposed.</param>
internal sealed class ContentSnapshot(long index, long timeMs, IReadOnlyList<DatabaseSnapshot> databases, Action<ContentSnapshot> disposed)
    : IDisposable
{
    /// <summary>The entry's time, in milliseconds since 1970 UTC.</summary>
    public long TimeMs { get; } = timeMs;

    /// <summary>The last entry whose effects the content includes.</summary>
    public long Index { get; } = index;

    /// <summary>Sorted by name.</summary>
    public IReadOnlyList<DatabaseSnapshot> Databases { get; } = databases;

    /// <summary>The databases that ignored foreign keys at the entry. They may have been dropped since.</summary>
    public IReadOnlyList<string> WithoutForeignKeys { get; init; } = [];

    /// <summary>Reads all databases, one after the other.</summary>
    /// <inheritdoc cref="DatabaseSnapshot.Digest" path="/exception"/>
    public IReadOnlyList<DatabaseDigest> Digest(CancellationToken cancellationToken) =>
        [.. Databases.Select(d => d.Digest(cancellationToken))];

    /// <summary>Copies every database into an existing folder, under its own name. The files are on disk when this returns.</summary>
    /// <inheritdoc cref="DatabaseSnapshot.CopyTo" path="/exception"/>
    public void CopyTo(string folder)
    {
        foreach (var database in Databases)
        {
            database.CopyTo(DatabaseFile.PathIn(folder, database.Name));
        }
    }

    /// <summary>Finds rows that would violate a constraint with another SQLite.</summary>
    /// <param name="extensions">The extensions that the databases may use.</param>
    /// <param name="folder">An existing folder for temporary copies of the databases.</param>
    /// <returns>A sentence for each constraint.</returns>
    /// <inheritdoc cref="DatabaseSnapshot.CopyTo" path="/exception"/>
    public IReadOnlyList<string> FindViolations(SqliteLibrary library, SqliteExtensions extensions, string folder)
    {
        RecomputeReport report = new();
        foreach (var database in Databases)
        {
            report.Add(database.Name, database.RecomputeCopy(library, extensions, DatabaseFile.PathIn(folder, database.Name)));
        }

        return report.Violations;
    }

    public void Dispose()
    {
        foreach (var database in Databases)
        {
            database.Dispose();
        }

        disposed(this);
    }

    /// <summary>Closes the files. Threads that still read from them get an error. Thread safe.</summary>
    internal void Close()
    {
        foreach (var database in Databases)
        {
            database.Close();
        }
    }
}
