using DistDb.Node.Raft;
using DistDb.Node.Storage;
using DistDb.Node.Transport;

namespace DistDb.Node.Cluster.Members;

/// <summary>
/// The state of a node that has started on a copy of its data directory. The copy may be old, so that the node has forgotten entries which
/// it has acknowledged. It may also be current, because the node has moved to a new disk. Only the logs of the other voters can tell
/// (docs/design/membership.md). <c>CopyWatch</c> changes the state; any thread may read it.
/// </summary>
internal sealed partial class DirectoryCopy : IDisposable
{
    private readonly CopyMark _mark;
    private readonly RaftStorage _storage;
    private readonly MemberDirectory _directory;
    private readonly IPeerTransport _transport;
    private readonly ILogger _logger;
    private readonly Lock _markLock = new();
    private bool _isDisposed;
    private volatile bool _isUnconfirmed;
    private volatile Comparison? _comparison;

    /// <exception cref="IOException">The directory cannot be read.</exception>
    public DirectoryCopy(NodeFolder folder, RaftStorage storage, MemberDirectory directory, IPeerTransport transport, ILogger logger)
    {
        (_mark, _storage, _directory, _transport, _logger) = (new(folder), storage, directory, transport, logger);

        // An empty log has other rules (FormationWatch).
        _isUnconfirmed = storage.LastIndex > LogIndex.Zero && _mark.ShowsCopy();
        if (_isUnconfirmed)
        {
            LogCopy(folder.Path);
        }
        else
        {
            ChangeMark(_mark.Renew);
        }
    }

    /// <summary>Whether the directory is a copy that has not caught up, or whose cluster has not begun its own timeline yet.</summary>
    public bool IsUnconfirmed => _isUnconfirmed;

    /// <summary>What the other voters have reported; null until this node has met them all.</summary>
    public Comparison? Compared => _comparison;

    /// <summary>The voters that this node has yet to meet before it may vote.</summary>
    public IReadOnlyList<NodeId> MissingVoters => IsUnconfirmed && Compared is null ? Survey().Missing : [];

    /// <summary>Whether the whole cluster may be a copy. It must then not touch the backups and the archive of its original.</summary>
    public bool MayBeOtherCluster => IsUnconfirmed && (Compared ?? Survey().Result).IsWholeCluster;

    /// <summary>Sets <see cref="Compared"/> if this node has met all voters.</summary>
    /// <param name="mayBeAlone">Whether to believe a log according to which there are no other voters.</param>
    public void Compare(bool mayBeAlone)
    {
        var (result, missing, otherCount) = Survey();
        _comparison = missing.Count == 0 && (otherCount > 0 || mayBeAlone) ? result : null;
    }

    /// <summary>Makes the copy the original.</summary>
    public void Confirm()
    {
        ChangeMark(_mark.Renew);
        _isUnconfirmed = false;
    }

    /// <summary>Makes all earlier copies recognizable, even if they overwrite this directory. It may block on the disk.</summary>
    public void RefreshMark()
    {
        if (!IsUnconfirmed)
        {
            ChangeMark(_mark.Refresh);
        }
    }

    public void Dispose()
    {
        RefreshMark();
        lock (_markLock)
        {
            _isDisposed = true;
        }
    }

    /// <summary>The voters are those of the newest log, because an old copy has an old membership too.</summary>
    private (Comparison Result, List<NodeId> Missing, int OtherCount) Survey()
    {
        var (newest, voters) = (_storage.LastEntry, _directory.Membership.Voters);
        Dictionary<NodeId, PeerIdentity> met = [];
        foreach (var node in _directory.Peers.Union(_transport.NonMembers))
        {
            if (_transport.IdentityOf(node) is { LastEntry: { } last } identity)
            {
                met.Add(node, identity);
                (newest, voters) = newest.IsAtLeast(last) ? (newest, voters) : (last, identity.Voters.Select(id => new NodeId(id)));
            }
        }

        var others = voters.Where(voter => voter != _directory.Self).ToList();
        var isWholeCluster = !others.Exists(voter => met.GetValueOrDefault(voter) is { HasHistory: true, IsCopy: false });
        return (new(newest, isWholeCluster), others.FindAll(voter => !met.ContainsKey(voter)), others.Count);
    }

    /// <summary>The previous mark stays valid if this fails, so a full disk need not keep the node from starting.</summary>
    private void ChangeMark(Action change)
    {
        try
        {
            lock (_markLock)
            {
                if (!_isDisposed)
                {
                    change();
                }
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            LogNotMarked(e.Message.TrimEnd('.'));
        }
    }

    [LoggerMessage(
        EventId = 495,
        Level = LogLevel.Warning,
        Message = "{Path} is a copy of this node's data directory, and may lack acknowledged writes. This node votes again when it has "
            + "met all other voters."
    )]
    private partial void LogCopy(string path);

    [LoggerMessage(
        EventId = 496,
        Level = LogLevel.Warning,
        Message = "The file by which this node recognizes copies of its data directory cannot be replaced: {Reason}. No data is "
            + "affected; check the disk."
    )]
    private partial void LogNotMarked(string reason);

    /// <param name="Newest">The end of the most up-to-date log.</param>
    /// <param name="IsWholeCluster">Whether no voter has its original directory, so that the original cluster may run elsewhere.</param>
    public sealed record Comparison(LogPosition Newest, bool IsWholeCluster);
}
