using DistDb.Node.Database;
using DistDb.Node.Database.Comparison;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Members;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Integrity;

/// <summary>
/// Decides whether a database that SQLite finds damaged is replaced with a copy from another node, or kept because none has a better one.
/// </summary>
internal sealed class DamagePolicy(
    NodeId self,
    DatabaseSet databases,
    ReplicaVerifier verifier,
    VerificationSchedule schedule,
    MemberDirectory directory,
    IPeerTransport transport,
    PeerReports reports
)
{
    /// <summary>Clients can raise a suspicion at will. After each check, the next one waits this many times as long as it took.</summary>
    private const int PauseFactor = 20;

    /// <summary>The time for which a check may delay other writes. Larger files are left to a verification.</summary>
    private static readonly TimeSpan _checkTime = TimeSpan.FromSeconds(0.5);

    private readonly Lock _lock = new();
    private long _nextCheckAtMs;
    private long _nextVerificationAtMs;

    /// <summary>
    /// Called if a client's statement reports damage. Returns whether the database is kept: a check does not confirm the damage, a
    /// verification found it on a majority or is still in progress, or another voter is replacing its files. Thread safe.
    /// </summary>
    public bool KeepsDamaged(StorageFailedException error)
    {
        if (verifier.Last?.Nodes.FirstOrDefault(n => n.Node == self) is { Health: NodeHealth.Healthy, Damage: not null })
        {
            return true;
        }

        if (verifier.IsBusy)
        {
            // The other nodes may know their own result already, but not whether they have the same damage. The end of this verification
            // decides.
            return true;
        }

        if (error.SuspectedPath is { } path && !IsConfirmed(path))
        {
            return true;
        }

        NodeId[] others = [.. directory.Membership.Voters.Where(v => v != self && transport.StateOf(v).IsConnected)];
        if (others.Length > 0 && others.All(reports.IsVerified))
        {
            return false;
        }

        schedule.Demand(Environment.TickCount64);
        return true;
    }

    /// <summary>Whether a check finds the file damaged now. If it takes too long, a verification decides later.</summary>
    private bool IsConfirmed(string path)
    {
        lock (_lock)
        {
            var started = Environment.TickCount64;
            if (started < _nextCheckAtMs)
            {
                return false;
            }

            var isDamaged = DatabaseSnapshot.IsDamaged(path, databases.Options, _checkTime, databases.RenameLock);
            var now = Environment.TickCount64;
            _nextCheckAtMs = isDamaged == true ? now : now + (PauseFactor * (now - started));
            if (isDamaged is null && now >= _nextVerificationAtMs)
            {
                _nextVerificationAtMs = now + (PauseFactor * (long)(verifier.Last?.Duration ?? _checkTime).TotalMilliseconds);
                schedule.Demand(now);
            }

            return isDamaged == true;
        }
    }
}
