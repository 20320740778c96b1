using DistDb.Node.Commands;
using DistDb.Node.Database.Files;

namespace DistDb.Node.Backups.Archive;

/// <summary>The result of a restore to a point in time.</summary>
/// <param name="Index">The last entry included.</param>
/// <param name="TimeMs">The time of that entry, in milliseconds since 1970 UTC.</param>
/// <param name="BackupIndex">The last entry included in the backup.</param>
/// <param name="EntryCount">The number of later entries that changed the database.</param>
/// <param name="IsOtherSqlite">Whether some entries were executed by a SQLite library that this process does not have. Effects that the
/// cluster did not record may then differ.</param>
internal sealed record PointInTimeResult(
    string Database,
    long Index,
    long TimeMs,
    long BackupIndex,
    long EntryCount,
    bool ForeignKeys,
    bool IsOtherSqlite
)
{
    /// <summary>The newest timeline of the log that was replayed.</summary>
    public Guid TimelineId { get; init; }

    /// <summary>The last entry and its time, for messages.</summary>
    public string Point => PointInTime.Describe(Index, TimeMs);

    /// <summary>For a restore to the end of the archive: a warning about the writes that it lacks; null if there are none.</summary>
    /// <param name="end">Where the log of the running cluster ends.</param>
    public string? DescribeMissingWrites(LogEnd end) =>
        TimelineId != end.TimelineId
            ? $"The restored data comes from the timeline {Timeline.ShortIdOf(TimelineId)}, up to {Point}. It contains no writes from "
                + "this cluster's timeline."
        : Index < end.Index ? $"The archive ends at {Point}. Later writes are not archived yet, and were not restored."
        : null;
}

/// <summary>The results of a restore of one or several databases.</summary>
/// <param name="Results">The databases that were rolled forward, sorted by name.</param>
/// <param name="Warnings">The archive files that could not be used.</param>
internal sealed record PointInTimeReport(IReadOnlyList<PointInTimeResult> Results, IReadOnlyList<string> Warnings)
{
    /// <summary>The entry and the timeline that were reached.</summary>
    public required BackupDescription Point { get; init; }

    /// <summary>The databases that could not be rolled forward, sorted by name.</summary>
    public IReadOnlyList<(string Database, string Reason)> Failures { get; init; } = [];
}
