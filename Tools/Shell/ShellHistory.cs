using System.Text;
using System.Text.RegularExpressions;
using DistDb.Node.Machine.Platform;

namespace DistDb.Tools.Shell;

/// <summary>
/// The history of typed input, kept in a file that only the user can read, one entry per line. Several shells may append to it
/// concurrently. If it cannot be written, the shell works without it.
/// </summary>
internal sealed partial class ShellHistory
{
    private const int EntriesMax = 1000;

    private readonly List<string> _entries = [];
    private readonly string? _path;

    private ShellHistory(string? path) => _path = path;

    public IReadOnlyList<string> Entries => _entries;

    /// <summary>
    /// The path from <c>DISTDB_SHELL_HISTORY</c> or, by default, in the user's state directory (XDG). Null for no history, if the variable
    /// is empty.
    /// </summary>
    public static string? DefaultPath()
    {
        if (Environment.GetEnvironmentVariable("DISTDB_SHELL_HISTORY") is { } chosen)
        {
            return chosen.Length > 0 ? chosen : null;
        }

        var state =
            Environment.GetEnvironmentVariable("XDG_STATE_HOME") is { Length: > 0 } given && Path.IsPathRooted(given) ? given
            : Environment.GetFolderPath(Environment.SpecialFolder.UserProfile) is { Length: > 0 } home
                ? Path.Combine(home, ".local", "state")
            : null;
        return state is null ? null : Path.Combine(state, "distdb", "shell_history");
    }

    /// <param name="path">The file; null to keep the history in memory.</param>
    /// <param name="problem">Why the history cannot be saved, or null.</param>
    public static ShellHistory Open(string? path, out string? problem)
    {
        problem = null;
        if (path is null)
        {
            return new(null);
        }

        try
        {
            Directory.CreateDirectory(Path.GetDirectoryName(Path.GetFullPath(path))!);
            var history = new ShellHistory(path);
            if (File.Exists(path))
            {
                var lines = File.ReadAllLines(path);
                history._entries.AddRange(lines.TakeLast(EntriesMax).Select(Decode));
                if (lines.Length > 2 * EntriesMax)
                {
                    history.Shorten();
                }
            }

            history.Append("");
            return history;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            problem = e.Message;
            return new(null);
        }
    }

    /// <summary>Adds an entry. Ignores text that starts with a space, for secrets, and repeated entries.</summary>
    public void Add(string text)
    {
        if (string.IsNullOrWhiteSpace(text) || text.StartsWith(' ') || (_entries.Count > 0 && _entries[^1] == text))
        {
            return;
        }

        _entries.Add(text);
        try
        {
            Append(Encode(text) + "\n");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // Errors are reported when the file is opened. A later failure, such as a full disk, must not disturb the user.
        }
    }

    private void Append(string text)
    {
        if (_path is not null)
        {
            using var file = Open(_path, FileMode.Append);
            file.Write(Encoding.UTF8.GetBytes(text));
        }
    }

    private void Shorten()
    {
        var draft = $"{_path}.{Environment.ProcessId}";
        using (var file = new StreamWriter(Open(draft, FileMode.Create)))
        {
            foreach (var entry in _entries)
            {
                file.Write(Encode(entry) + "\n");
            }
        }

        File.Move(draft, _path!, overwrite: true);
    }

    private static FileStream Open(string path, FileMode mode) => PrivateFiles.OpenWrite(path, mode, FileShare.ReadWrite);

    private static string Encode(string text) =>
        text.Replace("\\", "\\\\", StringComparison.Ordinal).Replace("\n", "\\n", StringComparison.Ordinal);

    private static string Decode(string line) => Escape().Replace(line, escape => escape.Value == @"\n" ? "\n" : escape.Value[1..]);

    [GeneratedRegex(@"\\.")]
    private static partial Regex Escape();
}
