using DistDb.Node.Database.Files;

namespace DistDb.Tools.Run;

/// <summary>Finds out from outside whether a program uses local files instead of the cluster.</summary>
/// <param name="pending">A file that the hook deletes.</param>
/// <param name="files">The paths of the replicated files.</param>
internal sealed class HookWatch(string pending, IEnumerable<string> files)
{
    private readonly Dictionary<string, (FileStamp, FileStamp)> _before = files.ToDictionary(file => file, StampOf);

    /// <summary>Returns the problem and its possible causes; null if none is known.</summary>
    public string? FindProblem() =>
        File.Exists(pending)
            ? "The program has not loaded DistDb, so its files are NOT replicated. Replication requires .NET 8 or later and "
                + "SQLitePCLRaw, as with Microsoft.Data.Sqlite, EF Core or sqlite-net. System.Data.SQLite is not supported. A native "
                + "or trimmed program must call DistDbSqlite.Replicate itself."
        : _before.Keys.FirstOrDefault(WasWritten) is { } file
            ? $"{file} was modified locally, and is NOT replicated. ATTACH and System.Data.SQLite always use the local file."
        : null;

    private static (FileStamp, FileStamp) StampOf(string file) => (FileStamp.Of(file), FileStamp.Of($"{file}-wal"));

    /// <summary>An import changes the file too, under its lock, and then leaves a marker.</summary>
    private bool WasWritten(string file)
    {
        try
        {
            using var content =
                StampOf(file) == _before[file] || File.Exists($"{file}.distdb-lock")
                    ? Stream.Null
                    : File.Open(file, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
            var start = new byte[6];
            return content.Read(start) == start.Length && start.AsSpan().SequenceEqual("SQLite"u8);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // It was deleted or locked just now. This check must not end the wait for the program.
            return false;
        }
    }
}
