using System.Text.RegularExpressions;
using DistDb.Node.Machine.Platform;

namespace DistDb.Tools;

/// <summary>
/// The file <c>.env</c> in the working directory. It has the settings that neither the command line nor the environment has.
/// </summary>
internal static partial class EnvironmentFile
{
    private const string Name = ".env";
    private const string FileSuffix = "_FILE";

    /// <summary>The names of the variables that came from the file.</summary>
    public static List<string> Loaded { get; } = [];

    /// <summary>Adds its variables to the environment of this process, if the file exists.</summary>
    /// <exception cref="ToolException">It cannot be read, or another user controls it.</exception>
    public static void Load()
    {
        try
        {
            if (!File.Exists(Name))
            {
                return;
            }

            // In a shared directory such as /tmp, its DISTDB_URL would get this user's token.
            if (HostSystem.Current.IsControlledByOthers(Path.GetFullPath(Name)))
            {
                throw new ToolException(
                    $"The file {Path.GetFullPath(Name)} belongs to another user, or is writable by all users, so its settings could send "
                        + "your token to any address. Nothing was done; use another directory, or correct the "
                        + "file's owner and permissions."
                );
            }

            var text = string.Join('\n', File.ReadLines(Name).Where(IsUsable));
            foreach (var (name, value) in Parse(text).Where(pair => !IsOverridden(pair.Key)).ToList())
            {
                Environment.SetEnvironmentVariable(name, value);
                Loaded.Add(name);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new ToolException($"The file {Name} cannot be read. {e.Message}");
        }
    }

    private static IEnumerable<KeyValuePair<string, string>> Parse(string text) =>
        DotNetEnv.Env.LoadContents(text, DotNetEnv.Env.NoEnvVars().NoClobber());

    /// <summary>Other programs share the file, each with its own syntax, so only the lines of our settings must be valid.</summary>
    private static bool IsUsable(string line, int index)
    {
        try
        {
            return Parse(line).Any();
        }
        catch (Superpower.ParseException)
        {
            // The parser's message quotes the line, which may contain a secret.
            return OwnLine().IsMatch(line)
                ? throw new ToolException(
                    $"The setting in line {index + 1} of {Name} is invalid. Nothing was done; write it as NAME=value, and put the "
                        + "value in double quotes if it contains an apostrophe."
                )
                : false;
        }
    }

    [GeneratedRegex(@"^\W*(\w+\s+)?(DISTDB|AWS|OTEL)_", RegexOptions.IgnoreCase)]
    private static partial Regex OwnLine();

    /// <summary>
    /// Whether the environment has a setting. A secret has two variables, such as DISTDB_TOKEN and DISTDB_TOKEN_FILE, and either counts.
    /// Otherwise a user who tries a token for reading in the directory of <c>distdb init</c> would act as its admin. So it is with
    /// addresses.
    /// </summary>
    private static bool IsOverridden(string name)
    {
        var twin = name.EndsWith(FileSuffix, StringComparison.Ordinal) ? name[..^FileSuffix.Length] : name + FileSuffix;
        string[] rivals = name == "DISTDB_URL" ? ["DISTDB_HOST", "DISTDB_BASE_PORT"] : [twin];
        return Environment.GetEnvironmentVariable(name) is not null
            || rivals.Any(rival => Environment.GetEnvironmentVariable(rival) is { Length: > 0 });
    }
}
