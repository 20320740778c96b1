namespace DistDb.Sqlite.Files;

/// <summary>
/// Locks a marker, so that <c>File.Copy</c> and other reads of .NET programs fail. Otherwise an application's own backup would succeed, and
/// contain no data. If instances share a marker, one has the lock, and the others take it over when that one ends. Thread safe.
/// </summary>
/// <param name="path">The marker's file.</param>
internal sealed class CopyGuard(string path)
{
    private static readonly TimeSpan _retryPause = TimeSpan.FromSeconds(1);

    private readonly object _lock = new();
    private FileStream? _locked;
    private ITimer? _retry;

    /// <summary>Locks the file that is at the path now, and releases an earlier one.</summary>
    public void Renew()
    {
        lock (_lock)
        {
            _retry?.Dispose();
            _locked?.Dispose();
            try
            {
                _locked = OperatingSystem.IsWindows()
                    ? Marker.Open(path, FileAccess.Read)
                    : new(path, FileMode.Open, FileAccess.Read, FileShare.None);
                if (OperatingSystem.IsWindows())
                {
                    // Windows enforces its locks, and other instances must still read the rest.
                    _locked.Lock(Math.Max(_locked.Length - 1, 0), 1);
                }
            }
            catch (IOException e) when (Marker.IsLocked(e))
            {
                _retry = TimeProvider.System.CreateTimer(_ => Renew(), state: null, _retryPause, Timeout.InfiniteTimeSpan);
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                Notices.Print($"The marker {path} cannot be locked, so a copy of it may succeed although it has no data. {e.Message}");
            }
        }
    }
}
