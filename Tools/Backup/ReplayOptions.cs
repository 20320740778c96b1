using System.CommandLine;
using DistDb.Node.Backups.Archive;
using DistDb.Node.Backups.Encryption;

namespace DistDb.Tools.Backup;

/// <summary>Options that roll a backup forward to a point in the archived log before it is restored.</summary>
internal sealed class ReplayOptions
{
    private readonly Option<string[]> _archives = new("--archive")
    {
        Description = "With --at: the directory or bucket given to a node's --archive option; may be repeated",
        HelpName = "directory",
    };

    private readonly Option<string?> _at = new("--at")
    {
        Description =
            "Restore the state at this time (2026-01-31T12:00:00Z), after this log entry (a number), or at the end of the archive (last)",
        HelpName = "point",
    };

    private readonly ExtensionsOption _extensions = new("With --at");

    public void AddTo(Command command) => command.AddRange([_at, _archives, _extensions]);

    /// <summary>Returns the point for a restore from the master's own backups and archive; null without one.</summary>
    /// <exception cref="ToolException">An option needs <c>--from</c>.</exception>
    public string? ReadPoint(ParseResult parsed) =>
        parsed.GetValue(_archives) is []
            ? parsed.GetValue(_at)
            : throw new ToolException(
                "--archive requires --from. If you omit both, the master uses its own backups and archive.",
                ExitCode.WrongUsage
            );

    /// <summary>Returns null if the backup is to be restored unchanged.</summary>
    /// <exception cref="ToolException">One option is missing, or the target point is invalid.</exception>
    public Replay? Read(ParseResult parsed, BackupKeys? keys)
    {
        var (archives, at) = (parsed.GetValue(_archives)!, parsed.GetValue(_at));
        if (at is null && archives.Length == 0)
        {
            return null;
        }

        if (at is null || archives.Length == 0)
        {
            throw new ToolException(
                at is null
                    ? "--archive requires --at TIME, --at ENTRY or --at last."
                    : "--at requires --archive with the directory given to a node's --archive option.",
                ExitCode.WrongUsage
            );
        }

        return new(PointInTimeTarget.Parse(at), archives, _extensions.Read(parsed), keys, parsed.InvocationConfiguration);
    }
}
