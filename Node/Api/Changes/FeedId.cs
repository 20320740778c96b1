using DistDb.Node.Commands;
using DistDb.Node.Engine.Changes;

namespace DistDb.Node.Api.Changes;

/// <summary>
/// The id of an event in the change feed, such as <c>17@3fa2b1c0</c>. It names the timeline, because a cluster that was restored,
/// recovered or started on old copies of its files uses the same indexes for other entries.
/// </summary>
/// <param name="TimelineId">The <see cref="Timeline.ShortId"/>; null for a plain index, such as that of a query.</param>
internal readonly record struct FeedId(ChangePosition Position, string? TimelineId)
{
    /// <summary>Parses the result of <see cref="ToString"/>; null if it is invalid.</summary>
    public static FeedId? TryParse(string text)
    {
        var parts = text.Split('@', 2);
        var id = parts.ElementAtOrDefault(1);
        var isValid = id is null || (id.Length == Timeline.ShortIdLength && id.All(char.IsAsciiHexDigitLower));
        return isValid && ChangePosition.TryParse(parts[0], out var position) ? new(position, id) : null;
    }

    /// <summary>
    /// Whether this position certainly belongs to the log of a timeline. A plain index can come from any ancestor, so it is certain only
    /// if it precedes the first branch.
    /// </summary>
    public bool IsIn(Timeline timeline)
    {
        var (id, index) = (TimelineId ?? timeline.Parts.Last().Timeline.ShortId, Position.Index);
        return this is { TimelineId: null, Position.Index: 0 }
            || timeline.Log.Any(part => part.Timeline.ShortId == id && index <= part.LastIndex);
    }

    public override string ToString() => TimelineId is null ? $"{Position}" : $"{Position}@{TimelineId}";
}
