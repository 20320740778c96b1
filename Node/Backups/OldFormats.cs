using DistDb.Node.Backups.Archive;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Raft;
using Microsoft.Data.Sqlite;

namespace DistDb.Node.Backups;

/// <summary>
/// How the backups and archived segments of earlier releases differ from today's. They are completed when they are read.
/// <para>A backup of DistDb 0.5 has no <see cref="BackupDescription.Origin"/> and no <see cref="BackupObject.Bytes"/>. It names its
/// cluster's id, which is also the id of its only timeline, and that has no <see cref="Timeline.Branch"/>. Before 0.7, a list has no
/// <see cref="BackupList.HasArchive"/>. All of these are read as null.</para>
/// </summary>
internal static class OldFormats
{
    /// <summary>Selects the description of a segment. Those of DistDb 0.5 lack the last two columns.</summary>
    public const string SelectSegmentHeader = "SELECT *, NULL, NULL FROM piece";

    /// <summary>
    /// The <see cref="ArchivedEntry.Obstacle"/> in a segment's column <c>overruled</c>. In DistDb 0.6, nodes could vote for another result
    /// than the one that the leader recorded. Only the winners of a vote have noted that.
    /// </summary>
    public static string? ReadObstacle(SqliteDataReader row, int column) =>
        row.IsDBNull(column) ? null : "the nodes of DistDb 0.6 chose a different result for it than their leader";

    /// <summary>Whether a backup without an origin is of a database that has existed since before it, in the same log.</summary>
    /// <param name="creation">The entry that has created the database in that timeline.</param>
    public static bool IsOfDatabase(BackupDescription backup, Timeline timeline, long creation) =>
        timeline.Log.Any(part => part.Timeline.Id == backup.TimelineId && creation <= Math.Min(backup.Index, part.LastIndex));

    /// <summary>The error for an archived entry that is not <see cref="LogCommand.IsSupported"/>.</summary>
    public static PointInTimeException Unsupported(LogIndex index) =>
        new(
            $"Entry {index} of the archive uses the protocol of DistDb 0.4, which is no longer supported. Use a later backup, or restore "
                + "this point with DistDb 0.5.0."
        );
}
