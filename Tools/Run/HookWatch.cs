using DistDb.Data.Core;
using DistDb.Node.Database.Files;

namespace DistDb.Tools.Run;

/// <summary>Finds out from outside whether a program uses local files instead of the cluster.</summary>
internal sealed class HookWatch
{
    private readonly string _reports;
    private readonly IReadOnlyDictionary<string, string> _files;
    private readonly bool _requiresAllFiles;
    private readonly Dictionary<string, (FileStamp, FileStamp)> _before;

    /// <param name="reports">An empty directory for <see cref="HookVariables.Reports"/>.</param>
    /// <param name="files">The path of the replicated file for each variable.</param>
    /// <param name="requiresAllFiles">Whether a program that opens a local file must also open all replicated ones.</param>
    /// <exception cref="IOException">The directory cannot be written.</exception>
    public HookWatch(string reports, IReadOnlyDictionary<string, string> files, bool requiresAllFiles)
    {
        (_reports, _files, _requiresAllFiles) = (reports, files, requiresAllFiles);
        _before = files.Values.ToDictionary(file => file, StampOf);
        files.Keys.Append(HookVariables.PendingFile).ToList().ForEach(name => File.WriteAllText(Path.Combine(reports, name), ""));
    }

    /// <summary>Returns the problem and its possible causes; null if none is known.</summary>
    public string? FindProblem() =>
        Exists(HookVariables.PendingFile)
            ? "The program has not loaded DistDb, so its files are NOT replicated. Replication requires .NET 8 or later and "
                + "SQLitePCLRaw, as with Microsoft.Data.Sqlite, EF Core or sqlite-net. System.Data.SQLite is not supported. A native "
                + "or trimmed program must call DistDbSqlite.Replicate itself."
        : _before.Keys.FirstOrDefault(WasWritten) is { } file
            ? $"{file} was modified locally, and is NOT replicated. ATTACH and System.Data.SQLite always use the local file."
        : _requiresAllFiles && Exists(HookVariables.LocalFile) && _files.Keys.FirstOrDefault(Exists) is { } unopened
            ? $"The program has opened a local file, which is NOT replicated, but not {_files[unopened]}. Correct --file, or pass "
                + "--grace 0 if the program does not always need that file."
        : null;

    private bool Exists(string report) => File.Exists(Path.Combine(_reports, report));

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
