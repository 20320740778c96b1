using System.Collections.Concurrent;
using DistDb.Tests.Checkers.Linearizability;
using DistDb.Tests.Harness.Soak.Clients;

namespace DistDb.Tests.Harness.Soak;

/// <summary>The state shared by all clients of a run.</summary>
/// <param name="Options">The options.</param>
/// <param name="Arena">The cluster.</param>
/// <param name="Findings">The errors found.</param>
/// <param name="Statistics">The statistics.</param>
/// <param name="Watch">Checks that nodes never go back in time.</param>
internal sealed record SoakContext(SoakOptions Options, Arena Arena, Findings Findings, Statistics Statistics, NodeWatch Watch)
{
    private readonly ConcurrentDictionary<string, bool> _databases = new(Options.Databases.Select(name => KeyValuePair.Create(name, true)));
    private long _lastNumber;

    /// <summary>
    /// The databases that clients have created and not dropped. Databases that are currently being created or dropped may differ.
    /// </summary>
    public IReadOnlyCollection<string> Databases => [.. _databases.Keys];

    /// <summary>Returns a unique number for object keys, values and IDs.</summary>
    public long NextNumber() => Interlocked.Increment(ref _lastNumber);

    /// <summary>Called after a database was created.</summary>
    public void Created(string database) => _databases[database] = true;

    /// <summary>Called after a database was dropped.</summary>
    public void Dropped(string database) => _databases.TryRemove(database, out _);

    /// <summary>Adds the errors in a history to the findings. If there are any, saves the history in a file with this name.</summary>
    public async Task ReportAsync<TCall>(
        string name,
        IEnumerable<Operation<TCall>> history,
        IReadOnlyList<(FindingKind Kind, string Text)> errors
    )
    {
        if (errors.Count == 0)
        {
            return;
        }

        var path = Path.Combine(Arena.Cluster.Folder, $"history-{name}.txt");
        await File.WriteAllLinesAsync(
            path,
            history.OrderBy(o => o.Invoked).Select(o => $"{o.Invoked, 18} {o.Returned, 18} {o.Outcome, -8} {o.Call} by {o.Client}")
        );
        foreach (var (kind, text) in errors)
        {
            Findings.Add(kind, $"{text}\nThe whole history is in {path}.");
        }
    }
}
