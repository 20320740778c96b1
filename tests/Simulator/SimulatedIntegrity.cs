using DistDb.Node.Raft;
using DistDb.Node.Replication.Integrity;

namespace DistDb.Tests.Simulator;

/// <summary>
/// Compares a node's content with the other nodes' and replaces it if it is damaged, like the components in
/// <c>Node/Replication/Integrity</c>. The rules are the product's: <see cref="ComparisonTally"/> finds the right content, and
/// <see cref="ReplicaHealth"/> decides what the node may do.
/// <para>Content is damaged only while a majority of the voters has good content; more than that cannot be repaired.</para>
/// </summary>
internal sealed class SimulatedIntegrity(
    SimulatedNode node,
    SimulationParameters parameters,
    VirtualClock clock,
    Random random,
    Trace trace,
    SimulatedNetwork network,
    Sabotage sabotage
)
{
    /// <summary>One in this many ticks finds damage.</summary>
    private const int DamageRarity = 2000;

    // The other nodes' damage as of one log entry.
    private readonly Dictionary<NodeId, DatabaseReport> _reports = [];
    private LogIndex? _comparedAt;
    private int _waitedTicks;
    private bool _hasRefusedCopy;

    public ReplicaHealth Health { get; private set; } = new();

    /// <summary>Whether the content was found equal to a majority's since the start or the last copy.</summary>
    public bool IsConfirmed { get; private set; } = true;

    /// <summary>How often the content was damaged.</summary>
    public int DamageCount { get; private set; }

    /// <summary>Whether the content is what the log says, and present.</summary>
    public bool IsContentGood => node.Database.Damage == 0 && Health.State != ContentState.BeingReplaced;

    private IEnumerable<SimulatedNode> Reachable => node.Cluster.Where(n => n != node && n.IsUp && network.IsConnected(node.Id, n.Id));

    /// <summary>Whether a majority has good content without this node.</summary>
    private bool CanBeSpared => node.Cluster.Count(n => n != node && n.Integrity.IsContentGood) > node.Cluster.Count / 2;

    private DateTimeOffset Now => DateTimeOffset.UnixEpoch.AddMilliseconds(clock.Now);

    public void Start()
    {
        if (!parameters.VerifiesContent)
        {
            return;
        }

        IsConfirmed = sabotage == Sabotage.UncomparedContentCopied;
        var started = new ReplicaHealth();

        // An unfinished replacement is recorded on disk.
        Health = Health is { State: ContentState.BeingReplaced, Reason: { } reason }
            ? started.MustBeReplaced(reason, Health.Since)
            : started;
    }

    /// <summary>The node has stopped.</summary>
    /// <param name="isOrderly">Whether all files were closed. Otherwise, they may be damaged.</param>
    public void Stop(bool isOrderly)
    {
        _comparedAt = null;
        if (parameters.VerifiesContent && !isOrderly && !network.IsHealthy && random.Next(3) == 0 && CanBeSpared)
        {
            Damage("is damaged by the crash");
        }
    }

    public void Tick()
    {
        if (!parameters.VerifiesContent)
        {
            return;
        }

        if (!network.IsHealthy && random.Next(DamageRarity) == 0 && CanBeSpared)
        {
            Damage("finds damage");
            Discard();
        }

        node.Core!.HasLowPriority = !Health.IsTrusted && Reachable.Any(n => n.Integrity.Health.IsTrusted);
        if ((Health.IsTrusted && IsConfirmed) || ++_waitedTicks < parameters.Options.ElectionTimeoutTicksMin)
        {
            return;
        }

        _waitedTicks = 0;
        if (node.Core.Role == Role.Leader)
        {
            TransferLeadership(node.Core);
        }

        if (Health.State == ContentState.BeingReplaced)
        {
            var donor = node.Cluster[random.Next(node.Cluster.Count)];
            network.Send(node.Id, donor.Id, new Input.SnapshotRequest(node.Id, node.Applied));
        }
        else
        {
            Compare();
        }
    }

    /// <summary>Whether the node can apply an entry. Damaged content may have another result than the leader recorded.</summary>
    public bool MayApply(LogIndex index)
    {
        if (Health.CanServe && node.Database.Damage != 0 && random.Next(10) == 0)
        {
            trace.Add("diverges at", node.Id, number: index.Value);
            Health = Health.Diverged(new(index, 1, "It has a different result.", Now, IsOfCommit: false));
        }

        return Health.CanServe;
    }

    /// <summary>
    /// Whether the node may send its content to another one. If it is damaged and cannot be compared, the copy could outvote the good
    /// content; this takes a second fault at the same time, which is not simulated.
    /// </summary>
    public bool MayGiveSnapshotTo(NodeId peer)
    {
        var canBeCompared = 1 + Reachable.Count(n => n.Id != peer) > node.Cluster.Count / 2;
        var mayGive = Health.MayBeCopied(IsConfirmed, canBeCompared) && (canBeCompared || node.Database.Damage == 0);
        if (mayGive)
        {
            SafetyChecker.OnContentCopied(node);
        }

        _hasRefusedCopy |= !mayGive;
        return mayGive;
    }

    /// <summary>The content was replaced with another node's.</summary>
    public void OnReplaced()
    {
        _comparedAt = null;
        Health = Health.Replaced(isOfAll: true);
        IsConfirmed = !parameters.VerifiesContent;
    }

    /// <summary>Another node compares its content as of an entry.</summary>
    public void Receive(Input.ComparisonRequest request)
    {
        if (node.Applied >= request.Index && Health.State != ContentState.BeingReplaced)
        {
            network.Send(node.Id, request.From, new Input.ComparisonReport(node.Id, request.Index, node.Database.Damage));
        }
    }

    public void Receive(Input.ComparisonReport report)
    {
        if (report.Index == _comparedAt)
        {
            Count(report.From, report.Damage);
        }
    }

    /// <summary>The operator restores the files, because too few nodes have good content.</summary>
    public void Restore()
    {
        trace.Add("is restored", node.Id);
        node.Database.Damage = 0;
        (Health, IsConfirmed) = (new(), false);
    }

    private void Damage(string how)
    {
        trace.Add(how, node.Id);
        DamageCount++;

        // Never the same on two nodes.
        node.Database.Damage = (clock.Step * node.Cluster.Count) + node.Id.Value + 1;
    }

    private void Discard()
    {
        trace.Add("discards its content", node.Id);
        _comparedAt = null;
        Health = Health.MustBeReplaced("It is damaged.", Now).DivergenceEnded();
    }

    /// <summary>
    /// A leader with bad content cannot do its work. And if it must not send a copy to a node that needs one, another leader may still have
    /// the entries.
    /// </summary>
    private void TransferLeadership(RaftNode core)
    {
        SimulatedNode[] successors = [.. Reachable.Where(_ => !Health.IsSound || _hasRefusedCopy)];
        _hasRefusedCopy = false;
        if (successors.Length > 0)
        {
            core.TransferLeadership(successors[random.Next(successors.Length)].Id);
        }
    }

    private void Compare()
    {
        _comparedAt = node.Applied;
        _reports.Clear();
        foreach (var other in node.Cluster.Where(n => n != node))
        {
            network.Send(node.Id, other.Id, new Input.ComparisonRequest(node.Id, node.Applied));
        }

        Count(node.Id, node.Database.Damage);
    }

    private void Count(NodeId from, long damage)
    {
        _reports[from] = new(Hash: (ulong)damage);
        var tally = new ComparisonTally(node.Core!.Membership, _reports);
        if (tally.Healthy.Count == 0)
        {
            return;
        }

        _comparedAt = null;
        if (tally.Healthy.Contains(node.Id))
        {
            trace.Add("is verified", node.Id);
            (Health, IsConfirmed) = (Health.FoundEqual(), true);
        }
        else
        {
            Discard();
        }
    }
}
