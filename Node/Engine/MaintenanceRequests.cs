using System.Collections.Concurrent;

namespace DistDb.Node.Engine;

/// <summary>
/// The maintenance that statements have asked for, and that cannot be done on their own connection. The node does it in the background.
/// A database is given by its path. Thread safe.
/// </summary>
internal sealed class MaintenanceRequests
{
    private readonly ConcurrentDictionary<string, bool> _vacuums = [];
    private readonly ConcurrentDictionary<string, long> _analyses = [];

    /// <summary>The databases that should return their free pages.</summary>
    public IEnumerable<string> Vacuums => Sort(_vacuums);

    /// <summary>Asks a database to return its free pages.</summary>
    public void Vacuum(string path) => _vacuums[path] = true;

    /// <summary>Whether <see cref="Vacuum"/> was called, and the compaction has not begun.</summary>
    public bool AwaitsVacuum(string path) => _vacuums.ContainsKey(path);

    /// <summary>Ends the request of <see cref="Vacuum"/>. False if there is none.</summary>
    public bool TakeVacuum(string path) => _vacuums.TryRemove(path, out _);

    /// <summary>Asks for a <see cref="Commands.StatisticsUpdate"/>.</summary>
    /// <inheritdoc cref="Commands.StatisticsUpdate.Request" path="/param"/>
    public void Analyze(string path, long rowsMin) => _analyses.AddOrUpdate(path, rowsMin, (_, known) => Math.Min(known, rowsMin));

    /// <summary>Ends the requests of <see cref="Analyze"/>, and returns them.</summary>
    public IEnumerable<(string Path, long RowsMin)> TakeAnalyses()
    {
        foreach (var path in Sort(_analyses))
        {
            if (_analyses.TryRemove(path, out var rowsMin))
            {
                yield return (path, rowsMin);
            }
        }
    }

    /// <summary>Sorts the paths, because dictionary order differs between processes, and simulator runs must be repeatable.</summary>
    private static IEnumerable<string> Sort<T>(ConcurrentDictionary<string, T> requests) =>
        requests.IsEmpty ? [] : requests.Keys.Order(StringComparer.Ordinal);
}
