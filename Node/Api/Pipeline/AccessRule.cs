using DistDb.Node.Commands;

namespace DistDb.Node.Api.Pipeline;

/// <summary>
/// The role that a route requires. Every route must have a rule (<see cref="AccessRuleExtensions"/>); without one it rejects all clients,
/// and a test fails.
/// </summary>
/// <param name="Needed">The minimum role. Some requests require more, depending on their content. Null for no restriction.</param>
/// <param name="IsLocalRead">Whether a request only reads this node's data, which is allowed in <see cref="AccessMode.Unknown"/>.</param>
internal sealed record AccessRule(TokenRole? Needed, Func<HttpRequest, bool>? IsLocalRead = null);

internal static class AccessRuleExtensions
{
    public static T Needs<T>(this T route, TokenRole role, Func<HttpRequest, bool>? isLocalRead = null)
        where T : IEndpointConventionBuilder => route.WithMetadata(new AccessRule(role, isLocalRead));

    /// <summary>Logs each request in the <see cref="AuditLog"/>.</summary>
    public static T IsAudited<T>(this T route)
        where T : IEndpointConventionBuilder => route.WithMetadata(new AuditLog.Audited());

    /// <summary>Allows all clients, even without a token.</summary>
    public static T IsOpenToAll<T>(this T route)
        where T : IEndpointConventionBuilder => route.WithMetadata(new AccessRule(Needed: null));
}
