namespace DistDb.Node.Machine.Disk;

/// <summary>
/// An empty file that occupies disk space. Other programs do not respect a node's reserve, but they cannot take this. If they fill the
/// disk, the node shrinks it to commit what it has acknowledged, to vote, and to open databases for reads. Thread safe.
/// </summary>
/// <param name="path">The file. An existing one is taken over.</param>
/// <param name="bytesMax">The most that it may occupy.</param>
internal sealed class Ballast(string path, long bytesMax)
{
    /// <summary>Its name in a node's directory.</summary>
    public const string Name = "ballast";

    /// <summary>Enough for hundreds of small commits, or for opening a hundred databases.</summary>
    private const long UsualBytes = 4 << 20;

    /// <summary>It shrinks in small steps, because the program that has filled the disk may take each of them.</summary>
    private const long StepBytes = 64 << 10;

    private readonly Lock _lock = new();
    private readonly long _fullBytes = Math.Min(UsualBytes, bytesMax);
    private long _bytes = new FileInfo(path) is { Exists: true } file ? file.Length : 0;

    /// <summary>Gives some of the ballast's space to the disk. False if there is none left.</summary>
    /// <param name="isEssential">Otherwise half of it stays. Clients can open databases again and again, and would use it up.</param>
    public bool TryShed(bool isEssential)
    {
        lock (_lock)
        {
            if (!isEssential && _bytes <= _fullBytes / 2)
            {
                return false;
            }

            var (before, after) = (_bytes, Math.Max(0, _bytes - StepBytes));
            try
            {
                if (before > 0)
                {
                    using var file = File.OpenHandle(path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite | FileShare.Delete);
                    RandomAccess.SetLength(file, after);
                }

                _bytes = after;
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                // An operator has deleted it to make room. The caller's write fails or waits as without a ballast.
                _bytes = 0;
            }

            return before > 0;
        }
    }

    /// <summary>Gives it its full size, unless it has that, or the disk has no room.</summary>
    public void Restore()
    {
        lock (_lock)
        {
            try
            {
                if (_bytes < _fullBytes)
                {
                    _bytes = 0;
                    using var file = File.OpenHandle(path, FileMode.Create, FileAccess.Write, preallocationSize: _fullBytes);
                    RandomAccess.SetLength(file, _fullBytes);
                    _bytes = _fullBytes;
                }
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                // Another program has just filled the disk, or deleted the directory. The next call tries again. The node works without a
                // ballast, and a disk that is broken fails the next write to the log.
            }
        }
    }
}
