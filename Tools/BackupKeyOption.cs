using System.CommandLine;
using DistDb.Node.Backups.Encryption;
using DistDb.Node.Machine.Settings;

namespace DistDb.Tools;

/// <summary>The option <c>--backup-key-file</c> of nodes and tools.</summary>
internal sealed class BackupKeyOption(string description)
{
    public Option<string> Option { get; } = SettingOption.Create("--backup-key-file", "", description);

    /// <summary>Another option, for commands that restore or download backups.</summary>
    public Option<bool> AllowUnencrypted { get; } =
        SettingOption.Create("--allow-unencrypted", false, "Accept files that are not encrypted, although there is a backup key.");

    /// <summary>Reads the keys; null if the option is not set.</summary>
    /// <exception cref="SettingsException">The file cannot be read or is invalid.</exception>
    public BackupKeys? Read(ParseResult parsed) =>
        parsed.GetValue(Option) is { Length: > 0 } path ? BackupKeys.Read(path, parsed.GetValue(AllowUnencrypted)) : null;
}
