namespace DistDb.Node.Requests.Readiness;

/// <summary>A condition for a node to be ready; see <see cref="NodeReadiness.ProblemWith"/>.</summary>
internal enum ReadinessAspect
{
    /// <summary>A leader is known, and accepts writes.</summary>
    Leader,

    /// <summary>This node is a member of the cluster.</summary>
    Membership,

    /// <summary>The node is nearly up to date.</summary>
    Progress,

    /// <summary>The node's content is good, as far as it knows.</summary>
    Content,
}
