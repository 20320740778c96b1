using DistDb.Node.Cluster.Health;
using DistDb.Node.Cluster.Members;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Comparison;
using DistDb.Node.Engine;
using DistDb.Node.Lanes;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Repair.Integrity;

/// <summary>
/// Decides what happens to a damaged database. A database with a wrong checksum is certainly damaged, and is kept until its copy has
/// arrived (docs/design/integrity.md). A database that only SQLite finds damaged is replaced at once, or kept until a comparison has shown
/// whether another node has a better copy. Thread safe.
/// </summary>
internal sealed class DamagePolicy(
    NodeId self,
    DatabaseSet databases,
    DiskAccount disk,
    HealthMonitor health,
    RepairCoordinator repair,
    ReplicaVerifier verifier,
    MemberDirectory directory,
    IPeerTransport transport,
    PeerReports reports,
    TimeProvider time
) : IDamagePolicy
{
    /// <summary>Clients can trigger checks at will, so each check is followed by a pause of this multiple of its duration.</summary>
    private const int PauseFactor = 20;

    /// <summary>The time for which a check may delay other writes. Larger files are left to a comparison.</summary>
    private static readonly TimeSpan _checkTime = TimeSpan.FromSeconds(0.5);

    private readonly Lock _lock = new();
    private long _nextCheckAtMs;

    /// <summary>Whether this node is the only member, so that no copy can ever arrive.</summary>
    public bool IsAlone => directory.Peers.Count == 0;

    /// <summary>
    /// Notes the wrong checksums that any reader has found, including backups and comparisons, and whether their databases have a donor
    /// now. Called every few dozen milliseconds.
    /// </summary>
    public void Sweep()
    {
        var damaged = disk.DamagedFiles.Select(databases.NameOf).OfType<string>().ToList();
        damaged.ForEach(NoteDamagedPage);

        // A reader can report a page just while a restore replaces its file.
        foreach (var name in health.Faulty.Where(file => file.Value.HasDamagedPage).Select(file => file.Key).Except(damaged))
        {
            repair.ForgetDamagedPage(name);
        }
    }

    /// <summary>
    /// Called if a client's statement reports damage. Returns whether the database stays in use, so that the statement fails for good. If
    /// only SQLite reports the damage, the database is replaced only if the structure of its file is damaged, it was intact in a
    /// comparison, and the other voters can send a copy.
    /// </summary>
    public bool KeepsDamaged(StorageFailedException error)
    {
        var name = databases.NameOf(error.Path) ?? DatabaseName.Main.Value;
        if (error.IsOfChecksum)
        {
            NoteDamagedPage(name);
            return health.CanRead(name);
        }

        NodeId[] others = [.. directory.Membership.Voters.Where(v => v != self && transport.StateOf(v).IsConnected)];
        if (
            others.Length > 0
            && others.All(other => reports.IsTrusted(other, name))
            && (!error.IsSuspicion || (verifier.WasIntact(name) && IsDamaged(error.Path!)))
        )
        {
            return false;
        }

        verifier.Suspect(name);
        return true;
    }

    private void NoteDamagedPage(string name)
    {
        var hasDonor = directory.Peers.Any(peer => reports.IsTrusted(peer, name));
        if (name != DatabaseName.Cluster)
        {
            repair.NoteDamagedPage(name, hasDonor);
        }
        else if (hasDonor)
        {
            repair.Condemn(new(RepairCoordinator.DescribeDamagedPage(name)));
        }
    }

    /// <summary>Whether a short check finds the file damaged now.</summary>
    private bool IsDamaged(string path)
    {
        lock (_lock)
        {
            var started = time.GetTickMs();
            if (started < _nextCheckAtMs)
            {
                return false;
            }

            var isDamaged = PinnedDatabase.IsDamaged(path, databases.Options, _checkTime, databases.RenameLock) == true;
            var now = time.GetTickMs();
            _nextCheckAtMs = isDamaged ? now : now + (PauseFactor * (now - started));
            return isDamaged;
        }
    }
}
