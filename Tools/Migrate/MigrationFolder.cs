using System.Globalization;
using System.Text;

namespace DistDb.Tools.Migrate;

/// <summary>The migrations in a folder, ordered by number. A database must have applied the first ones, and no others.</summary>
internal sealed class MigrationFolder
{
    /// <summary>Some tools write a numbered folder for each migration, with this file in it.</summary>
    private const string NestedName = "migration.sql";

    /// <param name="files">At least one file.</param>
    /// <exception cref="ToolException">Two files have the same number.</exception>
    public MigrationFolder(IEnumerable<MigrationFile> files)
    {
        Files = [.. files.OrderBy(file => file.Record.Number).ThenBy(file => file.Record.Name, StringComparer.Ordinal)];
        foreach (var (first, second) in Files.Zip(Files.Skip(1), (a, b) => (a.Record, b.Record)))
        {
            if (first.Number == second.Number)
            {
                throw Refuse($"{first.Name} and {second.Name} have the same number. Give the newer one the highest number.");
            }
        }
    }

    /// <summary>All files, the first one first.</summary>
    public IReadOnlyList<MigrationFile> Files { get; }

    /// <summary>Reads the SQL files of a folder. Ignores other files, and folders such as Drizzle's <c>meta</c>.</summary>
    /// <exception cref="ToolException">There is no migration, or one is invalid.</exception>
    public static MigrationFolder Read(string path)
    {
        try
        {
            var folder = new DirectoryInfo(path);
            var names = folder
                .EnumerateFiles()
                .Where(file => file.Extension.Equals(".sql", StringComparison.OrdinalIgnoreCase) && !file.Name.StartsWith('.'))
                .Select(file => file.Name)
                .Concat(
                    from inner in folder.EnumerateDirectories()
                    where File.Exists(Path.Combine(inner.FullName, NestedName))
                    select $"{inner.Name}/{NestedName}"
                )
                .ToList();
            return names.Count > 0
                ? new(names.Select(name => ReadFile(path, name)))
                : throw Refuse($"The folder {path} has no SQL files. Give them names like 0001_users.sql.");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or ArgumentException)
        {
            throw Refuse($"The migrations cannot be read: {e.Message}");
        }
    }

    /// <summary>Explains why the files that a database has applied are not the first ones of this folder; null if they are.</summary>
    /// <param name="applied">The database's records, by number.</param>
    public string? FindMismatch(IReadOnlyList<MigrationRecord> applied)
    {
        foreach (var (position, record) in applied.Index())
        {
            var expected = Files.ElementAtOrDefault(position)?.Record;
            if (!Files.Skip(position).Any(file => file.Record.Number == record.Number))
            {
                return $"{record.Name} was applied, but is not in the folder. Put it back, or use the newest version of the folder.";
            }

            if (expected!.Number != record.Number)
            {
                return $"{expected.Name} was added before {record.Name}, which was already applied. Give it the highest number.";
            }

            if (expected.Checksum != record.Checksum)
            {
                return $"{expected.Name} has changed since it was applied. Restore it, and put the change into a new file.";
            }
        }

        return null;
    }

    private static MigrationFile ReadFile(string folder, string name)
    {
        if (!long.TryParse(string.Concat(name.TakeWhile(char.IsAsciiDigit)), CultureInfo.InvariantCulture, out var number))
        {
            throw Refuse($"{name} does not begin with a number of up to 18 digits. Rename it, or move it out of the folder.");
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

    private static ToolException Refuse(string reason) => new($"{reason} Nothing was changed.", ExitCode.Failure);
}
