using System.CommandLine;
using DistDb.Node.Backups;

namespace DistDb.Tools.Backup;

/// <summary>The option <c>--timeline</c> of tools that read backups.</summary>
internal sealed class TimelineOption : Option<string?>
{
    public TimelineOption(string description)
        : base("--timeline")
    {
        Description = description;
        HelpName = "id";
    }

    /// <summary>Returns the timeline's short id; null if the option is not set.</summary>
    /// <exception cref="ToolException">The value is invalid.</exception>
    public string? Read(ParseResult parsed) =>
        parsed.GetValue(this) is not { } text
            ? null
            : TimelineSelector.TryParse(text)
                ?? throw new ToolException($"\"{text}\" is not a valid --timeline. {TimelineSelector.Rule}", ExitCode.WrongUsage);
}
