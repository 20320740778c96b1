namespace DistDb.Node.Machine.Settings;

/// <summary>A property of an options record that operators can set. <see cref="SettingList{TOptions}.Add"/> creates it.</summary>
/// <param name="Option">Its name on the command line, such as <c>--max-body</c>.</param>
/// <param name="IsCommon">Whether the leader's value applies to all nodes, so that <c>distdb doctor</c> must report a difference.</param>
internal sealed record Setting<TOptions>(string Option, SettingGroup Group, string Description, SettingSyntax Syntax, bool IsCommon)
{
    /// <summary>Returns its value as the option has it, such as <c>16777216</c>.</summary>
    public required Func<TOptions, string> Format { get; init; }

    /// <summary>Returns its value for people, such as <c>16 MiB</c>.</summary>
    public required Func<TOptions, string> Describe { get; init; }

    /// <summary>Returns the record with the value of an option's text. Throws <see cref="SettingsException"/> if that is invalid.</summary>
    public required Func<TOptions, string, TOptions> Apply { get; init; }

    /// <summary>Throws <see cref="SettingsException"/> with the given name if its value is out of range.</summary>
    public required Action<TOptions, string> Check { get; init; }
}
