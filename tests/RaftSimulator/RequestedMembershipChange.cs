using DistDb.Node.Raft;

namespace DistDb.Tests.RaftSimulator;

/// <summary>A membership change requested by the operator.</summary>
internal sealed record RequestedMembershipChange(RequestedMembershipChange.Kind What, NodeId Node)
{
    public enum Kind
    {
        Add,
        Remove,
        Demote,
    }
}
