using DistDb.Node.Raft;

namespace DistDb.Node.Replication.Writes;

/// <summary>A configuration to propose.</summary>
/// <param name="Basis">The configuration that it was derived from. If that is no longer the newest one, nothing is proposed.</param>
internal sealed record ProposedMembership(Membership Membership, Membership Basis);
