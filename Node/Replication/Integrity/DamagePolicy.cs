using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Comparison;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Members;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Integrity;

/// <summary>
/// Decides whether a database that SQLite finds damaged is replaced with a copy from another node at once, or kept until a comparison has
/// shown whether another node has a better one.
/// </summary>
internal sealed class DamagePolicy(
    NodeId self,
    DatabaseSet databases,
    ReplicaVerifier verifier,
    MemberDirectory directory,
    IPeerTransport transport,
    PeerReports reports,
    TimeProvider time
)
{
    /// <summary>Clients can raise a suspicion at will. After each check, the next one waits this many times as long as it took.</summary>
    private const int PauseFactor = 20;

    /// <summary>The time for which a check may delay other writes. Larger files are left to a comparison.</summary>
    private static readonly TimeSpan _checkTime = TimeSpan.FromSeconds(0.5);

    private readonly Lock _lock = new();
    private long _nextCheckAtMs;

    /// <summary>
    /// Called if a client's statement reports damage. Returns whether the database is kept. It is replaced at once only if the structure of
    /// its file is damaged, it was intact in a comparison, and the other voters can send a copy. Thread safe.
    /// </summary>
    public bool KeepsDamaged(StorageFailedException error)
    {
        var name = databases.NameOf(error.Path) ?? DatabaseName.Main.Value;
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
