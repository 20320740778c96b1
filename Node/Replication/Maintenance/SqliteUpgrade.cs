using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Files;
using DistDb.Node.Database.Recomputing;
using DistDb.Node.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Consensus;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Replication.Members;
using DistDb.Node.Replication.Writes;
using DistDb.Node.Storage;
using DistDb.Node.Telemetry;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Maintenance;

/// <summary>
/// Changes the cluster to a newer SQLite once all members have it. Until then, upgraded nodes execute the log with the one that the cluster
/// uses (docs/adr/0024).
/// </summary>
internal sealed partial class SqliteUpgrade(
    NodeId self,
    NodeFolder folder,
    IReadOnlyList<SqliteLibrary> libraries,
    DatabaseSet databases,
    ContentPinner pinner,
    RaftLoop raft,
    WriteService writer,
    HealthMonitor health,
    MemberDirectory directory,
    IPeerTransport transport,
    NodeRuntime runtime,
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
                    + "distdb. Nothing was changed; restore the file after that."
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
            || !health.IsTrusted(null)
            || !_change.IsCompleted
            || runtime.Time.GetTickMs() - _triedAtMs < TriedAgainMs
            || !directory.Membership.Members.All(m => m.Id == self || HasSqlite(m.Id, newest))
        )
        {
            return;
        }

        _triedAtMs = runtime.Time.GetTickMs();
        _change = ChangeAsync(newest).LogFailureAsync(logger, "Changing the version of SQLite");
    }

    /// <summary>The cluster has changed to another SQLite.</summary>
    public void Changed(SqliteLibrary library, RecomputeReport report)
    {
        LogSqliteChanged(library.Version);
        report.Violations.ForEach(violation => LogViolation(library.Version, violation));
        report.Warnings.ForEach(warning => LogWarning(library.Version, warning));
    }

    private bool HasSqlite(NodeId peer, SqliteLibrary library) =>
        transport.StateOf(peer).IsConnected && transport.IdentityOf(peer)?.SqliteLibraries.Contains(library.Fingerprint) == true;

    /// <summary>Tests the change on copies of databases that it may break, and then proposes it.</summary>
    private async Task ChangeAsync(SqliteLibrary library)
    {
        var copies = Path.Combine(folder.TransferPath, runtime.NewGuid().ToString("n"));
        try
        {
            var violations = await runtime.Run(() => FindViolationsAsync(library, copies));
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

    private async Task<List<string>> FindViolationsAsync(SqliteLibrary library, string copies)
    {
        Directory.CreateDirectory(copies);
        try
        {
            RecomputeReport report = new();
            foreach (var name in databases.Names)
            {
                using var content = await pinner.PinAsync(name, LogIndex.Zero, CancellationToken.None);
                if (content is { Names.Count: 1 })
                {
                    report.Add(name, content.Open(name).RecomputeCopy(library, databases.Extensions, DatabaseFile.PathIn(copies, name)));
                }
            }

            return report.Violations;
        }
        finally
        {
            FileRemoval.DeleteFolder(copies);
        }
    }

    [LoggerMessage(EventId = 460, Level = LogLevel.Information, Message = "The databases now use SQLite {Version}.")]
    private partial void LogSqliteChanged(string version);

    [LoggerMessage(
        EventId = 461,
        Level = LogLevel.Warning,
        Message = "All nodes have SQLite {Newest}, but the cluster stays with {Version}, because some rows would violate a "
            + "constraint. {Violations} "
            + "Change or delete the rows, or drop the constraint; the change is tried again every minute."
    )]
    private partial void LogSqliteViolations(string version, string newest, string violations);

    [LoggerMessage(
        EventId = 462,
        Level = LogLevel.Warning,
        Message = "The cluster stays with SQLite {Version} for now, and tries to change to {Newest} again in a minute: {Reason}"
    )]
    private partial void LogSqliteNotChanged(string version, string newest, string reason);

    [LoggerMessage(
        EventId = 463,
        Level = LogLevel.Error,
        Message = "Rows that were written just before the change to SQLite {Version} violate a constraint. {Violation} "
            + "Statements that use them can fail; see \"Upgrades and imports\" in docs/sqlite.md."
    )]
    private partial void LogViolation(string version, string violation);

    [LoggerMessage(EventId = 464, Level = LogLevel.Warning, Message = "Check the schema after the change to SQLite {Version}. {Warning}")]
    private partial void LogWarning(string version, string warning);
}
