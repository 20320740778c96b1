namespace DistDb.Node.Raft;

/// <summary>A node's role in its current term.</summary>
internal enum Role
{
    Follower,

    /// <summary>Checks whether it could win an election, without changing any node's term (thesis §9.6).</summary>
    PreCandidate,
    Candidate,
    Leader,
}
