using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Consensus;
using DistDb.Node.Cluster.Health;
using DistDb.Node.Cluster.Members;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Recomputing;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Requests.Writes;

namespace DistDb.Node.Requests.Maintenance;

/// <summary>
/// Changes the cluster to a newer SQLite once all members have it. Until then, upgraded nodes execute the log with the one that the cluster
/// uses (docs/design/upgrades.md).
/// </summary>
/// <param name="mayBeAtPeer">Returns whether another node may have a good file of a database.</param>
internal sealed partial class SqliteUpgrade(
    IReadOnlyList<SqliteLibrary> libraries,
    DatabaseSet databases,
    SqliteTrial trial,
    RaftLoop raft,
    WriteService writer,
    HealthMonitor health,
    Func<string, bool> mayBeAtPeer,
    MemberDirectory directory,
    TimeProvider time,
    ILogger logger
)
{
    private const long TriedAgainMs = 60_000;

    private Task _change = Task.CompletedTask;
    private long? _triedAtMs;

    /// <summary>Why files cannot be restored now, or null. Restored files need indexes made by the newest SQLite.</summary>
    public Failure? RefusalToRestore() =>
        databases.Library == libraries[0]
            ? null
            : new(
                FailureCode.Conflict,
                $"The cluster still uses SQLite {databases.Library.Version}. It changes to "
                    + $"{libraries[0]} automatically when all nodes run this version of "
                    + "distdb without --postpone-upgrade. Nothing was changed; restore the file after that."
            );

    /// <summary>Called every few dozen milliseconds. Only the leader acts.</summary>
    /// <param name="isReady">Whether this node serves clients.</param>
    public void Sweep(bool isReady)
    {
        var newest = libraries[0];
        if (
            newest == databases.Library
            || !raft.Leadership.IsLeader
            || !isReady
            // The trial needs each database. A database that no node has must not block the change, because its restore waits for the
            // change.
            || health.Faulty.Values.Any(file => file.AwaitsReplacement)
            || databases.Missing.All.Keys.Any(mayBeAtPeer)
            || !_change.IsCompleted
            || time.GetTickMs() - _triedAtMs < TriedAgainMs
            || !directory.AllPeersHaveSqlite(newest.Fingerprint)
            // A newer SQLite ends downgrades too, so it must wait while a node postpones the upgrade.
            || directory.FindUpgradeObstacle(ProtocolVersion.Current) is not null
        )
        {
            return;
        }

        _triedAtMs = time.GetTickMs();
        _change = ChangeAsync(newest).LogFailureAsync(logger, "Changing the version of SQLite");
    }

    /// <summary>The cluster has changed to another SQLite.</summary>
    public void Changed(SqliteLibrary library, RecomputeReport report)
    {
        LogSqliteChanged(library.Version);
        report.Violations.ForEach(violation => LogViolation(library.Version, violation));
        report.Warnings.ForEach(warning => LogWarning(library.Version, warning));
    }

    /// <summary>Tests the change on copies of databases that it may break, and then proposes it.</summary>
    private async Task ChangeAsync(SqliteLibrary library)
    {
        try
        {
            var violations = await trial.FindViolationsAsync(library);
            if (violations.Count > 0)
            {
                LogSqliteViolations(databases.Library.Version, library.Version, string.Join(' ', violations));
            }
            else if (
                await writer.SubmitAsync(new UseSqliteOperation(library.Fingerprint, library.Version), Caller.Node, CancellationToken.None)
                is WriteResult.NotDone { Failure: { Code: not FailureCode.OutcomeUnknown } failure }
            )
            {
                LogSqliteNotChanged(databases.Library.Version, library.Version, failure.Detail);
            }
        }
        catch (Exception e) when (e is StorageFailedException or DatabaseTamperedException or IOException or UnauthorizedAccessException)
        {
            LogSqliteNotChanged(databases.Library.Version, library.Version, e.Message);
        }
    }

    [LoggerMessage(EventId = 460, Level = LogLevel.Information, Message = "The databases now use SQLite {Version}.")]
    private partial void LogSqliteChanged(string version);

    [LoggerMessage(
        EventId = 461,
        Level = LogLevel.Warning,
        Message = "All nodes have SQLite {Newest}, but the cluster stays on {Version}, because some rows would violate a constraint. "
            + "{Violations} Change or delete the rows, or drop the constraint; the change is tried again every minute."
    )]
    private partial void LogSqliteViolations(string version, string newest, string violations);

    [LoggerMessage(
        EventId = 462,
        Level = LogLevel.Warning,
        Message = "The cluster stays on SQLite {Version} for now, and tries to switch to {Newest} again in a minute: {Reason}"
    )]
    private partial void LogSqliteNotChanged(string version, string newest, string reason);

    [LoggerMessage(
        EventId = 463,
        Level = LogLevel.Error,
        Message = "Rows that were written just before the change to SQLite {Version} violate a constraint. {Violation} "
            + "Statements that use them can fail; see \"Upgrades and imports\" in docs/sql.md."
    )]
    private partial void LogViolation(string version, string violation);

    [LoggerMessage(EventId = 464, Level = LogLevel.Warning, Message = "Check the schema after the change to SQLite {Version}. {Warning}")]
    private partial void LogWarning(string version, string warning);
}
