using System.Text.Encodings.Web;

namespace DistDb.Node.Machine.Telemetry;

/// <summary>Configures the destination and format of a node's log.</summary>
internal static class NodeLogging
{
    private const string TimeFormat = "yyyy-MM-ddTHH:mm:ss.fffZ";

    public static void Configure(ILoggingBuilder logging, LogFormat format, LogLevels levels)
    {
        logging.ClearProviders();
        logging.SetMinimumLevel(LogLevel.Trace);

        // Called for every message, so that a new log level applies immediately.
        logging.AddFilter(levels.Allow);
        switch (format)
        {
            case LogFormat.Json:
                logging.AddJsonConsole(console =>
                {
                    console.UseUtcTimestamp = true;
                    console.TimestampFormat = TimeFormat;
                    console.JsonWriterOptions = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };
                });
                break;
            case LogFormat.Systemd:
                // The journal adds the time.
                logging.AddSystemdConsole();
                break;
            default:
                logging.AddSimpleConsole(console =>
                {
                    console.SingleLine = true;
                    console.UseUtcTimestamp = true;
                    console.TimestampFormat = TimeFormat + " ";
                });
                break;
        }
    }
}
