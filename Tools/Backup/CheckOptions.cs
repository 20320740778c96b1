using System.CommandLine;
using System.Globalization;
using System.Text.Json;
using DistDb.Node.Backups;
using DistDb.Node.Backups.Archive;
using DistDb.Node.Backups.Encryption;
using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Machine.Platform;

namespace DistDb.Tools.Backup;

/// <summary>
/// <c>distdb backup --check</c>: verifies stored backups and their archive, and prints what can be restored. It needs no cluster.
/// </summary>
internal sealed class CheckOptions
{
    private readonly Option<bool> _check = new("--check")
    {
        Description = "Verify stored backups instead of making one, and show which times can be restored",
    };

    private readonly Option<string?> _from = new("--from")
    {
        Description = "With --check: a single backup, or a directory or bucket (s3://bucket/prefix) to verify all backups in it",
        HelpName = "file",
    };

    private readonly Option<string[]> _archives = new("--archive")
    {
        Description = "With --check: the directory or bucket given to a node's --archive option; may be repeated",
        HelpName = "directory",
    };

    private readonly TimelineOption _timeline = new("With --check: verify only this timeline [default: all]");

    private readonly Option<bool> _replay = new("--replay")
    {
        Description = "With --check: also restore all databases to the end of the archive, in a temporary directory",
    };

    private readonly ExtensionsOption _extensions = new("With --check");

    public IEnumerable<Option> All => [_check, _from, _archives, _timeline, _replay, _extensions];

    /// <summary>Whether the command line asks for a check.</summary>
    /// <exception cref="ToolException">It has an option of the check, but not <c>--check</c>.</exception>
    public bool IsWanted(ParseResult parsed) =>
        parsed.GetValue(_check)
        || (
            All.FirstOrDefault(option => parsed.GetResult(option) is { Implicit: false }) is { } given && given != _check
                ? throw new ToolException($"{given.Name} requires --check.", ExitCode.WrongUsage)
                : false
        );

    /// <summary>Runs the check, and prints its result.</summary>
    /// <param name="keys">The keys for encrypted files, or null.</param>
    /// <exception cref="ToolException">A file is damaged or missing, or the check could not be completed.</exception>
    public async Task RunAsync(ParseResult parsed, BackupKeys? keys, bool asJson, CancellationToken cancellation)
    {
        var from = parsed.GetValue(_from)
            ?? throw new ToolException(
                "--check requires --from with a backup, or with the directory given to --backup-to.",
                ExitCode.WrongUsage
            );
        var (archives, timeline, console) = (parsed.GetValue(_archives)!, _timeline.Read(parsed), parsed.InvocationConfiguration);
        PrivateFiles.RestrictNewFiles();
        SqliteLibrary.Initialize();
        using var folder = new TemporaryFolder();
        var (extensions, replays) = (_extensions.Read(parsed), parsed.GetValue(_replay));
        BackupCheckReport report;
        try
        {
            report = await TransferProgress.ShowAsync(
                console.Error,
                "Checking",
                progress =>
                    Task.Run(() =>
                        new BackupCheck(archives, keys, folder.FullName, progress) { Extensions = extensions, Replays = replays }.RunAsync(
                            from,
                            timeline,
                            cancellation
                        )
                    ),
                isBytes: false
            );
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or InvalidDataException or PointInTimeException)
        {
            throw new ToolException(
                $"{e.Message.TrimEnd('.')}. The check is incomplete.",
                e is FileNotFoundException ? ExitCode.WrongUsage : ExitCode.Failure
            );
        }

        console.Output.WriteLine(
            asJson
                ? JsonSerializer.Serialize(report, BackupJsonContext.Default.BackupCheckReport)
                : string.Join('\n', Describe(report, archives))
        );
        if (report.Problems.Count > 0)
        {
            throw new ToolException(
                $"Found {Count(report.Problems.Count, "problem")}."
                    + (report.Affected is [] ? "" : $" These databases are affected: {NameList.Abbreviate(report.Affected)}.")
                    + (
                        report.DamagedInUse is []
                            ? ""
                            : $" To make the next scheduled backup store them again, delete {NameList.Abbreviate(report.DamagedInUse)}."
                    )
            );
        }
    }

    private static IEnumerable<string> Describe(BackupCheckReport report, string[] archives)
    {
        foreach (var timeline in report.Timelines)
        {
            yield return $"Timeline {timeline.Id} ({timeline.Start}) can be restored{(timeline.Ranges is [] ? " to no point." : ":")}";
            foreach (var range in timeline.Ranges)
            {
                var points =
                    range.FirstIndex == range.LastIndex && range.From == range.To
                        ? $"to {Describe(range.FirstIndex, range.From)}"
                        : $"from {Describe(range.FirstIndex, range.From)} to {Describe(range.LastIndex, range.To)}";
                yield return $"  {points}{(range.Except is [] ? "" : $", except {NameList.Abbreviate(range.Except)}")}";
            }
        }

        if (report.Branches.Count > 1)
        {
            yield return $"There are several branches, so --restore-from needs --timeline: {string.Join(" or ", report.Branches)}.";
        }
        else if (report.Branches is [var only] && report.Timelines.Count > 1)
        {
            yield return $"--restore-from would restore the timeline {only}.";
        }

        if (report.Replayed is { } replayed)
        {
            yield return $"A test restore recovered {Count(replayed.DatabaseCount, "database")}, up to entry {replayed.Index}.";
        }

        foreach (var problem in report.Problems)
        {
            yield return $"Problem: {problem}";
        }

        yield return $"Checked {Count(report.BackupCount, "backup")}"
            + (archives is [] ? ", but no archive (--archive)" : $" and {Count(report.SegmentCount, "archive file")}")
            + (report.Problems is [] ? ". Everything is intact." : ".");
    }

    private static string Describe(long index, DateTimeOffset? time) =>
        time is { } at
            ? string.Create(CultureInfo.InvariantCulture, $"{PointInTimeTarget.At(at)} (entry {index})")
            : string.Create(CultureInfo.InvariantCulture, $"entry {index}");

    private static string Count(int count, string noun) =>
        string.Create(CultureInfo.InvariantCulture, $"{count} {noun}{(count == 1 ? "" : "s")}");
}
