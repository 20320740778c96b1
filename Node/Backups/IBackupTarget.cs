namespace DistDb.Node.Backups;

/// <summary>
/// Where scheduled backups are stored. Several nodes may share a target. All methods throw an <see cref="IOException"/> or an
/// <see cref="UnauthorizedAccessException"/> if it cannot be used.
/// </summary>
internal interface IBackupTarget
{
    /// <summary>The target's path or URL, for messages.</summary>
    string Name { get; }

    /// <summary>Creates or checks the target, so that a wrong one is reported before the first backup is due.</summary>
    Task PrepareAsync(CancellationToken cancellationToken);

    /// <summary>All backups, oldest first.</summary>
    Task<IReadOnlyList<BackupName>> ListAsync(CancellationToken cancellationToken);

    /// <summary>
    /// Locks the target, so that other nodes do not create a backup until the result is disposed. Null if another node has locked it.
    /// </summary>
    Task<IAsyncDisposable?> TryEnterAsync(CancellationToken cancellationToken);

    /// <summary>The names of all objects of lists, which begin with <see cref="BackupObject.Folder"/>, and their sizes if known.</summary>
    Task<Dictionary<string, long?>> ListObjectsAsync(CancellationToken cancellationToken);

    /// <summary>Writes a backup or an object, which becomes visible only when it is complete and stored safely. Thread safe.</summary>
    /// <param name="write">Writes its content, which is encrypted if the target has keys.</param>
    /// <param name="cancellationToken">Cancels the operation and deletes what was written.</param>
    /// <returns>Its stored size.</returns>
    Task<long> WriteAsync(string name, long bytes, Func<Stream, Task> write, CancellationToken cancellationToken);

    /// <summary>Returns the path of a local file with a backup or an object as it is stored; null if there is none. Thread safe.</summary>
    /// <param name="download">A new file, which is used if the target is remote.</param>
    /// <exception cref="InvalidDataException">The store has found that its content is damaged.</exception>
    Task<string?> FetchAsync(string name, string download, CancellationToken cancellationToken);

    /// <summary>Deletes backups or objects, and what is left of unfinished ones of processes that crashed.</summary>
    Task DeleteAsync(IEnumerable<string> names, CancellationToken cancellationToken);
}
