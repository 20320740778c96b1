using DistDb.Node.Raft;

namespace DistDb.Node.Lanes;

/// <summary>A configuration to propose.</summary>
/// <param name="Basis">The configuration that the proposal is based on. If it is no longer the newest, nothing is proposed.</param>
internal sealed record ProposedMembership(Membership Membership, Membership Basis);
