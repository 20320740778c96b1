using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Tests.Simulator;

/// <summary>A message in transit.</summary>
internal sealed record Letter(int From, int To, PeerMessage Message)
{
    /// <summary>The contained Raft message, or null.</summary>
    public Message? Raft => (Message as RaftPeerMessage)?.Message;
}
