namespace DistDb.Node.Machine.Platform;

/// <summary>Writes files that a program will execute, so that no other user can replace them, whatever the umask is.</summary>
internal static class CodeFolder
{
    private const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;
    private const UnixFileMode Readable = UnixFileMode.GroupRead | UnixFileMode.OtherRead;
    private const UnixFileMode Searchable = UnixFileMode.GroupExecute | UnixFileMode.OtherExecute;

    /// <summary>Creates the directory if it is missing, and checks its owner and permissions.</summary>
    /// <param name="isPrivate">Whether only this user may read a new directory, and the owners of its parents are checked too.</param>
    /// <returns>Its full path.</returns>
    /// <exception cref="IOException">It cannot be created, or another user controls it.</exception>
    /// <exception cref="UnauthorizedAccessException">It cannot be created.</exception>
    public static string Prepare(string folder, bool isPrivate)
    {
        var directory = new DirectoryInfo(folder);
        Create(directory, isPrivate ? Private : Private | Readable | Searchable);
        RequireOwn(directory);

        // The owner of any parent could rename the directory, and put another one in its place. On Windows, the root belongs to a service.
        for (var parent = directory.Parent; isPrivate && parent is not null && !OperatingSystem.IsWindows(); parent = parent.Parent)
        {
            RequireOwn(parent);
        }

        return directory.FullName;
    }

    /// <summary>Writes a file into a prepared directory, unless it is already there and safe.</summary>
    /// <exception cref="IOException">It cannot be written.</exception>
    /// <exception cref="UnauthorizedAccessException">It cannot be written.</exception>
    public static void Write(string path, byte[] content)
    {
        if (!File.Exists(path) || HostSystem.Current.IsControlledByOthers(path) || !File.ReadAllBytes(path).SequenceEqual(content))
        {
            Replace(path, content);
        }
    }

    /// <summary>Creates a directory. .NET would give its missing parents all the permissions that the umask allows.</summary>
    private static void Create(DirectoryInfo directory, UnixFileMode mode)
    {
        if (directory is { Exists: false, Parent: { } parent })
        {
            Create(parent, mode);
            _ = OperatingSystem.IsWindows()
                ? Directory.CreateDirectory(directory.FullName)
                : Directory.CreateDirectory(directory.FullName, mode);
        }
    }

    private static void RequireOwn(DirectoryInfo directory)
    {
        if (HostSystem.Current.IsControlledByOthers(directory.FullName))
        {
            throw new IOException(
                $"The directory {directory.FullName} belongs to another user, or is writable by all users, so another user could replace "
                    + "the code that the program loads. Use another directory, or correct its owner and permissions."
            );
        }
    }

    /// <summary>Replaces a file in one step, because another program may be loading it.</summary>
    private static void Replace(string path, byte[] content)
    {
        var (draft, options) = (
            $"{path}.{Guid.NewGuid():n}",
            new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write }
        );
        if (!OperatingSystem.IsWindows())
        {
            options.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite | Readable;
        }

        using (var file = new FileStream(draft, options))
        {
            file.Write(content);
        }

        File.Move(draft, path, overwrite: true);
    }
}
