using System.Text.Json.Serialization;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Machine.Telemetry;

namespace DistDb.Node.Api.Admin;

/// <summary>
/// <c>GET /log-level</c> returns and <c>PUT /log-level</c> changes this node's log level, until it is changed again or the node stops.
/// </summary>
internal static partial class LogLevelEndpoint
{
    public static void Map(IEndpointRouteBuilder routes)
    {
        routes.MapGet("/log-level", (LogLevels levels, ClusterTopology topology) => Answer(levels, topology)).Needs(TokenRole.Read);
        routes.MapPut("/log-level", ChangeAsync).Needs(TokenRole.Admin);
    }

    private static async Task<IResult> ChangeAsync(HttpContext context, LogLevels levels, ClusterTopology topology, ILoggerFactory loggers)
    {
        var request = await JsonBody.ReadAsync(context, ApiJsonContext.Default.LogLevelRequest, """{"level": "debug"}""");
        var level = LogLevels.Find(request.Level)
            ?? throw StrictJson.Bad(
                $"\"{request.Level}\" is not a valid log level. Use one of {string.Join(", ", LogLevels.Names)}. Nothing was changed."
            );
        var (before, logger) = (levels.Minimum, loggers.CreateLogger(typeof(LogLevelEndpoint).FullName!));
        var (from, to, client) = (
            LogLevels.NameOf(before),
            LogLevels.NameOf(level),
            ClientAccess.Of(context).BeginChange().Token ?? "none"
        );

        // Log the change with the lower of both levels, so that the message is written in any case.
        levels.Minimum = level < before ? level : before;
        LogChanged(logger, from, to, client);
        levels.Minimum = level;
        return Answer(levels, topology);
    }

    private static IResult Answer(LogLevels levels, ClusterTopology topology) =>
        Results.Json(new LogLevelAnswer(LogLevels.NameOf(levels.Minimum), topology.Self.Value), ApiJsonContext.Default.LogLevelAnswer);

    [LoggerMessage(
        EventId = 603,
        Level = LogLevel.Information,
        Message = "Log level changed from {Before} to {After}; client token: {By}."
    )]
    private static partial void LogChanged(ILogger logger, string before, string after, string by);
}

/// <summary>The body of <c>PUT /log-level</c>.</summary>
[JsonUnmappedMemberHandling(JsonUnmappedMemberHandling.Disallow)]
internal sealed record LogLevelRequest([property: JsonRequired] string Level);

/// <summary>The response of <c>/log-level</c>.</summary>
/// <param name="Node">The node that responds.</param>
internal sealed record LogLevelAnswer(string Level, int Node);
