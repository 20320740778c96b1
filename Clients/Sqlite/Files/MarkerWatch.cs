namespace DistDb.Sqlite.Files;

/// <summary>
/// Notices that a marker was deleted or replaced while the program runs. Thread safe.
/// <para>
/// A script that restores a backup copies the marker back, and <c>cp -p</c> ignores locks and keeps content, time and inode. So each commit
/// raises the marker's version, and a marker with a lower one is such a copy.
/// </para>
/// </summary>
/// <param name="path">The marker's file.</param>
/// <param name="found">Its content; null if the directory cannot have one.</param>
internal sealed class MarkerWatch(string path, Marker? found)
{
    private readonly object _lock = new();
    private long _versionMin = found?.Version ?? 0;

    // The file's size and time when it was last found intact. While they stay, it is not read again.
    private volatile Stamp? _intact;

    /// <summary>The marker when the watch began.</summary>
    public Marker? Found => found;

    /// <summary>Whether the file is still the marker. That usually takes one system call.</summary>
    /// <exception cref="IOException">The file cannot be read.</exception>
    public bool IsIntact()
    {
        var stamp = new FileInfo(path) is { Exists: true, Length: > 0 } file ? new Stamp(file.Length, file.LastWriteTimeUtc) : null;
        if (found is null || stamp is null)
        {
            return found is null && (stamp is null || Marker.Read(path) is not null);
        }

        if (stamp == _intact)
        {
            return true;
        }

        lock (_lock)
        {
            // Twice, because a read can see half of another instance's write. After a copy, other instances must not hide it by raising
            // its version again.
            _intact = IsCurrent(Marker.Read(path)) || IsCurrent(Marker.Read(path)) ? stamp : null;
            _versionMin = _intact is null ? long.MaxValue : _versionMin;
            return _intact is not null;
        }
    }

    /// <summary>Makes all earlier copies of the marker outdated. Any other file at its path stays unchanged.</summary>
    /// <param name="hasData">The new <see cref="Marker.HasData"/>; null to keep it.</param>
    public void Advance(bool? hasData)
    {
        lock (_lock)
        {
            try
            {
                // An instance that has the lock is raising the version just now. It may be frozen, so this one does not wait.
                using var markerLock = found is null ? null : Marker.TryLock(path);
                using var file = markerLock is null ? null : Marker.Open(path, FileAccess.ReadWrite);
                if (file is not null && Marker.Read(file) is { } marker && IsCurrent(marker))
                {
                    (marker with { HasData = hasData ?? marker.HasData, Version = marker.Version + 1 }).Write(file);
                    (_versionMin, _intact) = (marker.Version + 1, null);

                    // The system's own time advances only every few milliseconds, so a copy could have the same one.
                    File.SetLastWriteTimeUtc(file.SafeFileHandle, TimeProvider.System.GetUtcNow().UtcDateTime);
                }
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                // The write is committed, and must not be reported as failed.
                Notices.Print($"The marker {path} cannot be updated, so a copy that replaces it may not be noticed. {e.Message}");
            }
        }
    }

    private bool IsCurrent(Marker? marker) => marker?.Database == found!.Database && marker.Version >= _versionMin;

    private sealed record Stamp(long Bytes, DateTime Time);
}
