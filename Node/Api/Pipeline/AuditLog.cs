using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database.Writes;
using DistDb.Node.Machine.Telemetry;

namespace DistDb.Node.Api.Pipeline;

/// <summary>
/// Logs who has administered the cluster or downloaded its data, and whose token was rejected (docs/security.md). Thread safe.
/// </summary>
/// <remarks>
/// Anyone who reaches the port can cause rejections, so their rate is limited; otherwise they could fill the disk with the log. Each kind
/// of event has its own limit, so that one cannot hide another. An admin's successful actions have none: a thief could otherwise hide the
/// download of one database behind sixty others.
/// </remarks>
/// <param name="getTokens">Returns the cluster's tokens; null if they are unknown.</param>
/// <param name="logger">Has the category <see cref="LogLevels.Audit"/>.</param>
internal sealed partial class AuditLog(Func<TokenSet?> getTokens, TimeProvider time, ILogger logger) : IDisposable
{
    /// <summary>The most events of one kind in a minute.</summary>
    public const int EventsMax = 60;

    private const string Rejections = "rejected tokens";

    /// <summary>Longer paths are cut, because the client chooses them.</summary>
    private const int PathLengthMax = 200;

    private static readonly TimeSpan _period = TimeSpan.FromMinutes(1);

    // The kinds are routes and commands, so there are only a few dozen.
    private readonly Dictionary<string, (ITimer End, long Count)> _periods = [];

    /// <summary>Marks a route whose requests are logged. Those that need the role <c>admin</c> and change something need no mark.</summary>
    public sealed record Audited;

    /// <summary>A feature of a request, with what its path does not say. The text must have only values that were checked.</summary>
    public sealed record Detail(string Text);

    /// <summary>Logs a request that has ended, if it is of interest.</summary>
    /// <param name="route">Its route, or null. The context no longer has it after an internal error.</param>
    public void AddRequest(HttpContext context, RouteEndpoint? route, int status)
    {
        var request = context.Request;
        if (status >= StatusCodes.Status400BadRequest && IsRejection(status, Problem.CodeOf(context)))
        {
            AddRejection(Describe(request), AccessControl.AddressOf(context), BearerToken.Of(request), status);
        }
        else if (route is not null && IsAudited(route, request))
        {
            var caller = StoredToken.CallerOf(AccessControl.AddressOf(context), context.Features.Get<ClientAccess>()?.Token);
            var action = context.Features.Get<Detail>() is { } detail ? $"{Describe(request)} ({detail.Text})" : Describe(request);
            Add($"{request.Method.ToUpperInvariant()} {route.RoutePattern.RawText}", action, caller, status);
        }
    }

    /// <summary>Logs a call of the .NET provider that has failed, if its token was the reason.</summary>
    /// <param name="shownToken">The client's token as sent, or null.</param>
    /// <param name="status">The HTTP status that its error would have.</param>
    public void AddFailedCall(string client, string? shownToken, int status, string code)
    {
        if (IsRejection(status, code))
        {
            AddRejection("a call of the .NET provider", client, shownToken, status);
        }
    }

    /// <summary>Logs the creation or drop of a database.</summary>
    public void AddOperation(Operation operation, Caller caller, int status)
    {
        var (command, database) = operation switch
        {
            CreateDatabaseOperation create => ("create_db", create.Name),
            CopyDatabaseOperation copy => ("create_db", $"{copy.Name} from {copy.Template}"),
            DropDatabaseOperation drop => ("drop_db", drop.Name),
            _ => throw new System.Diagnostics.UnreachableException(operation.GetType().Name),
        };
        Add(command, $"{command} {database}", caller, status);
    }

    /// <summary>Logs how many events were omitted in the current minute.</summary>
    public void Dispose()
    {
        lock (_periods)
        {
            _periods.Keys.ToList().ForEach(EndPeriod);
        }
    }

    /// <summary>Two errors have the status 403 although the token is fine. Clients often get the first, and then ask the master.</summary>
    private static bool IsRejection(int status, string? code) =>
        status is StatusCodes.Status401Unauthorized or StatusCodes.Status403Forbidden
        && code is not (ErrorCodes.NotMaster or ErrorCodes.PrivilegedFlag);

    private static bool IsAudited(RouteEndpoint route, HttpRequest request) =>
        route.Metadata.GetMetadata<Audited>() is not null
        || (route.Metadata.GetMetadata<AccessRule>()?.Needed == TokenRole.Admin && !HttpMethods.IsGet(request.Method));

    /// <summary>The path is escaped as received, so that clients cannot forge log lines.</summary>
    private static string Describe(HttpRequest request) =>
        request.Path.ToUriComponent() is var path && path.Length > PathLengthMax
            ? $"{request.Method} {path[..PathLengthMax]}..."
            : $"{request.Method} {path}";

    private void Add(string kind, string action, Caller caller, int status)
    {
        // An action may succeed after its client has disconnected, or after its time is over.
        var isRefused = status is >= StatusCodes.Status400BadRequest and < StatusCodes.Status499ClientClosedRequest;
        if ((caller.Role == TokenRole.Admin && !isRefused) || IsDue(status < StatusCodes.Status400BadRequest ? kind : $"failed {kind}"))
        {
            LogAction(action, caller.Client, caller.Token ?? "none", status);
        }
    }

    private void AddRejection(string action, string client, string? shownToken, int status)
    {
        // Requests without a token are normal: the console sends one to find out whether it must ask for a token.
        if (shownToken is not null && IsDue(Rejections))
        {
            LogRejected(action, client, getTokens()?.Find(BearerToken.HashOf(shownToken))?.Name ?? "unknown or revoked", status);
        }
    }

    /// <summary>Counts an event, and returns whether it is within the limit.</summary>
    private bool IsDue(string kind)
    {
        long count;
        lock (_periods)
        {
            if (!_periods.TryGetValue(kind, out var period))
            {
                period.End = time.CreateTimer(_ => EndPeriod(kind), null, _period, Timeout.InfiniteTimeSpan);
            }

            count = period.Count + 1;
            _periods[kind] = (period.End, count);
        }

        if (count == EventsMax + 1)
        {
            LogLimited(EventsMax, kind);
        }

        return count <= EventsMax;
    }

    /// <summary>Logs the omitted events without waiting for another one, because after a flood there may be none.</summary>
    private void EndPeriod(string kind)
    {
        lock (_periods)
        {
            if (_periods.Remove(kind, out var period))
            {
                period.End.Dispose();
                if (period.Count > EventsMax)
                {
                    LogOmitted(period.Count - EventsMax, kind);
                }
            }
        }
    }

    [LoggerMessage(
        EventId = 604,
        Level = LogLevel.Information,
        Message = "Audit: {Action} from {Client} ended with status {Status}; client token: {By}."
    )]
    private partial void LogAction(string action, string? client, string by, int status);

    [LoggerMessage(
        EventId = 605,
        Level = LogLevel.Warning,
        Message = "Audit: {Action} from {Client} was rejected with status {Status}; client token: {By}."
    )]
    private partial void LogRejected(string action, string client, string by, int status);

    [LoggerMessage(
        EventId = 606,
        Level = LogLevel.Warning,
        Message = "Audit: there were {Max} events for {Kind} within a minute. Further events in this minute are counted, but not logged."
    )]
    private partial void LogLimited(int max, string kind);

    [LoggerMessage(EventId = 607, Level = LogLevel.Warning, Message = "Audit: {Count} earlier events for {Kind} were omitted.")]
    private partial void LogOmitted(long count, string kind);
}
