using System.Diagnostics;

namespace DistDb.Node.Machine.Telemetry;

/// <summary>
/// Creates the tracing spans of requests: <c>request</c> on the client's node; <c>query</c>, or <c>forward</c> if another node is the
/// leader; on the leader <c>execute</c> and <c>replicate</c> (until a majority has the entry); and <c>apply</c> on the leader and the
/// client's node. Nothing is created without a listener on the <see cref="Source"/>.
/// </summary>
internal static class NodeTracing
{
    public const string SourceName = "DistDb";

    /// <summary>The source of all nodes in the process.</summary>
    public static ActivitySource Source { get; } = new(SourceName);

    /// <summary>Whether spans are created.</summary>
    public static bool IsOn => Source.HasListeners();

    /// <summary>
    /// The context of the current span; default for none. Ignores the web server's own activities, because they are not exported.
    /// </summary>
    public static ActivityContext Current => Activity.Current is { } activity && activity.Source == Source ? activity.Context : default;

    /// <summary>Starts the span of a request.</summary>
    /// <param name="traceParent">The client's W3C <c>traceparent</c> header, or null; ignored if invalid.</param>
    public static Activity? StartRequest(string method, string route, string? traceParent, string? traceState)
    {
        if (!IsOn)
        {
            return null;
        }

        // Otherwise the web server's activity would become the parent.
        Activity.Current = null;
        var name = $"{method} {route}";
        return ActivityContext.TryParse(traceParent, traceState, isRemote: true, out var parent)
            ? Source.StartActivity(name, ActivityKind.Server, parent)
            : Source.StartActivity(name, ActivityKind.Server);
    }

    /// <summary>Starts a child of the current span; null if there is none.</summary>
    public static Activity? Start(string name, ActivityKind kind = ActivityKind.Internal) =>
        Current is { } parent && parent != default ? Source.StartActivity(name, kind, parent) : null;

    /// <summary>Records a completed span in a trace from another thread or node. Does nothing without a trace.</summary>
    /// <param name="duration">The time from its start until now.</param>
    /// <param name="index">The log entry, or null.</param>
    public static void Ended(string name, ActivityContext parent, TimeSpan duration, long? index = null)
    {
        if (IsOn && parent != default)
        {
            using var span = Source.StartActivity(name, ActivityKind.Internal, parent, startTime: DateTimeOffset.UtcNow - duration);
            span?.SetTag("distdb.index", index);
        }
    }
}
