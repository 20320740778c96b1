using System.CommandLine;
using DistDb.Node.Machine.Settings;
using DistDb.Node.Machine.Telemetry;

namespace DistDb.Tools.NodeCommands;

/// <summary>The options for the node's log output.</summary>
internal sealed class LogOptionGroup
{
    private readonly Option<string> _format = SettingOption.Create(
        "--log-format",
        "text",
        "Log format: text, json (one object per line), or systemd (for the journal)."
    );

    private readonly Option<string> _level = SettingOption.Create(
        "--log-level",
        "information",
        "Minimum log level: trace, debug, information, warning, error or critical. PUT /log-level changes it at runtime."
    );

    public IEnumerable<Option> All => [_format, _level];

    /// <exception cref="SettingsException">The format is unknown.</exception>
    public LogFormat ReadFormat(ParseResult parsed) =>
        parsed.GetValue(_format) switch
        {
            "text" => LogFormat.Text,
            "json" => LogFormat.Json,
            "systemd" => LogFormat.Systemd,
            var text => throw new SettingsException($"--log-format is \"{text}\"; use text, json or systemd."),
        };

    /// <exception cref="SettingsException">The level is unknown.</exception>
    public LogLevel ReadLevel(ParseResult parsed) =>
        LogLevels.Find(parsed.GetValue(_level))
        ?? throw new SettingsException($"--log-level is \"{parsed.GetValue(_level)}\"; use one of {string.Join(", ", LogLevels.Names)}.");
}
