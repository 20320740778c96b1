using System.Globalization;
using DistDb.Node.Database.Files;
using DistDb.Node.Disk;
using DistDb.Node.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Storage;

namespace DistDb.Node.Replication.Integrity;

/// <summary>
/// Remembers on disk which files are known to differ from another node's. A restart is the natural reaction to a database that accepts no
/// writes, and must neither make such a file trusted nor take its vote away. Thread safe.
/// <code>
/// differences    lines "name index [entry effect may-be-non-deterministic]", the second part for a vote that has no winner
/// </code>
/// </summary>
internal sealed class DifferenceRecords(NodeFolder folder, HealthMonitor health, NodeRuntime runtime)
{
    /// <summary>The name of the file in the node's folder.</summary>
    public const string FileName = "differences";

    private readonly string _path = Path.Combine(folder.Path, FileName);
    private readonly Lock _saving = new();
    private volatile string _saved = "";

    /// <summary>
    /// The records of an earlier process: each database with its <see cref="FileHealth.DifferenceAt"/> and its open vote.
    /// </summary>
    /// <exception cref="IOException">The file cannot be read.</exception>
    public List<(string Name, LogIndex Index, Divergence? Divergence)> Load()
    {
        _saved = File.Exists(_path) ? File.ReadAllText(_path) : "";
        try
        {
            return [.. _saved.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(Parse)];
        }
        catch (Exception e) when (e is FormatException or OverflowException)
        {
            throw new IOException($"The file {_path} is damaged. Nothing was changed. Delete it, and run distdb verify.", e);
        }
    }

    /// <summary>Stores the current differences. They are on disk when this returns.</summary>
    /// <exception cref="IOException">The disk failed.</exception>
    public void Save()
    {
        using var saving = runtime.Enter(_saving);
        if (Format() is var text && text != _saved)
        {
            DurableFile.Write(_path, text);
            _saved = text;
        }
    }

    /// <summary>Stores the changes, if the disk has room and the folder exists. Called regularly.</summary>
    /// <exception cref="IOException">The disk failed.</exception>
    public void Sweep()
    {
        try
        {
            // A write would wait for room, and with it all other periodic work of the node.
            if (Format() != _saved && DiskAccount.Of(_path).Room is { IsFull: false, IsStalled: false })
            {
                Save();
            }
        }
        catch (Exception e) when (e is DiskFullException or DirectoryNotFoundException)
        {
            // The next call tries again.
        }
    }

    private static string LineOf(string name, FileHealth file) =>
        file.Divergence is { IsApplied: true } open
            ? FormattableString.Invariant(
                $"{name} {file.DifferenceAt!.Value.Value} {open.Index.Value} {open.Effect} {open.MayBeNonDeterministic}\n"
            )
            : FormattableString.Invariant($"{name} {file.DifferenceAt!.Value.Value}\n");

    private static LogIndex IndexOf(string text) => new(long.Parse(text, CultureInfo.InvariantCulture));

    private string Format() =>
        string.Concat(health.Contested.Where(file => file.Value.DifferenceAt is not null).Select(file => LineOf(file.Key, file.Value)));

    private (string, LogIndex, Divergence?) Parse(string line) =>
        line.Split(' ') switch
        {
            [var name, var index] => (name, IndexOf(index), null),
            [var name, var index, var entry, var effect, var mayBeNonDeterministic] => (
                name,
                IndexOf(index),
                new(
                    IndexOf(entry),
                    ulong.Parse(effect, CultureInfo.InvariantCulture),
                    $"Before this node's start, entry {entry} had another effect on its database \"{name}\" than on the leader's.",
                    runtime.Time.GetUtcNow(),
                    IsOfCommit: false,
                    name
                )
                {
                    IsApplied = true,
                    MayBeNonDeterministic = bool.Parse(mayBeNonDeterministic),
                }
            ),
            _ => throw new FormatException(),
        };
}
