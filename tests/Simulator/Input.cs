using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Tests.Simulator;

/// <summary>An input in a simulated node's inbox.</summary>
internal abstract record Input
{
    public sealed record TimePassed : Input
    {
        public static TimePassed Instance { get; } = new();
    }

    /// <summary>A message from a peer's core.</summary>
    public sealed record Peer(Message Message) : Input;

    /// <summary>A client's write, sent by the client or forwarded once by another node.</summary>
    public sealed record Write(long Command, bool IsForwarded) : Input;

    public sealed record Read(long Context) : Input;

    /// <summary>A copy of a write for the leader, from a <see cref="SimulatedWritePath"/>.</summary>
    public sealed record Forwarded(ForwardedWrite Copy) : Input;

    /// <summary>The leader's answer if that write has failed.</summary>
    public sealed record Refused(WriteRefused Refusal) : Input;

    /// <summary>An entry from this node's write loop.</summary>
    public sealed record Proposal(Term Term, byte[] Data, Action<LogIndex?> Placed) : Input;

    /// <summary>A strong read on this node needs an index.</summary>
    public sealed record ReadIndex(TaskCompletionSource<LogIndex> Waiter) : Input;

    public sealed record Transfer(NodeId Target) : Input;

    public sealed record Change(RequestedMembershipChange Wish) : Input;

    /// <summary>A peer requests a snapshot with at least the given index.</summary>
    public sealed record SnapshotRequest(NodeId From, LogIndex MinIndex) : Input;

    public sealed record SnapshotOffer(Snapshot Snapshot) : Input;

    /// <summary>A peer compares its content as of an entry with this node's.</summary>
    public sealed record ComparisonRequest(NodeId From, LogIndex Index) : Input;

    /// <summary>The response: equal content has equal damage.</summary>
    public sealed record ComparisonReport(NodeId From, LogIndex Index, long Damage) : Input;
}
