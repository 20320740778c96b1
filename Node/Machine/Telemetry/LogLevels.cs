namespace DistDb.Node.Machine.Telemetry;

/// <summary>The log level, which can be changed while the node runs. Thread safe.</summary>
internal sealed class LogLevels(LogLevel minimum)
{
    /// <summary>The category that is logged at any level. Otherwise a thief could raise the level, and download data unseen.</summary>
    public const string Audit = "DistDb.Audit";

    private const string Framework = "Microsoft.";

    private static readonly LogLevel[] _levels =
    [
        LogLevel.Trace,
        LogLevel.Debug,
        LogLevel.Information,
        LogLevel.Warning,
        LogLevel.Error,
        LogLevel.Critical,
    ];

    private int _minimum = (int)minimum;

    /// <summary>The names of all levels, lowest first.</summary>
    public static IEnumerable<string> Names => _levels.Select(NameOf);

    /// <summary>The lowest level that is logged.</summary>
    public LogLevel Minimum
    {
        get => (LogLevel)Volatile.Read(ref _minimum);
        set => Volatile.Write(ref _minimum, (int)value);
    }

    /// <summary>A level's name for users, such as <c>information</c>.</summary>
    public static string NameOf(LogLevel level) => level.ToString().ToLowerInvariant();

    /// <param name="name">The level's name; case-insensitive.</param>
    /// <returns>The level, or null if the name is unknown.</returns>
    public static LogLevel? Find(string? name) =>
        _levels.Where(l => string.Equals(NameOf(l), name, StringComparison.OrdinalIgnoreCase)).Select(l => (LogLevel?)l).FirstOrDefault();

    public bool Allow(string? category, LogLevel level) =>
        (level >= Minimum || category == Audit)
        && level
            >= category switch
            {
                // Its errors about a failed start would repeat our own message. But only this category reports a failed service, as
                // critical.
                "Microsoft.Extensions.Hosting.Internal.Host" => LogLevel.Critical,

                // Every readiness check of a node that is not ready would log an error. The node itself logs when its readiness changes.
                "Microsoft.Extensions.Diagnostics.HealthChecks.DefaultHealthCheckService" => LogLevel.None,

                // If any level is enabled, the web server creates an activity and a log scope for each request.
                "Microsoft.AspNetCore.Hosting.Diagnostics" => LogLevel.None,
                _ when category?.StartsWith(Framework, StringComparison.Ordinal) == true => LogLevel.Warning,
                _ => LogLevel.Trace,
            };
}
