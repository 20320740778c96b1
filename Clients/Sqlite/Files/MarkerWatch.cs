namespace DistDb.Sqlite.Files;

/// <summary>
/// Notices that a marker was deleted or replaced while the program runs. Thread safe.
/// <para>
/// An application that restores its own backup copies the marker back, and <see cref="File.Copy(string, string, bool)"/> keeps content,
/// time and inode. So each commit writes its time into the marker, and a marker with an earlier time is such a copy.
/// </para>
/// </summary>
/// <param name="path">The marker's file.</param>
/// <param name="found">Its content; null if the folder cannot have one.</param>
internal sealed class MarkerWatch(string path, Marker? found)
{
    /// <summary>Other instances can share the marker. They may write it a moment after they have read their clocks.</summary>
    private static readonly TimeSpan _otherWritersDelayMax = TimeSpan.FromSeconds(10);

    private readonly Guid _writer = Guid.NewGuid();
    private readonly object _lock = new();
    private DateTime _writtenAt;
    private DateTime? _firstWrittenAt;

    // The file's size and time when it was last found intact. While they stay, it is not read again.
    private volatile Stamp? _intact;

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
            // Twice, because a read can see half of another instance's write.
            _intact = IsCurrent(Marker.Read(path)) || IsCurrent(Marker.Read(path)) ? stamp : null;
            return _intact is not null;
        }
    }

    /// <summary>Makes all earlier copies of the marker outdated. Any other file at its path stays unchanged.</summary>
    /// <param name="hasData">Whether the database certainly has had data.</param>
    public void Advance(bool hasData)
    {
        lock (_lock)
        {
            try
            {
                using var file = found is null ? null : Marker.Open(path, FileAccess.ReadWrite);
                if (file is not null && Marker.Read(file) is { } marker && IsCurrent(marker))
                {
                    var now = TimeProvider.System.GetUtcNow().UtcDateTime;
                    (marker with { HasData = marker.HasData || hasData, WrittenAt = now, Writer = _writer }).Write(file);
                    (_writtenAt, _firstWrittenAt, _intact) = (now, _firstWrittenAt ?? now, null);

                    // The system's own time advances only every few milliseconds, so a copy could have the same one.
                    File.SetLastWriteTimeUtc(file.SafeFileHandle, now);
                }
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                // The write is committed, and must not be reported as failed.
                Notices.Print($"The marker {path} cannot be updated, so a copy that replaces it may not be noticed. {e.Message}");
            }
        }
    }

    private bool IsCurrent(Marker? marker) =>
        marker?.Database == found!.Database
        && (marker.Writer == _writer ? marker.WrittenAt == _writtenAt : !(marker.WrittenAt < _firstWrittenAt - _otherWritersDelayMax));

    private sealed record Stamp(long Bytes, DateTime Time);
}
