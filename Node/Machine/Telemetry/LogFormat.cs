namespace DistDb.Node.Machine.Telemetry;

/// <summary>The format of a node's log output.</summary>
internal enum LogFormat
{
    /// <summary>Lines of text.</summary>
    Text,

    /// <summary>One JSON object per line, for log collectors.</summary>
    Json,

    /// <summary>Lines for systemd's journal, which adds the time and reads the level from the prefix.</summary>
    Systemd,
}
