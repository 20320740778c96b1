namespace DistDb.Node.Machine.Platform;

/// <summary>
/// Counts the file handles of this process that grow with its load: those of open databases, and clients' connections. Both may use what
/// the other leaves. Some always remain, because a node stops if it cannot open a file that it must write. Thread safe.
/// </summary>
internal static class FileHandles
{
    private static readonly long _limit = HostSystem.Current.FindOpenFilesMax() ?? int.MaxValue;

    /// <summary>
    /// Half of these are for connections that arrive faster than databases are closed, and half for all that is not counted.
    /// </summary>
    private static readonly long _spare = Math.Min(_limit / 2, Math.Max(1024, _limit / 8));

    private static long _count;

    public static long Count => Interlocked.Read(ref _count);

    /// <summary>Above this <see cref="Count"/>, databases are closed.</summary>
    public static long DatabasesMax => _limit - _spare;

    /// <summary>Whether new connections must be refused.</summary>
    public static bool AreUsedUp => Count > _limit - (_spare / 2);

    /// <summary>Counts handles that were opened, or with a negative number, closed.</summary>
    public static void Add(int count) => Interlocked.Add(ref _count, count);
}
