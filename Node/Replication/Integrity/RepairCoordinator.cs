using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Members;
using DistDb.Node.Replication.Snapshots;
using DistDb.Node.Replication.Writes;

namespace DistDb.Node.Replication.Integrity;

/// <summary>
/// Follows the replacement of a file from the moment when it is given up until its copy is installed, and keeps its
/// <see cref="FileHealth"/> and the log in step (ADR 44). <see cref="VerdictHandler"/> and <see cref="DivergenceHandler"/> find bad files,
/// <see cref="BadFileRemover"/> moves them aside, and <see cref="CopyRequests"/> fetches the copies.
/// </summary>
internal sealed partial class RepairCoordinator(
    ReplicationOptions options,
    DatabaseSet databases,
    HealthMonitor health,
    MemberDirectory directory,
    BadFiles badFiles,
    CopyRequests requests,
    ReplicaVerifier verifier,
    LeaderHandover handover,
    ILogger logger
)
{
    /// <summary>The message for operators if there is no other node to copy the content from.</summary>
    public const string NoDonor = "No other node has a good copy: stop this node and restore its folder from a backup.";

    /// <summary>The message for operators if the repair has given up.</summary>
    public static readonly string BeyondRepair =
        $"This node has stopped repairing itself, because {FileHealth.RepairCountMax} copies in a row were bad after their arrival. "
        + "Check its disk and memory, and whether a SQLite extension computes other results on this machine. Then restart the node.";

    /// <summary>Takes note of what the start has found.</summary>
    /// <param name="task">The replacement of all files, if it was necessary.</param>
    /// <param name="hasUnconfirmedCopies">See <see cref="CopyRecords.HasUnconfirmed"/>.</param>
    public void OnStarted(RepairTask? task, bool hasUnconfirmedCopies)
    {
        databases.Missing.Lost += OnLost;
        if (task is not null)
        {
            health.Update(DatabaseName.Cluster, file => file.MustBeReplaced(task.Reason, task.Since));
            LogRepairBegins(task.Reason);
            OnMovedAside(task);
            return;
        }

        foreach (var (name, missing) in databases.Missing.All)
        {
            OnLost(name, missing);
        }

        if (hasUnconfirmedCopies)
        {
            verifier.Demand();
        }
    }

    /// <summary>Whether the state of the repairs lets this node begin or request a verification.</summary>
    public bool AllowsVerification(bool isLeader)
    {
        // If a verification without repair found a file bad, the operator decides.
        var awaitsOperator = health.Contested.Values.Any(file => file.State == ContentState.Outvoted);

        // While outdated databases arrive, a verification of all could not confirm this node.
        var isCatchingUp = requests.Current is { } name && health.Of(name).IsOutdated && !isLeader;
        return !awaitsOperator && !isCatchingUp;
    }

    /// <summary>Called by a worker before a file is discarded.</summary>
    /// <exception cref="DatabaseTamperedException">There is no other node.</exception>
    public void OnRepairBegins(RepairRequest request)
    {
        if (directory.Peers.Count == 0 && !request.IsObsolete)
        {
            throw new DatabaseTamperedException($"{request.Reason} {NoDonor}");
        }

        if (request.Database != DatabaseName.Cluster)
        {
            return;
        }

        badFiles.MarkBad(DatabaseName.Cluster, request.Reason);
        LogRepairBegins(request.Reason);
        verifier.Forget();
        handover.TransferNow();
    }

    /// <summary>All files were moved aside.</summary>
    public void OnMovedAside(RepairTask task)
    {
        requests.WantAll(task.MinIndex);
        LogMovedAside("all databases were", task.QuarantineFolder);
        ReportIfBeyondRepair(DatabaseName.Cluster);
    }

    /// <summary>A snapshot has replaced a file.</summary>
    public void OnInstalled(ReceivedSnapshot snapshot)
    {
        var (name, old) = (snapshot.Database, health.Of(snapshot.Database));
        var wasBad = old is { State: not ContentState.Good, IsOutdated: false };
        if (snapshot.IsOfCluster)
        {
            verifier.Forget();
            foreach (var other in health.Files.Keys.Where(other => other != name))
            {
                health.Update(other, file => databases.Names.Contains(other) ? file.DivergenceEnded() : FileHealth.Good);
            }
        }

        if (wasBad && !snapshot.IsOfCluster)
        {
            verifier.Replaced(name);
        }
        else if (wasBad || snapshot.Origin != 0 || options.Maintenance.VerifyInterval > TimeSpan.Zero)
        {
            verifier.Demand();
        }

        health.Update(name, file => file.Replaced(isOfConfirmed: snapshot.Origin == 0));
        if (wasBad)
        {
            LogRepaired(snapshot.IsOfCluster ? "for each database that arrives" : $"for the database \"{name}\" again");
        }
        else if (old.IsOutdated && databases.Missing.All.IsEmpty)
        {
            LogCaughtUp();
        }
    }

    /// <summary>Nodes as text, such as <c>nodes 1 and 2</c>.</summary>
    internal static string Names(IReadOnlyList<NodeId> nodes) =>
        nodes.Count == 1 ? $"node {nodes[0]}" : $"nodes {string.Join(", ", nodes.SkipLast(1))} and {nodes[^1]}";

    private void OnLost(string name, MissingFile missing)
    {
        badFiles.MarkBad(name, missing.Reason, missing.IsOutdated);
        if (missing.IsOutdated)
        {
            return;
        }

        if (missing.HasMissedRestore)
        {
            LogMissedRestore(name);
        }
        else
        {
            LogLost(missing.Reason, name);
        }

        if (missing.QuarantineFolder is { } quarantine)
        {
            var what = $"the database \"{name}\" was";
            LogMovedAside(what, quarantine);
        }

        ReportIfBeyondRepair(name);
    }

    private void ReportIfBeyondRepair(string name)
    {
        if (health.Of(name) is { IsBeyondRepair: true, Reason: { } reason })
        {
            LogGivesUp(BeyondRepair, reason);
        }
    }

    [LoggerMessage(
        EventId = 424,
        Level = LogLevel.Error,
        Message = "{Reason} This node rejects requests until its data is replaced with a copy from another node."
    )]
    private partial void LogRepairBegins(string reason);

    [LoggerMessage(EventId = 435, Level = LogLevel.Error, Message = "{Advice} The last problem: {Reason}")]
    private partial void LogGivesUp(string advice, string reason);

    [LoggerMessage(
        EventId = 428,
        Level = LogLevel.Error,
        Message = "{Reason} This node rejects requests for the database \"{Database}\" until it has a copy from another node."
    )]
    private partial void LogLost(string reason, string database);

    [LoggerMessage(
        EventId = 445,
        Level = LogLevel.Warning,
        Message = "This node lacked a file for the restore of \"{Database}\", and rejects requests for it until it has a copy."
    )]
    private partial void LogMissedRestore(string database);

    [LoggerMessage(EventId = 426, Level = LogLevel.Information, Message = "Repair: {What} moved to {File}.")]
    private partial void LogMovedAside(string what, string file);

    [LoggerMessage(
        EventId = 429,
        Level = LogLevel.Information,
        Message = "Repair: the copy is installed, and this node accepts requests {Which}."
    )]
    private partial void LogRepaired(string which);

    [LoggerMessage(EventId = 438, Level = LogLevel.Information, Message = "Catching up: all databases have arrived.")]
    private partial void LogCaughtUp();
}
