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

    /// <summary>Writes a backup, which becomes visible only when it is complete and stored safely.</summary>
    /// <param name="cancellationToken">Cancels the operation and deletes what was written.</param>
    /// <returns>The backup's path or URL, and its size.</returns>
    Task<(string Path, long Bytes)> WriteAsync(BackupWriter archive, BackupName name, CancellationToken cancellationToken);

    /// <summary>Deletes backups, and what is left of unfinished ones of processes that crashed.</summary>
    Task DeleteAsync(IEnumerable<BackupName> backups, CancellationToken cancellationToken);
}
