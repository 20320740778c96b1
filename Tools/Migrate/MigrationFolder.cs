using System.Globalization;
using System.Text;
using System.Text.Json;

namespace DistDb.Tools.Migrate;

/// <summary>The migrations in a directory, ordered by number. A database must have applied the first ones, and no others.</summary>
internal sealed class MigrationFolder
{
    /// <summary>Some tools write a numbered directory for each migration, with this file in it.</summary>
    private const string NestedName = "migration.sql";

    /// <summary>Drizzle applies the files that this one lists, in its order.</summary>
    private const string JournalName = "meta/_journal.json";

    private const string DownSuffix = ".down.sql";

    /// <param name="files">The files, in any order.</param>
    /// <exception cref="ToolException">Two files have the same number.</exception>
    public MigrationFolder(IEnumerable<MigrationFile> files)
    {
        Files = [.. files.OrderBy(file => file.Record.Number).ThenBy(file => file.Record.Name, StringComparer.Ordinal)];
        foreach (var (first, second) in Files.Zip(Files.Skip(1), (a, b) => (a.Record, b.Record)))
        {
            if (first.Number == second.Number)
            {
                throw Refuse($"{first.Name} and {second.Name} have the same number. Give the newer file the highest number.");
            }
        }
    }

    /// <summary>All files, the first one first.</summary>
    public IReadOnlyList<MigrationFile> Files { get; }

    /// <summary>When Drizzle has generated each file, in milliseconds since 1970 UTC; empty without a journal.</summary>
    public IReadOnlyList<long> JournalTimes { get; private init; } = [];

    /// <summary>Reads the SQL files of a directory. Refuses whatever else may be a migration.</summary>
    /// <exception cref="ToolException">There is no migration, or one is invalid.</exception>
    public static MigrationFolder Read(string path)
    {
        try
        {
            var journal = Path.Combine(path, JournalName);
            var entries = new DirectoryInfo(path).EnumerateFileSystemInfos().Where(entry => !entry.Name.StartsWith('.'));
            var files = entries.Select(FindScript).OfType<string>().Select(name => ReadFile(path, name)).ToList();
            var times = File.Exists(journal) ? ReadJournal(journal, files) : [];
            var folder = new MigrationFolder(files) { JournalTimes = times };
            return folder.Files.Count > 0
                ? folder
                : throw Refuse($"The directory {path} has no SQL files. Give them names like 0001_users.sql.");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or ArgumentException)
        {
            throw Refuse($"The migrations cannot be read: {e.Message}");
        }
    }

    /// <summary>Explains why the files that a database has applied are not the first ones of this directory; null if they are.</summary>
    /// <param name="applied">The database's records, by number.</param>
    public string? FindMismatch(IReadOnlyList<MigrationRecord> applied)
    {
        foreach (var (position, record) in applied.Index())
        {
            var expected = Files.ElementAtOrDefault(position)?.Record;
            if (!Files.Skip(position).Any(file => file.Record.Number == record.Number))
            {
                return $"{record.Name} was applied, but is not in the directory. Put it back, or use the newest version of the directory. "
                    + "If you have squashed it into a later file, run the command once with --baseline and the number of that file.";
            }

            if (expected!.Number != record.Number)
            {
                return $"{expected.Name} was added before {record.Name}, which was already applied. Give it the highest number.";
            }

            if (expected.Checksum != record.Checksum)
            {
                return $"{expected.Name} has changed since it was applied. Restore it, and put the change into a new file. If you had to "
                    + FormattableString.Invariant($"correct it for other databases, run the command once with --baseline {record.Number}")
                    + ", and limit --databases to the databases that have applied it.";
            }
        }

        return null;
    }

    /// <summary>The number of records before the first that does not match its file.</summary>
    public int CountMatching(IReadOnlyList<MigrationRecord> applied) =>
        applied.Zip(Files, (record, file) => record with { Name = file.Record.Name } == file.Record).TakeWhile(matches => matches).Count();

    /// <summary>The path of the script that a file or subdirectory stands for; null if it is no migration.</summary>
    private static string? FindScript(FileSystemInfo entry) =>
        (entry, entry.Extension.ToUpperInvariant()) switch
        {
            (DirectoryInfo, _) when File.Exists(Path.Combine(entry.FullName, NestedName)) => $"{entry.Name}/{NestedName}",
            (FileInfo, _) when entry.Name.EndsWith(DownSuffix, StringComparison.OrdinalIgnoreCase) => Directory
                .EnumerateFiles(Path.GetDirectoryName(entry.FullName)!, $"{DigitsOf(entry.Name)}*")
                .Any(other => other != entry.FullName && DigitsOf(Path.GetFileName(other)) == DigitsOf(entry.Name))
                ? null
                : throw Refuse($"{entry.Name} has no matching .up.sql file. Restore the missing file."),
            (FileInfo, ".SQL") => entry.Name,
            (FileInfo, ".MD" or ".TXT" or ".BAK" or ".ORIG" or ".SQL~") => null,
            _ when DigitsOf(entry.Name) is "" => null,
            _ => throw Refuse(
                $"{entry.Name} has a number, but is neither an SQL file nor a directory with {NestedName}. Write its migration in SQL, "
                    + "or move it out of the directory."
            ),
        };

    private static string DigitsOf(string name) => string.Concat(name.TakeWhile(char.IsAsciiDigit));

    /// <summary>Requires that a journal lists exactly the files, and returns their times.</summary>
    private static List<long> ReadJournal(string path, List<MigrationFile> files)
    {
        List<string> listed;
        List<long> times;
        try
        {
            var entries = JsonElement.Parse(File.ReadAllText(path)).GetProperty("entries");
            listed = [.. entries.EnumerateArray().Select(entry => $"{entry.GetProperty("tag").GetString()}.sql")];
            times = [.. entries.EnumerateArray().Select(entry => entry.GetProperty("when").GetInt64())];
        }
        catch (Exception e) when (e is JsonException or KeyNotFoundException or InvalidOperationException or FormatException)
        {
            throw Refuse($"{JournalName} is not a journal of Drizzle: {e.Message}");
        }

        var names = files.OrderBy(file => file.Record.Number).Select(file => file.Record.Name).ToList();
        if (!names.SequenceEqual(listed))
        {
            throw Refuse(
                names.Except(listed).FirstOrDefault() is { } unlisted
                    ? $"{JournalName} does not list {unlisted}, so Drizzle would not apply it. Remove the file, or list it."
                : listed.Except(names).FirstOrDefault() is { } missing
                    ? $"{JournalName} lists {missing}, which is not in the directory. Put it back."
                : $"{JournalName} lists the files in a different order than their numbers. Renumber the files and their "
                    + "tags to match the journal."
            );
        }

        return times;
    }

    private static MigrationFile ReadFile(string folder, string name)
    {
        if (!long.TryParse(DigitsOf(name), CultureInfo.InvariantCulture, out var number))
        {
            throw Refuse($"{name} does not begin with a number of up to 18 digits. Rename it, or move it out of the directory.");
        }

        try
        {
            using var reader = Utf8Text.Open(Path.Combine(folder, name));
            return new(number, name, reader.ReadToEnd());
        }
        catch (DecoderFallbackException)
        {
            throw Refuse($"{name} is not valid UTF-8. Convert it, for example with iconv.");
        }
    }

    private static ToolException Refuse(string reason) => new($"{reason} Nothing was changed.");
}
