using System.Globalization;

namespace DistDb.Node.Commands;

/// <summary>
/// One history of a cluster's data, like a timeline in PostgreSQL (docs/design/backups.md). Within a timeline, the number of a log entry
/// always means the same write. A new timeline begins whenever that would no longer hold: when a cluster starts from a backup, when it is
/// recovered, and when it runs on old copies of its data directories. Backups and archived log segments name their timeline, so that a
/// restore never takes another cluster's data for its own.
/// </summary>
/// <param name="Id">Random. Unless the cluster has continued from an old copy of its directories, it equals the cluster's id.</param>
/// <param name="Branch">Where it has left its parent; null if it began without data, or if that was not recorded.</param>
internal sealed record Timeline(Guid Id, Branch? Branch = null)
{
    public const int ShortIdLength = 8;

    /// <summary>Every backup file contains the ancestors, so older ones are forgotten. Their backups can still be named.</summary>
    private const int AncestorsMax = 100;

    /// <summary>The start of the id, as it appears in the names of backups and in messages.</summary>
    public string ShortId => ShortIdOf(Id);

    /// <summary>This timeline and its ancestors, the newest first, each with the last of its entries that belongs to this one.</summary>
    public IEnumerable<TimelinePart> Parts
    {
        get
        {
            for (TimelinePart? part = new(this, long.MaxValue); part is not null; )
            {
                yield return part;
                part = part.Timeline.Branch is { } branch ? new(branch.Parent, branch.LastIndex) : null;
            }
        }
    }

    /// <summary>The first <see cref="Parts"/>, as far as they share one log, so that an entry's number is unique among them.</summary>
    public IEnumerable<TimelinePart> Log => LogOf(Id);

    public static string ShortIdOf(Guid id) => id.ToString("n")[..ShortIdLength];

    /// <summary>Creates a timeline that continues this one after an entry.</summary>
    /// <inheritdoc cref="Commands.Branch" path="/param"/>
    public Timeline BranchAt(Guid id, long lastIndex, long timeMs, bool sharesLog) =>
        new(id, new(At(lastIndex).Shorten(AncestorsMax - 1), lastIndex, timeMs, sharesLog));

    /// <summary>The timeline that has written an entry of this one's <see cref="Log"/>.</summary>
    public Timeline At(long index) => Log.Last(part => index <= part.LastIndex).Timeline;

    /// <summary>Whether the state of a timeline after an entry is a part of this one's history.</summary>
    public bool Contains(Guid timeline, long index) => Parts.Any(part => part.Timeline.Id == timeline && index <= part.LastIndex);

    /// <summary>Whether both timelines descend from the same one.</summary>
    public bool IsRelatedTo(Timeline other) => Parts.Select(IdOf).Intersect(other.Parts.Select(IdOf)).Any();

    /// <summary>The <see cref="Parts"/> that share their log with one of them, the newest first; empty if it is not among them.</summary>
    public IReadOnlyList<TimelinePart> LogOf(Guid timeline)
    {
        List<TimelinePart> log = [];
        foreach (var part in Parts)
        {
            log.Add(part);
            if (part.Timeline.Branch is { SharesLog: true })
            {
                continue;
            }

            if (log.Exists(member => IdOf(member) == timeline))
            {
                return log;
            }

            log.Clear();
        }

        return [];
    }

    public override string ToString() => ShortId;

    private static Guid IdOf(TimelinePart part) => part.Timeline.Id;

    private Timeline Shorten(int ancestorCount) =>
        new(Id, ancestorCount == 0 || Branch is null ? null : Branch with { Parent = Branch.Parent.Shorten(ancestorCount - 1) });
}

/// <summary>A timeline as a part of a later one's history.</summary>
/// <param name="LastIndex">Its last entry that belongs to that history; <see cref="long.MaxValue"/> for the later timeline itself.</param>
internal sealed record TimelinePart(Timeline Timeline, long LastIndex);

/// <summary>
/// The point at which a timeline has left its parent. The log, the cluster's file, backups and archived segments all store it as the same
/// text, with a line for each ancestor, the parent first:
/// <code>
/// &lt;id of the ancestor&gt; &lt;last index&gt; &lt;time in ms&gt; continued|restored
/// </code>
/// </summary>
/// <param name="LastIndex">The last entry of the parent that the new timeline contains.</param>
/// <param name="TimeMs">When the new timeline began, in milliseconds since 1970 UTC.</param>
/// <param name="SharesLog">True if the new timeline continues the parent's log. False if it has loaded a backup into a new log, whose
/// entries are numbered from 1.</param>
internal sealed record Branch(Timeline Parent, long LastIndex, long TimeMs, bool SharesLog)
{
    private const string Continued = "continued";
    private const string Restored = "restored";

    /// <summary>
    /// More lines than any version writes. Comparing and printing a branch is recursive, so a file must not choose the depth.
    /// </summary>
    private const int LinesMax = 1000;

    /// <summary>Reads the result of <see cref="ToString"/>; null for null.</summary>
    /// <exception cref="InvalidDataException">The text is invalid.</exception>
    public static Branch? Parse(string? text)
    {
        Branch? branch = null;
        foreach (var line in (text?.Split('\n', LinesMax) ?? []).Reverse())
        {
            branch =
                line.Split(' ') is [var id, var index, var time, (Continued or Restored) and var kind]
                && Guid.TryParseExact(id, "n", out var parent)
                && long.TryParse(index, NumberStyles.None, CultureInfo.InvariantCulture, out var lastIndex)
                && long.TryParse(time, NumberStyles.None, CultureInfo.InvariantCulture, out var timeMs)
                && timeMs <= DateTimeOffset.MaxValue.ToUnixTimeMilliseconds()
                    ? new(new(parent, branch), lastIndex, timeMs, SharesLog: kind == Continued)
                    : throw new InvalidDataException("The description of a timeline is invalid.");
        }

        return branch;
    }

    /// <summary>The stored text.</summary>
    public override string ToString() =>
        string.Create(CultureInfo.InvariantCulture, $"{Parent.Id:n} {LastIndex} {TimeMs} {(SharesLog ? Continued : Restored)}")
        + (Parent.Branch is { } earlier ? $"\n{earlier}" : "");
}
