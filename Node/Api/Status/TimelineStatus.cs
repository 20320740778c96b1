using DistDb.Node.Commands;

namespace DistDb.Node.Api.Status;

/// <summary>A cluster's <see cref="Timeline"/>.</summary>
/// <param name="Id">Its first eight digits are in the names of its backups.</param>
/// <param name="Ancestors">The timelines from which it descends, the parent first.</param>
internal sealed record TimelineStatus(Guid Id, IReadOnlyList<AncestorStatus> Ancestors)
{
    public static TimelineStatus Of(Timeline timeline) =>
        new(
            timeline.Id,
            [
                .. timeline
                    .Parts.Select(part => part.Timeline.Branch)
                    .OfType<Branch>()
                    .Select(b => new AncestorStatus(
                        b.Parent.Id,
                        b.LastIndex,
                        DateTimeOffset.FromUnixTimeMilliseconds(b.TimeMs),
                        b.SharesLog
                    )),
            ]
        );

    public Timeline ToTimeline() =>
        new(
            Id,
            Ancestors
                .Reverse()
                .Aggregate((Branch?)null, (earlier, a) =>
                    new(new(a.Id, earlier), a.LastIndex, a.BranchedAt.ToUnixTimeMilliseconds(), a.SharesLog)
                )
        );
}

/// <summary>A timeline from which a later one has branched off.</summary>
/// <param name="LastIndex">Its last entry that the later timeline contains.</param>
/// <param name="BranchedAt">When the later timeline began.</param>
/// <param name="SharesLog">Whether the later timeline continues its log, instead of numbering its entries from 1.</param>
internal sealed record AncestorStatus(Guid Id, long LastIndex, DateTimeOffset BranchedAt, bool SharesLog);
