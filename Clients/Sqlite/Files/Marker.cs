using System.Globalization;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.RegularExpressions;
using Microsoft.Win32.SafeHandles;

namespace DistDb.Sqlite.Files;

/// <summary>
/// The text that stands in the place of a replicated file (docs/design/dotnet.md). SQLite rejects it with "file is not a database".
/// </summary>
/// <param name="Database">The database's name.</param>
/// <param name="Servers">Its nodes when the marker was made. Only people read this, because addresses change.</param>
/// <param name="Path">Where the marker was made. A marker at another path is a copy.</param>
/// <param name="HasData">Whether the database has had data, so that an empty one with its name is another one.</param>
/// <param name="Version">Rises with each start and each commit of a program that uses this marker.</param>
internal sealed partial record Marker(string Database, string Servers, string Path, bool HasData, long Version = 0)
{
    /// <summary>More than any marker has, so that a database is not read to its end.</summary>
    private const int BytesMax = 16 << 10;

    /// <summary>Opens a file despite its <see cref="CopyGuard"/>. On Unix, .NET's own methods would ask for a shared lock.</summary>
    public static FileStream Open(string path, FileAccess access, FileOptions options = FileOptions.None)
    {
        if (OperatingSystem.IsWindows())
        {
            return new(path, FileMode.Open, access, FileShare.ReadWrite | FileShare.Delete, bufferSize: 0, options);
        }

        const int NoSuchFile = 2;
        const int ReadWrite = 2;
        var (closeOnExec, syncData) = OperatingSystem.IsLinux() ? (0x80000, 0x1000) : (0x1000000, 0x400000);
        var flags = closeOnExec | (access == FileAccess.Read ? 0 : ReadWrite) | (options == FileOptions.WriteThrough ? syncData : 0);
        var descriptor = OpenFile(path, flags);
        return descriptor >= 0 ? new(new SafeFileHandle(descriptor, ownsHandle: true), access, bufferSize: 0)
            : Marshal.GetLastPInvokeError() == NoSuchFile ? throw new FileNotFoundException($"{path} does not exist.")
            : throw new IOException($"{Marshal.GetLastPInvokeErrorMessage()}: {path}.");
    }

    /// <summary>
    /// Locks a path against other writers of its marker, until the result is disposed or the process ends. Returns null if one has the
    /// lock. The file itself may not exist yet, and is locked by its <see cref="CopyGuard"/>.
    /// </summary>
    /// <exception cref="IOException">The directory cannot be written.</exception>
    public static FileStream? TryLock(string path)
    {
        try
        {
            return new($"{path}.distdb-lock", FileMode.OpenOrCreate, FileAccess.Write, FileShare.None, 0, FileOptions.DeleteOnClose);
        }
        catch (IOException e) when (IsLocked(e))
        {
            return null;
        }
    }

    /// <summary>Whether an error is <c>EWOULDBLOCK</c> of Linux or macOS, or a sharing or lock violation of Windows.</summary>
    public static bool IsLocked(IOException error) => error.HResult is 11 or 35 or unchecked((int)0x80070020) or unchecked((int)0x80070021);

    /// <summary>Reads a marker; null if there is no file, or another one.</summary>
    /// <exception cref="IOException">The file cannot be read.</exception>
    public static Marker? Read(string path)
    {
        try
        {
            using var file = Open(path, FileAccess.Read);
            return Read(file);
        }
        catch (IOException e) when (e is FileNotFoundException or DirectoryNotFoundException)
        {
            return null;
        }
    }

    /// <inheritdoc cref="Read(string)"/>
    public static Marker? Read(FileStream file)
    {
        // The last byte is a line break, which a CopyGuard locks on Windows.
        var bytes = new byte[Math.Clamp(file.Length - 1, 0, BytesMax)];
        var text = Encoding.UTF8.GetString(bytes, 0, file.ReadAtLeast(bytes, bytes.Length, throwOnEndOfStream: false));
        return
            Fields().Match(text.ReplaceLineEndings("\n"))
                is { Success: true, Groups: [_, var database, var servers, var path, var data, var version] }
            ? new(database.Value, servers.Value, path.Value, data.Value == "1", long.Parse(version.Value, CultureInfo.InvariantCulture))
            : null;
    }

    /// <summary>
    /// Overwrites a file. The values that change have a fixed length, so an update needs no room on the disk, and omits the last byte.
    /// </summary>
    /// <exception cref="IOException">The file cannot be written.</exception>
    public void Write(FileStream file)
    {
        var text = $"""
            This is a marker of DistDb, not a SQLite database. A copy of it is no backup.
            The data is in a cluster. Start the program with "distdb run", or get a SQLite file with "distdb backup".
            Database: {Database}
            Servers: {Servers}
            Path: {Path}
            Has data: {(HasData ? 1 : 0)}
            Version: {Version:D18}

            """;
        var bytes = Encoding.UTF8.GetBytes(text);
        file.Position = 0;
        file.Write(bytes, 0, file.Length == bytes.Length ? bytes.Length - 1 : bytes.Length);
    }

    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int OpenFile(string path, int flags);

    [GeneratedRegex(@"\AThis is a marker of DistDb.*\n.*\nDatabase: (.*)\nServers: (.*)\nPath: (.*)\nHas data: (.)\nVersion: ([0-9]{18})")]
    private static partial Regex Fields();
}
