using System.Text.Json.Serialization;

namespace DistDb.Node.Api.Admin;

/// <summary>The body of <c>POST /cluster/promote</c>.</summary>
/// <param name="Id">The new master's node id.</param>
[JsonUnmappedMemberHandling(JsonUnmappedMemberHandling.Disallow)]
internal sealed record PromoteRequest([property: JsonRequired] int Id);

/// <summary>The body of <c>POST /cluster/members</c>, which changes a member's address.</summary>
/// <param name="Address">Its base URL, such as <c>http://127.0.0.1:9001</c>.</param>
[JsonUnmappedMemberHandling(JsonUnmappedMemberHandling.Disallow)]
internal sealed record MemberRequest([property: JsonRequired] int Id, [property: JsonRequired] string Address);

/// <summary>The response of <c>GET /cluster/members</c> and of changes to the members.</summary>
/// <param name="Members">All members, by id.</param>
internal sealed record MembersAnswer(IReadOnlyList<MemberAnswer> Members);

/// <summary>A member of the cluster.</summary>
/// <param name="Role"><c>master</c> or <c>node</c>.</param>
/// <param name="Suffrage"><c>voter</c>; <c>learner</c>, which has no vote until it is up to date; or <c>read_replica</c>.</param>
/// <param name="Reachable">Whether it has responded within the last second; true for the node that responds.</param>
internal sealed record MemberAnswer(int Id, string Address, string Role, string Suffrage, bool Reachable);

/// <summary>The response of <c>POST /cluster/promote</c>.</summary>
/// <param name="Index">The log index of the change.</param>
/// <param name="Node">The node that responds.</param>
internal sealed record PromoteAnswer(int Master, long Index, int Node);

/// <summary>The response of <c>POST /cluster/reset-time</c>.</summary>
/// <param name="Index">The log entry from which the times are correct again.</param>
internal sealed record ResetTimeAnswer(long Index);

/// <summary>The cluster's settings: the body of <c>PUT /cluster/settings</c> and the response of <c>GET /cluster/settings</c>.</summary>
/// <param name="SchemaChanges">Which nodes accept schema changes: <c>master</c> or <c>forward</c> (all nodes).</param>
[JsonUnmappedMemberHandling(JsonUnmappedMemberHandling.Disallow)]
internal sealed record SharedSettings([property: JsonRequired] string SchemaChanges);
