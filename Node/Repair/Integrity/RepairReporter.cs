using DistDb.Node.Cluster.Health;
using DistDb.Node.Commands;

namespace DistDb.Node.Repair.Integrity;

/// <summary>Describes the repairs on this node, for its status, its log and other nodes.</summary>
internal sealed partial class RepairReporter(HealthMonitor health, CopyRequests requests, ILogger logger)
{
    /// <summary>A status lists at most this many databases.</summary>
    private const int DatabasesMax = 100;

    private bool _wasStalled;

    /// <summary>The replacement of this node's files, or the pending decisions about them; null if there are none.</summary>
    public RepairStatus? View
    {
        get
        {
            static bool IsFine(FileHealth file) => file.IsSound;
            if (health.FindFailing(null, IsFine) is null or DatabaseName.Cluster)
            {
                return IsFine(health.Of(DatabaseName.Cluster)) ? null : Describe(DatabaseName.Cluster);
            }

            // Faulty files come first, then the copy in progress. A new node has too many outdated files to sort them all.
            var current = requests.Current;
            var failing = health.Faulty.Concat(health.Files.Where(f => f.Value.IsOutdated).Take(DatabasesMax)).ToList();
            if (current is not null && health.Of(current) is { IsOutdated: true } arriving)
            {
                failing.Add(new(current, arriving));
            }

            var files = failing.DistinctBy(f => f.Key).OrderBy(f => (f.Value.IsOutdated, f.Key != current)).Take(DatabasesMax).ToList();
            return files is [var (first, worst), ..]
                ? Describe(first) with
                {
                    Databases = [.. files.Select(file => file.Key)],
                    DatabaseCount = Math.Max(files.Count, health.Faulty.Count + health.OutdatedCount),
                    CatchingUp = worst.IsOutdated && !requests.IsStalled,
                }
                : null;
        }
    }

    /// <summary>Why this node will not take part in a comparison soon, as a clause; null if it may.</summary>
    public string? FindObstacle() =>
        health.IsReplacingAll ? "its data is being replaced"
        : requests.LacksEntries ? "it needs a snapshot to catch up"
        : null;

    /// <summary>Logs when copies stop arriving. Called every few dozen milliseconds.</summary>
    public void Sweep()
    {
        var isStalled = requests.IsStalled;
        if (isStalled && !_wasStalled && View is { Databases: [var first, ..] } view)
        {
            LogStalled(view.DatabaseCount, first, view.Step);
        }

        _wasStalled = isStalled;
    }

    private RepairStatus Describe(string name)
    {
        var file = health.Of(name);
        if (file.Reason is { } reason)
        {
            var step =
                file.State == ContentState.Condemned ? "The bad file will be moved aside."
                : file.IsBeyondRepair ? RepairCoordinator.BeyondRepair
                : requests.Describe(name);
            return RepairStatus.Of(reason, file.Since, step, file.QuarantineFolder);
        }

        if (file.HasDamagedPage)
        {
            var step =
                file.HasDonor ? requests.Describe(name)
                : file.RepairCount >= FileHealth.RepairCountMax ? RepairCoordinator.BeyondRepair
                : RepairCoordinator.KeepsDamaged;
            return RepairStatus.Of(RepairCoordinator.DescribeDamagedPage(name), file.Since, step);
        }

        // The file may have become sound since it was listed.
        var difference = file.Mark?.Reason ?? "The file has just been repaired.";
        return RepairStatus.Of(difference, file.Since, "The file is marked as suspect, and serves only local reads until it is repaired.");
    }

    [LoggerMessage(
        EventId = 439,
        Level = LogLevel.Warning,
        Message = "This node is missing {Count} databases, such as \"{Database}\", and has received nothing for 10 s. {Step}"
    )]
    private partial void LogStalled(int count, string database, string step);
}
