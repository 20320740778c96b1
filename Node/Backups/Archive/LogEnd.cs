using System.Globalization;
using System.Text.RegularExpressions;
using DistDb.Node.Raft;

namespace DistDb.Node.Backups.Archive;

/// <summary>
/// A majority has confirmed that a cluster's log had no later committed entry at some time. Without this, the archive of an idle cluster
/// looks like an incomplete one. It is stored as an empty file:
/// <c>distdb-log-&lt;timeline&gt;-node&lt;id&gt;-end-&lt;index&gt;-&lt;time&gt;</c>.
/// </summary>
/// <param name="Index">The last committed entry.</param>
/// <param name="TimeMs">A time before the majority was asked, in milliseconds since 1970 UTC.</param>
internal sealed partial record LogEnd(Guid TimelineId, long Index, long TimeMs)
{
    /// <summary>Parses the name of a file; null if it is another file.</summary>
    public static LogEnd? TryParse(string path) =>
        Names().Match(Path.GetFileName(path)) is { Success: true } name
            ? new(
                Guid.ParseExact(name.Groups["timeline"].Value, "n"),
                long.Parse(name.Groups["index"].Value, CultureInfo.InvariantCulture),
                long.Parse(name.Groups["time"].Value, CultureInfo.InvariantCulture)
            )
            : null;

    /// <summary>The start of a file's name, which it shares with the earlier ones of its node.</summary>
    public static string NameStartOf(string name) => Names().Match(name).Groups["start"].Value;

    /// <summary>Creates the file, and deletes the node's earlier one. It is not synced, because its loss does no harm.</summary>
    /// <exception cref="IOException">The directory cannot be written.</exception>
    public void WriteTo(string folder, NodeId node)
    {
        var name = string.Create(CultureInfo.InvariantCulture, $"{ArchiveSegment.NameStartOf(TimelineId, node)}end-{Index}-{TimeMs}");
        File.WriteAllBytes(Path.Combine(folder, name), []);
        foreach (var earlier in Directory.GetFiles(folder, NameStartOf(name) + "*").Where(path => Path.GetFileName(path) != name))
        {
            File.Delete(earlier);
        }
    }

    [GeneratedRegex(
        @"^(?<start>distdb-log-(?<timeline>[0-9a-f]{32})-node[0-9]{1,4}-end-)(?<index>[0-9]{1,18})-(?<time>[0-9]{1,14})$",
        RegexOptions.CultureInvariant
    )]
    private static partial Regex Names();
}
