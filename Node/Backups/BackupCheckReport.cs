namespace DistDb.Node.Backups;

/// <summary>The result of a <see cref="BackupCheck"/>.</summary>
/// <param name="Timelines">What can be restored, for each timeline that was checked.</param>
/// <param name="Problems">Each damaged or missing file, and each gap in the archive, as a sentence. Empty if everything is intact.</param>
/// <param name="Affected">The databases that have a damaged or missing backup, sorted. It contains <c>tokens.json</c> for the tokens.
/// Problems that concern all databases, such as those of a list or of the archive, add no name.</param>
/// <param name="SegmentCount">The number of archive files that were read.</param>
/// <param name="Branches">The timelines among which <c>--restore-from</c> would have to choose; empty if a single file was checked.</param>
/// <param name="DamagedInUse">The damaged objects that the next backup would share, unless it reads them back or they are deleted.</param>
/// <param name="Replayed">The result of the trial restore; null if there was none, or it failed as a whole.</param>
internal sealed record BackupCheckReport(
    IReadOnlyList<CheckedTimeline> Timelines,
    IReadOnlyList<string> Problems,
    IReadOnlyList<string> Affected,
    int BackupCount,
    int SegmentCount,
    IReadOnlyList<string> Branches,
    IReadOnlyList<string> DamagedInUse,
    ReplayedBackup? Replayed
);

/// <summary>The result of a trial restore.</summary>
/// <param name="Index">The last entry that they contain.</param>
internal sealed record ReplayedBackup(int DatabaseCount, long Index);

/// <summary>What can be restored on one timeline.</summary>
/// <param name="Id">Its short id, for <c>--timeline</c>.</param>
/// <param name="Start">How it began, as a clause.</param>
/// <param name="Ranges">The entries that can be restored, in ascending order. Without an archive, each backup is a range by itself.</param>
internal sealed record CheckedTimeline(string Id, string Start, IReadOnlyList<RestorableRange> Ranges);

/// <summary>Consecutive log entries, to each of which the databases can be restored.</summary>
/// <param name="FirstIndex">The first entry, which is that of a backup.</param>
/// <param name="From">The earliest time, or null if nothing had been written yet.</param>
/// <param name="LastIndex">The last entry, inclusive.</param>
/// <param name="To">The latest time, or null if nothing had been written yet.</param>
/// <param name="Except">The databases that cannot be restored in this range, sorted; <c>tokens.json</c> for the tokens.</param>
internal sealed record RestorableRange(
    long FirstIndex,
    DateTimeOffset? From,
    long LastIndex,
    DateTimeOffset? To,
    IReadOnlyList<string> Except
);
