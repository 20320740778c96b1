using System.CommandLine;
using System.Text.RegularExpressions;

namespace DistDb.Tools;

/// <summary>Finds misspelt environment variables, with which a node would start without its backups or its token.</summary>
internal static partial class VariableNames
{
    private const string Prefix = "DISTDB_";

    /// <summary>The variables that the help of no option mentions, without their prefix.</summary>
    private static readonly string[] _others = ["START", "REPLICATE", "PORTABLE", "SHELL_HISTORY", "LAUNCHER_LOG", "HOOK_REPORTS"];

    /// <summary>
    /// Refuses names that resemble a setting. Other names may belong to an application or to Kubernetes, so they are refused only in the
    /// <c>.env</c> file of a command that starts nodes.
    /// </summary>
    /// <exception cref="ToolException">A variable would be ignored.</exception>
    public static void Check(ParseResult parsed)
    {
        var known = NamesOf(parsed.RootCommandResult.Command).Concat(_others);
        var startsNodes = parsed.CommandResult.Command.Name is "master" or "node" or "cluster";
        List<string> problems = [];
        foreach (var name in Environment.GetEnvironmentVariables().Keys.Cast<string>().Where(name => Variable().IsMatch(name)).Order())
        {
            var nearest = Spelling.FindNearest(name[Prefix.Length..], known.Select(other => other.ToLowerInvariant()))?.ToUpperInvariant();
            if (nearest is null ? startsNodes && EnvironmentFile.Loaded.Contains(name) : !IsSame(name, Prefix + nearest))
            {
                problems.Add($"{name} is not a setting{(nearest is null ? "." : $"; did you mean {Prefix}{nearest}?")}");
            }
        }

        if (problems.Count > 0)
        {
            throw new ToolException(
                $"{string.Join(' ', problems)} Nothing was done; correct or remove each such variable in the environment or in .env.",
                ExitCode.WrongUsage
            );
        }
    }

    /// <summary>Windows ignores the case of names. Elsewhere, a variable does no harm if the correct one has the same value.</summary>
    private static bool IsSame(string name, string correct) =>
        Environment.GetEnvironmentVariable(name) == Environment.GetEnvironmentVariable(correct);

    private static IEnumerable<string> NamesOf(Command command) =>
        command
            .Options.SelectMany(option => Mention().Matches(option.Description ?? "").Select(match => match.Value[Prefix.Length..]))
            .Concat(command.Subcommands.SelectMany(NamesOf));

    /// <summary>Names with digits or two underscores are not settings of the program, such as those of services in Kubernetes.</summary>
    [GeneratedRegex("^DISTDB(_[A-Z]+)+$", RegexOptions.IgnoreCase)]
    private static partial Regex Variable();

    [GeneratedRegex("DISTDB(_[A-Z]+)+")]
    private static partial Regex Mention();
}
