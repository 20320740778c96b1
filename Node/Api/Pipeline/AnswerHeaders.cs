using System.Globalization;
using DistDb.Node.Raft;

namespace DistDb.Node.Api.Pipeline;

/// <summary>Response headers.</summary>
internal static class AnswerHeaders
{
    /// <summary>The log index that the response reflects.</summary>
    public const string Index = "X-DistDb-Index";

    /// <summary>The id of the node that responds.</summary>
    public const string Node = "X-DistDb-Node";

    /// <summary>The id of the leader, as far as the responding node knows.</summary>
    public const string Leader = "X-DistDb-Leader";

    /// <summary>The databases that a backup of all lacks, as text for people.</summary>
    public const string Gaps = "X-DistDb-Gaps";

    /// <summary>SHA-256 of a file in the format of RFC 9530: <c>sha-256=:base64:</c>.</summary>
    public const string Digest = "Repr-Digest";

    /// <summary>Middleware that adds security and cache headers, unless the response has its own.</summary>
    public static Task ProtectAsync(HttpContext context, RequestDelegate next)
    {
        context.Response.Headers.XContentTypeOptions = "nosniff";
        context.Response.Headers["Cross-Origin-Resource-Policy"] = "same-origin";
        context.Response.Headers.CacheControl = "no-store";
        return next(context);
    }

    /// <summary>Names this node and its leader for requests that may write, so that clients can send later writes to the leader.</summary>
    public static void NameLeader(HttpContext context, NodeId node, NodeId? leader)
    {
        if (leader is { } known && context.Request.Path.Value is "/query" or "/transactions")
        {
            context.Response.Headers[Node] = node.Value.ToString(CultureInfo.InvariantCulture);
            context.Response.Headers[Leader] = known.Value.ToString(CultureInfo.InvariantCulture);
        }
    }

    public static void Set(HttpResponse response, LogIndex index, NodeId node)
    {
        response.Headers[Index] = index.Value.ToString(CultureInfo.InvariantCulture);
        response.Headers[Node] = node.Value.ToString(CultureInfo.InvariantCulture);
    }
}
