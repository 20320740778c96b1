using DistDb.Node.Raft;

namespace DistDb.Tests.RaftSimulator;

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

    public sealed record Transfer(NodeId Target) : Input;

    public sealed record Change(RequestedMembershipChange Requested) : Input;

    /// <summary>A peer requests a snapshot with at least the given index.</summary>
    public sealed record SnapshotRequest(NodeId From, LogIndex MinIndex) : Input;

    public sealed record SnapshotOffer(Snapshot Snapshot) : Input;
}
