namespace DistDb.Node.Machine.Platform;

/// <summary>
/// Creates files and directories that only the current user can access. On Windows, they get the permissions of their parent.
/// </summary>
internal static class PrivateFiles
{
    private const UnixFileMode ReadWrite = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    /// <summary>
    /// Applies to all files and directories that this process creates from now on (0600 and 0700). Uses the process's umask, because SQLite
    /// creates most of the files. Existing files keep their permissions, which may be intentional.
    /// </summary>
    public static void RestrictNewFiles() => HostSystem.Current.RestrictNewFiles();

    /// <summary>Creates a directory and its parents. Existing directories are not changed.</summary>
    /// <exception cref="IOException">It cannot be created.</exception>
    /// <exception cref="UnauthorizedAccessException">It cannot be created.</exception>
    public static void CreateFolder(string path) =>
        _ = OperatingSystem.IsWindows()
            ? Directory.CreateDirectory(path)
            : Directory.CreateDirectory(path, ReadWrite | UnixFileMode.UserExecute);

    /// <summary>Denies other users access to an existing directory, and so to all its files.</summary>
    /// <exception cref="UnauthorizedAccessException">It belongs to another user.</exception>
    public static void RestrictFolder(string path)
    {
        if (!OperatingSystem.IsWindows())
        {
            File.SetUnixFileMode(path, ReadWrite | UnixFileMode.UserExecute);
        }
    }

    /// <summary>Whether every user of the machine can read a file. Always false on Windows, whose permissions are not checked.</summary>
    /// <exception cref="IOException">The file does not exist.</exception>
    /// <exception cref="UnauthorizedAccessException">One of its directories is closed to this process.</exception>
    public static bool IsReadableByAll(string path)
    {
        if (OperatingSystem.IsWindows() || !File.GetUnixFileMode(path).HasFlag(UnixFileMode.OtherRead))
        {
            return false;
        }

        // One closed directory on the way protects it.
        var file = new FileInfo(path);
        var folder = (file.ResolveLinkTarget(returnFinalTarget: true) as FileInfo ?? file).Directory;
        while (folder is not null && folder.UnixFileMode.HasFlag(UnixFileMode.OtherExecute))
        {
            folder = folder.Parent;
        }

        return folder is null;
    }

    /// <summary>Opens a file for writing.</summary>
    /// <exception cref="IOException">It cannot be opened.</exception>
    /// <exception cref="UnauthorizedAccessException">It cannot be opened.</exception>
    public static FileStream OpenWrite(
        string path,
        FileMode mode = FileMode.Create,
        FileShare share = FileShare.Read,
        FileOptions options = FileOptions.None
    )
    {
        var settings = new FileStreamOptions
        {
            Mode = mode,
            Access = FileAccess.Write,
            Share = share,
            Options = options,
        };
        if (!OperatingSystem.IsWindows())
        {
            settings.UnixCreateMode = ReadWrite;
        }

        return new(path, settings);
    }
}
