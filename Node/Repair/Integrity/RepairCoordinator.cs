using System.Collections.Concurrent;
using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Health;
using DistDb.Node.Cluster.Members;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Engine;
using DistDb.Node.Lanes;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Repair.Snapshots;
using DistDb.Node.Storage;

namespace DistDb.Node.Repair.Integrity;

/// <summary>
/// Repairs this node's database files (docs/design/integrity.md), and updates their <see cref="FileHealth"/>. Its members appear in the
/// order of a repair: a file is suspected, condemned and set aside, and then a copy is installed and confirmed. Thread safe, but a member
/// that moves files requires the lanes of those files.
/// <para><see cref="DamagePolicy"/> and the verdicts in the log (docs/design/integrity.md) decide which files are bad, and
/// <see cref="CopyRequests"/> fetches the copies from other nodes.</para>
/// </summary>
internal sealed partial class RepairCoordinator(
    NodeFolder folder,
    DatabaseSet databases,
    RaftStorage log,
    HealthMonitor health,
    CopyRecords copies,
    MemberDirectory directory,
    WriteScheduler scheduler,
    CopyRequests requests,
    ReplicaVerifier verifier,
    LeaderHandover handover,
    InternalErrors errors,
    ReplicationOptions options,
    ILogger logger
) : IRepairs
{
    /// <summary>The message for operators if there is no other node to copy the content from.</summary>
    public const string NoDonor = "No other node has a good copy: stop this node and restore its directory from a backup.";

    /// <summary>The message for operators if a file with a damaged page cannot be replaced.</summary>
    public const string KeepsDamaged =
        "No node with a good copy can be reached, so this node keeps the file. Statements that need the damaged page fail, and so do "
        + "backups. Start the other nodes, restore the database from a backup, or import a copy of the file.";

    /// <summary>The message for operators if the repair has given up.</summary>
    public static readonly string BeyondRepair =
        $"This node has stopped repairing itself, because {FileHealth.RepairCountMax} copies in a row turned out to be bad after they "
        + "were received. Check its disk and memory, and whether a SQLite extension computes different results on this machine. "
        + "Then restart the node.";

    private readonly ConcurrentDictionary<string, long> _keptAt = [];

    /// <summary>Raised with a file that is no longer good. Any transfer of it to a peer must stop, or the damage would spread.</summary>
    public event Action<string>? Withdrawn;

    private DateTimeOffset Now => options.Runtime.Time.GetUtcNow();

    /// <summary>The problem of a file that <see cref="FileHealth.HasDamagedPage"/>, as a sentence.</summary>
    internal static string DescribeDamagedPage(string name) =>
        $"A page of this node's database \"{name}\" has a wrong checksum, because the disk or another program has changed it.";

    /// <summary>Records the state of the files that was found at startup.</summary>
    public void Start(FileHealth cluster)
    {
        databases.Missing.Lost += OnLost;
        databases.Marks.Changed += OnMarked;
        health.Update(DatabaseName.Cluster, _ => cluster);
        if (health.IsReplacingAll)
        {
            LogRepairBegins(cluster.Reason!);
            RequestAll(cluster);
            return;
        }

        foreach (var (name, missing) in databases.Missing.All)
        {
            OnLost(name, missing);
        }

        // A power failure can lose the creation of a database from the cluster's file. Replaying that entry then replaces the copy with an
        // empty file.
        copies.ForgetDropped((name, index) => !databases.HasFile(name) || databases.IsDroppedAfter(name, index));
        foreach (var (name, mark) in databases.Marks.All)
        {
            OnMarked(name, mark);
        }
    }

    /// <summary>Sets stopped files aside if they block an operation that other databases may depend on. Called regularly.</summary>
    public void Sweep()
    {
        foreach (var (name, file) in health.Faulty.Where(file => file.Value.IsStopped && scheduler.BlocksOperation(file.Key)))
        {
            Condemn(new(file.Reason!, name) { IsObsolete = true });
        }
    }

    // Suspicion

    /// <inheritdoc cref="FileHealth.Stopped"/>
    public void Stop(string name, string reason)
    {
        Withdraw(name, file => file.Stopped(reason, Now));
        LogLost(reason, name);
    }

    /// <inheritdoc cref="FileHealth.FoundDamagedPage"/>
    public void NoteDamagedPage(string name, bool hasDonor)
    {
        var isNew = health.Of(name) is { HasDamagedPage: false, IsBeingReplaced: false };
        health.Update(name, file => file.FoundDamagedPage(hasDonor, Now));
        if (isNew)
        {
            Withdrawn?.Invoke(name);
            LogDamagedPage(DescribeDamagedPage(name), hasDonor ? "This node replaces the file with a copy." : KeepsDamaged);
        }
    }

    /// <inheritdoc cref="FileHealth.LostDamagedPage"/>
    public void ForgetDamagedPage(string name) => health.Update(name, file => file.LostDamagedPage());

    // Condemn

    public void Apply(RepairOperation verdict, EntryContext entry)
    {
        var (name, self) = (verdict.Name, directory.Self.Value);

        // A copy that arrived after the comparison is not the file that the comparison found to be wrong.
        var isWrong = verdict.Keeper is { } keeper
            ? keeper != log.LogId
            : verdict.Replaced.Contains(self) && copies.ArrivalOf(name).Value < verdict.ComparedAt;

        // After a recovery from the loss of all other nodes, a wrong file is better than none.
        var reason =
            !isWrong || directory.Peers.Count == 0 ? null
            : verdict.Keeper is null
                ? $"At entry {verdict.ComparedAt}, this node's database \"{name}\" was damaged or differed from the majority's."
            : $"At entry {entry.Index}, an operator chose to keep another node's copy of the database \"{name}\".";
        if (verdict.Keeper is not null)
        {
            health.Update(name, file => file.DecidedByOperator());
        }

        if (VerdictOperation.IsOfClients(name))
        {
            databases.Repair(verdict, entry, reason);
            if (verdict.Keeper == log.LogId)
            {
                _keptAt[name] = entry.Index;
            }
        }
        else if (reason is not null && copies.IndexOf(name).Value < entry.Index)
        {
            Condemn(new(reason, name));
        }
    }

    /// <summary>
    /// The last entry at which an operator chose to keep this node's file of a database, since this process started; 0 for none.
    /// </summary>
    public long KeptIndexOf(string name) => _keptAt.GetValueOrDefault(name);

    /// <summary>
    /// Stops serving a file to clients and peers, and makes its lane set the file aside. Does nothing if that has already begun.
    /// </summary>
    public void Condemn(RepairRequest request)
    {
        if (!health.Of(request.Database).IsBeingReplaced)
        {
            Withdraw(request.Database, file => file.Condemned(request.Reason, Now));
            scheduler.Repair(request);
        }
    }

    /// <summary>Handles a bad file that a step has found. The step does not have to hold that file's lane.</summary>
    /// <param name="reason">The problem, as a sentence.</param>
    /// <param name="path">The file; null if it is unknown.</param>
    public void OnDamage(Worker worker, string reason, string? path)
    {
        if (worker.Step!.Scope is { IsExclusive: true })
        {
            SetAllAside(reason);
            return;
        }

        // The whole directory may have been deleted.
        var name = (File.Exists(databases.ClusterPath) ? databases.NameOf(path) : null) ?? DatabaseName.Cluster;
        var isOfOperation = worker.Step.Scope?.Lane == DatabaseName.Cluster && name != DatabaseName.Cluster;
        Condemn(new(reason, name) { IsObsolete = isOfOperation && worker.Step is WriteStep.Replay or WriteStep.Commit });
        if (isOfOperation)
        {
            // The operation runs again when the database is set aside.
            scheduler.Discard(worker);
            databases.RollBackCluster();
        }
    }

    // Set aside

    /// <summary>Moves a database's bad file to quarantine. The caller holds the lane, which skips its entries from now on.</summary>
    /// <exception cref="DatabaseTamperedException">There is no other node to copy it from.</exception>
    public void SetAside(RepairRequest request)
    {
        if (!databases.Names.Contains(request.Database))
        {
            Forget(request.Database);
            return;
        }

        RequireDonor(request);
        folder.Create();
        databases.Missing.SetAside(request.Database, request.Reason);
    }

    /// <summary>
    /// Moves all files to quarantine. The caller holds all lanes. Nothing is executed or applied until a peer's snapshot is installed, but
    /// log replication continues. The log and the other nodes decide whether writes that were already proposed are committed.
    /// </summary>
    /// <param name="reason">The problem, as a sentence.</param>
    /// <exception cref="DatabaseTamperedException">There is no other node to copy them from.</exception>
    public void SetAllAside(string reason)
    {
        scheduler.DiscardAll();
        RequireDonor(new(reason));
        Withdraw(DatabaseName.Cluster, file => file.Condemned(reason, Now));
        LogRepairBegins(reason);
        verifier.Forget();
        handover.TransferNow();

        // Deleted or damaged directories may be the cause.
        folder.Create();

        // The last applied entry cannot be used here: an entry that changes no data is not recorded in any file, so no copy might ever
        // include it.
        var reached = health.IsReplacingAll ? health.Of(DatabaseName.Cluster).MinIndex : new(databases.FindLastIndex());
        var marked = DatabaseQuarantine.Begin(folder, Now, reason, LogIndex.Max(reached, log.BaseIndex));
        health.Update(DatabaseName.Cluster, file => file.SetAside(marked.QuarantineFolder, marked.MinIndex));
        databases.MoveAside(marked.QuarantineFolder!);
        RequestAll(marked);

        // If a snapshot could not be opened, its installation is still in progress, and must be ended.
        SnapshotInstallation.End(folder);
    }

    // Install

    /// <summary>Installs the copy of a missing database. The caller holds the database's lane.</summary>
    /// <param name="snapshot">The copy. It is deleted if it cannot be used.</param>
    /// <param name="tryCatchUp">Applies the entries that the lane has skipped since the copy was made; false if it cannot.</param>
    public void Install(ReceivedSnapshot snapshot, Func<bool> tryCatchUp)
    {
        var (name, isInstalled) = (snapshot.Database, false);
        if (databases.Missing.Contains(name))
        {
            Invariant.Check(!health.CanServe(name), "a missing file serves no client");
            isInstalled = TryInstallCurrent(snapshot) || TryInstallAndCatchUp(snapshot, tryCatchUp);
        }

        if (!isInstalled)
        {
            Reject(snapshot);
            return;
        }

        databases.Missing.Found(name);
        copies.NoteInstalled(name);
        FileRemoval.DeleteFolder(snapshot.Folder);
        OnInstalled(snapshot);
    }

    /// <summary>Called when a snapshot has replaced the cluster's file (<see cref="SnapshotInstaller"/>). Needs all lanes.</summary>
    public void OnClusterInstalled(ReceivedSnapshot snapshot)
    {
        LogSnapshotInstalled(snapshot.Index, databases.Missing.All.Count);
        verifier.Forget();
        foreach (var other in health.Files.Keys.Where(other => !databases.HasFile(other)))
        {
            health.Update(other, _ => FileHealth.Good);
        }

        copies.ForgetDropped(databases.IsDroppedAfter);
        OnInstalled(snapshot);
    }

    /// <summary>Begins the repair again, because the snapshot that has replaced the files cannot be opened. Needs all lanes.</summary>
    /// <param name="reason">The problem, as a sentence.</param>
    public void OnClusterDamaged(ReceivedSnapshot snapshot, string reason)
    {
        // Count the snapshot as a bad copy. Otherwise a donor that keeps sending it would fill the quarantine.
        health.Update(DatabaseName.Cluster, file =>
        {
            var bad = file.FoundOutdated(reason, Now).Installed().Condemned(reason, Now);
            return file.State == ContentState.Missing ? bad.SetAside(file.QuarantineFolder, file.MinIndex) : bad;
        });
        SetAllAside(reason);
        requests.Done(snapshot, isInstalled: false);
    }

    /// <summary>Deletes a snapshot that cannot be used. Needs no lane.</summary>
    public void Reject(ReceivedSnapshot snapshot)
    {
        FileRemoval.DeleteFolder(snapshot.Folder);
        requests.Done(snapshot, isInstalled: false);
    }

    // Confirm

    /// <summary>A comparison has found this node's content equal to a majority's.</summary>
    /// <param name="database">The file; null for all.</param>
    public void Confirm(string? database)
    {
        foreach (var name in health.Files.Keys.Where(name => name == (database ?? name)))
        {
            health.Update(name, file => file.FoundEqual());
        }
    }

    /// <summary>A database was dropped or restored, so its old file is no longer suspect. A restore may have left it missing.</summary>
    public void Forget(string name)
    {
        health.Update(name, file => databases.Missing.Contains(name) ? file : FileHealth.Good.Marked(file.Mark, Now));
        copies.ForgetDropped(databases.IsDroppedAfter);
        if (!databases.Names.Contains(name))
        {
            _keptAt.TryRemove(name, out _);
        }
    }

    private void Withdraw(string name, Func<FileHealth, FileHealth> apply)
    {
        health.Update(name, apply);
        Withdrawn?.Invoke(name);
    }

    private void RequireDonor(RepairRequest request)
    {
        if (directory.Peers.Count == 0 && !request.IsObsolete)
        {
            throw new DatabaseTamperedException($"{request.Reason} {NoDonor}");
        }
    }

    private void OnMarked(string name, FileMark? mark)
    {
        var isNew = health.Of(name).Mark is null;
        health.Update(name, file => file.Marked(mark, Now));
        if (isNew && mark is not null)
        {
            LogMarked(name, mark.Reason);
        }
    }

    /// <summary>
    /// Handles a database that no longer has a file. The file was set aside by this class, at startup, by a snapshot or by a restore.
    /// </summary>
    private void OnLost(string name, MissingFile missing)
    {
        if (missing.IsOutdated)
        {
            Withdraw(name, file => file.FoundOutdated(missing.Reason, Now));
            return;
        }

        Withdraw(name, file => file.Condemned(missing.Reason, Now).SetAside(missing.QuarantineFolder));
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

    private void RequestAll(FileHealth cluster)
    {
        requests.WantAll(cluster.MinIndex);
        LogMovedAside("all databases were", cluster.QuarantineFolder!);
        ReportIfBeyondRepair(DatabaseName.Cluster);
    }

    /// <summary>Installs a copy that is up to date, as most are when a node catches up. Returns false for any other copy.</summary>
    private bool TryInstallCurrent(ReceivedSnapshot snapshot)
    {
        if (!databases.Missing.IsCurrent(snapshot.Database, snapshot.Path, out var timeMs))
        {
            return false;
        }

        // The record comes first, because a record without a file does no harm.
        copies.Add(snapshot.Database, snapshot.Index, isComplete: true);
        databases.Missing.InstallCurrent(snapshot.Database, snapshot.Path, timeMs);
        return true;
    }

    private bool TryInstallAndCatchUp(ReceivedSnapshot snapshot, Func<bool> tryCatchUp)
    {
        var (name, isInstalled) = (snapshot.Database, false);

        // Until the copy has caught up, it lacks entries that a restart would not apply, so it is recorded as incomplete.
        copies.Add(name, snapshot.Index, isComplete: false);
        try
        {
            isInstalled = databases.Missing.TryInstall(name, snapshot.Path, tryCatchUp);
        }
        catch (Exception e) when (e is DatabaseTamperedException or StorageFailedException { IsDamage: true })
        {
            LogDamagedCopy(name, e.Message);
        }
        catch (Exception e) when (InternalErrors.IsBug(e))
        {
            // The copy is deleted. The next copy will include the entry that this node cannot apply.
            errors.Log(name, e);
        }

        copies.Add(name, snapshot.Index, isComplete: true);
        return isInstalled;
    }

    private void OnInstalled(ReceivedSnapshot snapshot)
    {
        var (name, old) = (snapshot.Database, health.Of(snapshot.Database));
        if (!old.IsOutdated && !snapshot.IsOfCluster)
        {
            DatabaseQuarantine.DeleteOldestOf(folder, name);
        }

        // The quarantine may hold the last copy of a database that is still missing.
        if (databases.Missing.All.IsEmpty)
        {
            DatabaseQuarantine.DeleteOldest(folder);
        }

        var wasBad = old.State is not (ContentState.Good or ContentState.Outdated);
        if (wasBad && !snapshot.IsOfCluster)
        {
            verifier.Replaced(name);
        }
        else if (wasBad || options.Maintenance.VerifyInterval > TimeSpan.Zero)
        {
            verifier.Demand();
        }

        // An outdated cluster's file serves until the moment when the snapshot replaces it.
        health.Update(name, file => (snapshot.IsOfCluster ? file.FoundOutdated("", Now) : file).Installed(snapshot.IsConfirmed));
        if (wasBad)
        {
            LogRepaired(snapshot.IsOfCluster ? "for each database that arrives" : $"for the database \"{name}\" again");
        }
        else if (old.IsOutdated && databases.Missing.All.IsEmpty)
        {
            LogCaughtUp();
        }

        requests.Done(snapshot, isInstalled: true);
    }

    private void ReportIfBeyondRepair(string name)
    {
        if (health.Of(name) is { IsBeyondRepair: true, Reason: { } reason })
        {
            LogGivesUp(BeyondRepair, reason);
        }
    }

    [LoggerMessage(
        EventId = 406,
        Level = LogLevel.Information,
        Message = "Installed a snapshot at entry {Index}. This node follows the log from there, and needs copies of {Count} databases."
    )]
    private partial void LogSnapshotInstalled(LogIndex index, int count);

    [LoggerMessage(
        EventId = 446,
        Level = LogLevel.Warning,
        Message = "The copy of \"{Database}\" cannot be used, and another one is requested. {Reason}"
    )]
    private partial void LogDamagedCopy(string database, string reason);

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
        Message = "This node did not have the file for the restore of \"{Database}\", and rejects requests for that database until "
            + "it has a copy."
    )]
    private partial void LogMissedRestore(string database);

    [LoggerMessage(
        EventId = 475,
        Level = LogLevel.Warning,
        Message = "This node's database \"{Database}\" is marked as suspect, and serves only local "
            + "reads until the cluster decides which copy is correct. {Reason}"
    )]
    private partial void LogMarked(string database, string reason);

    [LoggerMessage(EventId = 485, Level = LogLevel.Error, Message = "{Reason} {Advice}")]
    private partial void LogDamagedPage(string reason, string advice);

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
