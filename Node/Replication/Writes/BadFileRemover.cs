using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Replication.Snapshots;
using DistDb.Node.Replication.Transactions;
using DistDb.Node.Storage;

namespace DistDb.Node.Replication.Writes;

/// <summary>A request to replace a bad file.</summary>
/// <param name="Reason">The problem, as a sentence.</param>
/// <param name="Database">The file. With the cluster's, which lists the databases, all of them are replaced.</param>
internal sealed record RepairRequest(string Reason, string Database = DatabaseName.Cluster)
{
    /// <summary>Whether a drop or restore of the database is committed, so that no copy is needed.</summary>
    public bool IsObsolete { get; init; }
}

/// <summary>Moves bad files to quarantine. Its members need all lanes, unless stated otherwise.</summary>
internal sealed class BadFileRemover(
    NodeFolder folder,
    DatabaseSet databases,
    RaftStorage log,
    WriteScheduler scheduler,
    LeaderTransactions transactions,
    HealthMonitor health,
    IWriteEvents events,
    RepairTask? unfinished,
    TimeProvider time
)
{
    private RepairTask? _repair = unfinished;

    /// <summary>Set while all files are being replaced. Nothing is applied until a snapshot is installed. Thread safe.</summary>
    public RepairTask? Repair => Volatile.Read(ref _repair);

    /// <summary>A step has found a bad file. It need not have any lane.</summary>
    /// <param name="worker">The step's worker.</param>
    /// <param name="reason">The problem, as a sentence.</param>
    /// <param name="path">The file; null if it is unknown.</param>
    public void OnDamage(Worker worker, string reason, string? path)
    {
        if (worker.Step!.Scope is { IsExclusive: true })
        {
            BeginRepair(reason);
            return;
        }

        // The whole folder may have been deleted.
        var request = new RepairRequest(
            reason,
            (File.Exists(databases.ClusterPath) ? databases.NameOf(path) : null) ?? DatabaseName.Cluster
        );
        scheduler.Repair(request);
        if (worker.Step.Scope?.Lane == DatabaseName.Cluster && request.Database != DatabaseName.Cluster)
        {
            // The operation runs again when the database is set aside.
            scheduler.Discard(worker);
            databases.RollBackCluster();
        }
    }

    /// <summary>Moves a database's bad file to quarantine. Needs only its lane, which skips its entries from now on.</summary>
    public void SetAside(Worker worker, RepairRequest request)
    {
        var name = request.Database;
        transactions.EntryDiscarded(scheduler.Discard(worker));
        if (!databases.Names.Contains(name))
        {
            health.Update(name, _ => FileHealth.Good);
            return;
        }

        events.ReplacementBegins(request);
        transactions.DatabaseGone(name);
        folder.Create();
        databases.Missing.SetAside(name, request.Reason);
        health.Update(name, file => file.DivergenceEnded());
    }

    /// <summary>
    /// Moves all files to quarantine. Nothing is executed or applied until a snapshot from a peer is installed; the log continues.
    /// Whether proposed writes are committed is decided by the log and the other nodes.
    /// </summary>
    /// <param name="reason">The problem, as a sentence.</param>
    public void BeginRepair(string reason)
    {
        scheduler.DiscardAll();
        events.ReplacementBegins(new(reason));
        foreach (var name in health.Files.Keys)
        {
            health.Update(name, file => file.DivergenceEnded());
        }

        // Deleted or damaged folders may be the cause.
        folder.Create();

        // Not the last applied entry: an entry that changes no data is not recorded in any file, so no copy might ever include it.
        var reached = Repair?.MinIndex ?? new(databases.FindLastIndex());
        var repair = DatabaseQuarantine.Begin(folder, time.GetUtcNow(), reason, LogIndex.Max(reached, log.BaseIndex));
        Volatile.Write(ref _repair, repair);
        databases.MoveAside(repair.QuarantineFolder);
        events.MovedAside(repair);

        // A snapshot that could not be opened was being installed.
        SnapshotInstallation.End(folder);
    }

    /// <summary>Begins the repair again, because the snapshot that has replaced the files cannot be opened.</summary>
    /// <param name="reason">The problem, as a sentence.</param>
    public void OnDamagedSnapshot(string reason)
    {
        // It counts as a bad copy, or a donor that keeps sending it would fill the quarantine.
        health.Update(DatabaseName.Cluster, file => file.Replaced().MustBeReplaced(reason, time.GetUtcNow()));
        BeginRepair(reason);
    }

    /// <summary>The lanes have files again.</summary>
    public void EndRepair() => Volatile.Write(ref _repair, null);
}
