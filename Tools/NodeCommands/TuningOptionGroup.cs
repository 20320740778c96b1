using System.CommandLine;
using System.Globalization;
using DistDb.Node.Host;
using DistDb.Node.Machine.Settings;

namespace DistDb.Tools.NodeCommands;

/// <summary>An option for each of <see cref="NodeTuning.Definitions"/>, and the two options of those records that name a file.</summary>
internal sealed class TuningOptionGroup
{
    private readonly TuningOption[] _options = [.. NodeTuning.Definitions.All.Select(Create)];

    private readonly Option<string> _extensions = SettingOption.Create(
        "--extensions",
        "",
        "Directory with SQLite extensions (*.so, *.dll or *.dylib) to load. All nodes need the same files."
    );

    private readonly Option<string> _clockOffsetFile = SettingOption.Create(
        "--clock-offset-file",
        "",
        "For tests: file with the clock offset in milliseconds."
    );

    private readonly Option<bool> _slowElections = new("--slow-elections")
    {
        Description = "For tests: wait ten times as long for a silent leader, so that a busy machine causes no election.",
        Hidden = true,
    };

    public TuningOptionGroup() => _clockOffsetFile.Hidden = true;

    /// <summary>The options under one heading of the help.</summary>
    public IEnumerable<Option> Of(SettingGroup group) =>
        _options
            .Where(one => one.Setting.Group == group)
            .Select(one => one.Option)
            .Concat(group == SettingGroup.Limits ? [_extensions, _clockOffsetFile, _slowElections] : []);

    /// <exception cref="SettingsException">A value is invalid.</exception>
    public NodeTuning Read(ParseResult parsed)
    {
        var tuning = _options.Aggregate(NodeTuning.Default, (tuning, one) => one.Setting.Apply(tuning, one.TextOf(parsed)));
        if (parsed.GetValue(_clockOffsetFile) is { Length: > 0 } file)
        {
            tuning = tuning with { Replication = tuning.Replication with { Runtime = new(new OffsetTimeProvider(file)) } };
        }

        if (parsed.GetValue(_slowElections))
        {
            var raft = tuning.Replication.Raft with { ElectionTimeoutTicksMin = 300, ElectionTimeoutTicksMax = 600 };
            tuning = tuning with { Replication = tuning.Replication with { Raft = raft } };
        }

        return tuning.Complete(parsed.GetValue(_extensions));
    }

    private static TuningOption Create(Setting<NodeTuning> setting)
    {
        var standard = setting.Format(NodeTuning.Default);
        return setting.Syntax switch
        {
            SettingSyntax.Number => With(long.Parse(standard, CultureInfo.InvariantCulture)),
            SettingSyntax.Switch => With(bool.Parse(standard)),
            _ => With(standard),
        };

        TuningOption With<T>(T value)
        {
            var option = SettingOption.Create(setting.Option, value, setting.Description);
            return new(setting, option, parsed => Convert.ToString(parsed.GetValue(option), CultureInfo.InvariantCulture)!);
        }
    }

    /// <param name="TextOf">Returns the value from the command line or the environment, or else the default.</param>
    private sealed record TuningOption(Setting<NodeTuning> Setting, Option Option, Func<ParseResult, string> TextOf);
}
