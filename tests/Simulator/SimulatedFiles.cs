using DistDb.Node.Commands;
using DistDb.Node.Raft;

namespace DistDb.Tests.Simulator;

/// <summary>
/// The files of a node with a write path, each as the entries that it has applied. A power failure can undo the entries of each file since
/// its last sync, whatever it does to the others.
/// </summary>
internal sealed class SimulatedFiles
{
    public static readonly string[] Databases = ["a", "b", "c", "d"];
    public static readonly string[] Lanes = [.. Databases, DatabaseName.Cluster];
    public static readonly string History = DatabaseName.HistoryQuery.Value;

    // For each file, its positions from the synced one to the latest.
    private readonly Dictionary<string, List<LogIndex>> _positions = Lanes
        .Append(History)
        .ToDictionary(name => name, _ => new List<LogIndex> { default });

    /// <summary>The last entry that any file has.</summary>
    public LogIndex Last => _positions.Values.Max(positions => positions[^1]);

    /// <summary>The last entry of a file.</summary>
    public LogIndex this[string name] => _positions[name][^1];

    public void Commit(string name, LogIndex index) => _positions[name].Add(index);

    /// <summary>The entries of a file up to this one are on disk.</summary>
    public void Sync(string name, LogIndex index) => _positions[name].RemoveRange(0, Math.Max(0, _positions[name].IndexOf(index)));

    /// <summary>After a crash, the operating system may still have what was not synced.</summary>
    public void Crash(Random random)
    {
        foreach (var positions in random.Next(2) == 0 ? _positions.Values.ToList() : [])
        {
            var kept = random.Next(positions.Count) + 1;
            positions.RemoveRange(kept, positions.Count - kept);
        }
    }

    /// <summary>Replaces all files with those of a snapshot.</summary>
    public void Replace(LogIndex index, WriteChecker writes)
    {
        foreach (var (name, positions) in _positions)
        {
            positions.Clear();
            positions.Add(name == History ? index : writes.LastOf(name, index));
        }
    }
}
