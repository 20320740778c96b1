using System.Diagnostics;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// Returns free pages of a database file to the operating system, in short steps between log entries. The last pages of the file move to
/// the free ones, so the rows, their rowids and their order stay the same.
/// </summary>
internal sealed class FileCompactor(Connection connection, WriterTransaction transaction, int freePercentMax) : IDisposable
{
    /// <summary>Fewer free pages are not worth the work: 1 MiB.</summary>
    private const int FreePagesMin = 256;

    private static readonly TimeSpan _stepMax = TimeSpan.FromMilliseconds(5);

    private readonly InternalStatement _countFree = connection.CreateInternal("PRAGMA freelist_count");
    private readonly InternalStatement _countAll = connection.CreateInternal("PRAGMA page_count");
    private readonly InternalStatement _release = connection.CreateInternal("PRAGMA incremental_vacuum(16)");

    private bool _isRunning;

    /// <summary>Returns all free pages as soon as possible, however few they are.</summary>
    public void Request() => _isRunning = true;

    /// <summary>Whether there is something to do.</summary>
    public bool IsDue()
    {
        var free = Read(_countFree);
        _isRunning = free > 0 && (_isRunning || (free >= FreePagesMin && free * 100 > Read(_countAll) * freePercentMax));
        return _isRunning;
    }

    /// <summary>Returns free pages for a few milliseconds. No entry is open.</summary>
    public void Run()
    {
        var started = Stopwatch.GetTimestamp();
        while (Read(_countFree) > 0 && Stopwatch.GetElapsedTime(started) < _stepMax)
        {
            _release.Run();
        }

        transaction.Commit();
        transaction.Begin();
    }

    public void Dispose()
    {
        _countFree.Dispose();
        _countAll.Dispose();
        _release.Dispose();
    }

    private static long Read(InternalStatement statement)
    {
        _ = statement.Step();
        var value = statement.Integer(0);
        statement.Reset();
        return value;
    }
}
