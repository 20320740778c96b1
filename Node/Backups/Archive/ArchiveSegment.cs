using System.Globalization;
using System.Text.RegularExpressions;
using DistDb.Node.Raft;

namespace DistDb.Node.Backups.Archive;

/// <summary>
/// A closed segment of an archived log: consecutive committed entries, in a file
/// <c>distdb-log-&lt;timeline&gt;-node&lt;id&gt;-&lt;first&gt;-&lt;last&gt;.db</c>. A directory may contain segments of several nodes and
/// timelines. See <see cref="ArchiveSegmentWriter"/> for the format.
/// </summary>
/// <param name="Node">The node that archived its log.</param>
internal sealed partial record ArchiveSegment(string Path, Guid TimelineId, NodeId Node, LogIndex First, LogIndex Last)
{
    public const string NameStart = "distdb-log-";

    /// <summary>The suffix of a segment's file until it is closed.</summary>
    public const string DraftSuffix = ".part";

    /// <summary>Its path, or its URL in an object store, for messages.</summary>
    public string Location { get; init; } = Path;

    /// <summary>Its last entry that belongs to the log being read. It is before <see cref="Last"/> if that log has branched off.</summary>
    public LogIndex LastUsed { get; init; } = Last;

    public static string NameOf(Guid timelineId, NodeId node, LogIndex first, LogIndex last) =>
        $"{NameStartOf(timelineId, node)}{first}-{last}.db";

    /// <summary>The name of a segment's file until it is closed.</summary>
    /// <param name="writer">Identifies the process, because a node on a copy of the directory has the same id; <c>*</c> for a
    /// pattern.</param>
    public static string DraftNameOf(Guid timelineId, NodeId node, string writer) =>
        $"{NameStartOf(timelineId, node)}next{writer}.db{DraftSuffix}";

    /// <summary>All segments in a directory, in no particular order.</summary>
    /// <exception cref="IOException">The directory cannot be read.</exception>
    public static IEnumerable<ArchiveSegment> List(string folder) => Find(Directory.GetFiles(folder));

    /// <summary>Finds the segments among other files.</summary>
    public static IEnumerable<ArchiveSegment> Find(IEnumerable<string> paths) =>
        from path in paths
        let name = Names().Match(System.IO.Path.GetFileName(path))
        where name.Success
        select new ArchiveSegment(
            path,
            Guid.ParseExact(name.Groups["timeline"].Value, "n"),
            new(int.Parse(name.Groups["node"].Value, CultureInfo.InvariantCulture)),
            new(long.Parse(name.Groups["first"].Value, CultureInfo.InvariantCulture)),
            new(long.Parse(name.Groups["last"].Value, CultureInfo.InvariantCulture))
        );

    public static string NameStartOf(Guid timelineId, NodeId node) => $"{NameStartOf(timelineId)}node{node}-";

    /// <summary>The start of the names of all nodes' files.</summary>
    public static string NameStartOf(Guid timelineId) => $"{NameStart}{timelineId:n}-";

    [GeneratedRegex(
        @"^distdb-log-(?<timeline>[0-9a-f]{32})-node(?<node>[0-9]{1,4})-(?<first>[0-9]{1,18})-(?<last>[0-9]{1,18})\.db$",
        RegexOptions.CultureInvariant
    )]
    private static partial Regex Names();
}
