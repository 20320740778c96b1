using DistDb.Node.Cluster.Health;
using DistDb.Node.Cluster.Members;
using DistDb.Node.Commands;
using DistDb.Node.Machine;
using DistDb.Node.Raft;

namespace DistDb.Node.Repair.Integrity;

/// <summary>The file that a node is requesting, and the peer that it asks.</summary>
/// <param name="Asked">The donors that have not sent the file in this turn.</param>
/// <param name="SinceMs">When this donor was first asked, or was last sending.</param>
internal sealed record CopyTurn(string Name, NodeId Donor, NodeId[] Asked, long SinceMs);

/// <summary>
/// Lets the wanted files and their donors take turns, so that a database which no peer can send does not delay the others. Not thread
/// safe; <see cref="CopyRequests"/> owns it.
/// </summary>
internal sealed partial class CopyTurns(
    HealthMonitor health,
    MemberDirectory directory,
    PeerReports reports,
    Func<string, bool> hasAlarm,
    TimeProvider time,
    ILogger logger
)
{
    /// <summary>If nothing arrives for this long, the next donor or database gets its turn.</summary>
    public const long TurnMs = 2000;

    /// <summary>How long a peer whose file may be bad is the last to be asked. By then, its file has probably been compared.</summary>
    private const long AvoidedMs = 10_000;

    private readonly Dictionary<string, (NodeId Peer, long SinceMs)> _avoided = [];
    private long _prunedAtMs = time.GetTickMs();

    // Peers with a lower rank are asked first. The peer that most recently sent a file ranks first, and the one that most recently failed
    // to respond ranks last. All others have rank 0.
    private readonly Dictionary<NodeId, long> _ranks = [];
    private long _rankCount;

    // The files whose turn has not come yet in this round.
    private Queue<string> _round = [];

    /// <summary>The running turn, or null.</summary>
    public CopyTurn? Current { get; private set; }

    /// <summary>Ends the running turn.</summary>
    /// <param name="endsRound">Whether the order of the other files must be decided again.</param>
    public void End(bool endsRound = false) => (Current, _round) = (null, endsRound ? [] : _round);

    /// <summary>
    /// Asks a peer first from now on, because it has just sent a file. A machine that has lost its power still looks connected, and asking
    /// it would cost a whole turn.
    /// </summary>
    public void OnDelivered(NodeId peer) => _ranks[peer] = -++_rankCount;

    /// <summary>
    /// Makes a peer the last choice for a file for a while, replacing any earlier choice. Pass null to avoid no peer.
    /// </summary>
    public void Avoid(string name, NodeId? peer)
    {
        // Expired entries are not pruned on every call, because a new node installs thousands of copies before the first entry expires.
        if (!IsRecent(_prunedAtMs))
        {
            _prunedAtMs = time.GetTickMs();
            foreach (var (expired, _) in _avoided.Where(file => !IsRecent(file.Value.SinceMs)))
            {
                _avoided.Remove(expired);
            }
        }

        if (peer is null)
        {
            _avoided.Remove(name);
        }
        else
        {
            _avoided[name] = (peer.Value, time.GetTickMs());
        }
    }

    /// <summary>The peers to ask for a file, in that order. Read replicas are last, because they may be behind a slow link.</summary>
    public IEnumerable<NodeId> FindDonors(string name)
    {
        var donors = directory.Peers.Where(peer => reports.IsTrusted(peer, name));
        if (!donors.Any() && hasAlarm(name))
        {
            // A marked file is better than none. Otherwise one tenant could keep this node incomplete, and prevent log truncation.
            donors = directory.Peers.Where(peer => reports.TroubleOf(peer) < int.MaxValue);
        }

        // A donor whose last copy was bad is asked last, but is not excluded, because it may be the only donor.
        var avoided = _avoided.TryGetValue(name, out var last) && IsRecent(last.SinceMs) ? last.Peer : (NodeId?)null;
        return donors.OrderBy(peer => (peer == avoided, !directory.Membership.IsVoter(peer), _ranks.GetValueOrDefault(peer), peer.Value));
    }

    /// <summary>Continues the current turn, switching to the next donor if nothing arrives, or begins the turn of the next file.</summary>
    /// <param name="isWanted">Whether a file must still be fetched.</param>
    /// <param name="round">The files for a new round, in order. Enumerated only if a new round begins.</param>
    public void Advance(bool isArriving, Func<string, bool> isWanted, IEnumerable<string> round)
    {
        var next = Current is { } turn && isWanted(turn.Name) ? Continue(turn, isArriving) : null;
        if (next is null && _round.Count == 0)
        {
            _round = new(round);
        }

        while (next is null && _round.TryDequeue(out var name))
        {
            next = isWanted(name) ? Begin(name, []) : null;
        }

        Current = next;
    }

    private bool IsRecent(long sinceMs) => time.GetTickMs() - sinceMs < AvoidedMs;

    private CopyTurn? Continue(CopyTurn turn, bool isArriving)
    {
        var now = time.GetTickMs();
        if (FindDonors(turn.Name).Contains(turn.Donor) && (isArriving || now - turn.SinceMs < TurnMs))
        {
            return isArriving ? turn with { SinceMs = now } : turn;
        }

        _ranks[turn.Donor] = ++_rankCount;
        return Begin(turn.Name, [.. turn.Asked, turn.Donor]);
    }

    private CopyTurn? Begin(string name, NodeId[] asked)
    {
        if (FindDonors(name).Except(asked).ToArray() is not [var donor, ..])
        {
            return null;
        }

        if (
            (name, donor) != (Current?.Name, Current?.Donor)
            && health.Of(name) is { Reason: not null, IsOutdated: false } or { HasDonor: true }
        )
        {
            LogAsks(name == DatabaseName.Cluster ? "the cluster's file" : $"the database \"{name}\"", donor);
        }

        return new(name, donor, asked, time.GetTickMs());
    }

    [LoggerMessage(EventId = 427, Level = LogLevel.Information, Message = "Repair: requesting a copy of {What} from node {Peer}.")]
    private partial void LogAsks(string what, NodeId peer);
}
