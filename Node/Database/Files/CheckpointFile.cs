using System.Globalization;

namespace DistDb.Node.Database.Files;

/// <summary>
/// Records the log entry up to which all databases of a directory are on disk. At startup, the log is replayed from there.
/// <code>
/// index time       the first line
/// position name    a line for each database
/// </code>
/// </summary>
/// <param name="TimeMs">The latest time of all entries up to it, or a later one, in milliseconds since 1970 UTC.</param>
/// <param name="Positions">The last entry that each database is known to have on disk. A file without it was replaced by an older copy.
/// Databases that are missing here must be examined.</param>
internal sealed record CheckpointFile(long Index, long TimeMs, IReadOnlyDictionary<string, long> Positions)
{
    /// <summary>Its name in the directory.</summary>
    public const string Name = "checkpoint";

    /// <summary>Reads the file. If it is missing or damaged, the checkpoint is before the first entry, and lists no databases.</summary>
    /// <exception cref="IOException">It cannot be read.</exception>
    public static CheckpointFile Read(string folder)
    {
        var path = Path.Combine(folder, Name);
        string[][] lines = [.. (File.Exists(path) ? File.ReadAllLines(path) : []).Select(line => line.Split(' '))];
        return
            lines is [[_, var timeMs], ..]
            && Parse(timeMs) is { } time
            && lines.All(line => line.Length == 2 && Parse(line[0]) is not null)
            && lines.Skip(1).DistinctBy(line => line[1]).Count() == lines.Length - 1
            ? new(Parse(lines[0][0])!.Value, time, lines.Skip(1).ToDictionary(line => line[1], line => Parse(line[0])!.Value))
            : new(0, 0, new Dictionary<string, long>());

        static long? Parse(string text) => long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var n) ? n : null;
    }

    /// <summary>Replaces the file atomically. It is on disk when this returns.</summary>
    /// <exception cref="IOException">It cannot be written.</exception>
    public void Write(string folder) =>
        DurableFile.Write(
            Path.Combine(folder, Name),
            string.Concat(
                Positions
                    .Select(database => string.Create(CultureInfo.InvariantCulture, $"{database.Value} {database.Key}\n"))
                    .Prepend(string.Create(CultureInfo.InvariantCulture, $"{Index} {TimeMs}\n"))
            )
        );
}
