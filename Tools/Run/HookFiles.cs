using System.Security.Cryptography;
using DistDb.Node.Platform;

namespace DistDb.Tools.Run;

/// <summary>The startup hook and the two packages that it loads. This executable has them as resources.</summary>
internal static class HookFiles
{
    private const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;
    private const UnixFileMode Readable = UnixFileMode.GroupRead | UnixFileMode.OtherRead;
    private const UnixFileMode Searchable = UnixFileMode.GroupExecute | UnixFileMode.OtherExecute;

    private static readonly string[] _names = ["DistDb.StartupHook.dll", "DistDb.Sqlite.dll", "DistDb.Data.dll"];

    /// <summary>
    /// Writes them into a folder, and returns the value for <c>DOTNET_STARTUP_HOOKS</c>. Other users may read the files, because images are
    /// often built as root and run as another user.
    /// </summary>
    /// <exception cref="IOException">The folder cannot be written, or another user controls it.</exception>
    public static string Extract(string folder)
    {
        var directory = new DirectoryInfo(folder);
        Create(directory, Private | Readable | Searchable);
        RequireOwn(directory);
        foreach (var name in _names)
        {
            var (path, content) = (Path.Combine(directory.FullName, name), Read(name));
            if (!File.Exists(path) || HostSystem.Current.IsControlledByOthers(path) || !File.ReadAllBytes(path).SequenceEqual(content))
            {
                Replace(path, content);
            }
        }

        return Path.Combine(directory.FullName, _names[0]);
    }

    /// <summary>
    /// Like <see cref="Extract"/>, into a private folder of this user and version that stays. Processes that outlive the program, such as
    /// the build servers of <c>dotnet ef</c>, inherit the variable, and their children cannot start if its file is gone.
    /// </summary>
    /// <param name="fallback">A private folder, for a user without a safe and writable home, as in many services.</param>
    /// <exception cref="IOException">That folder cannot be used either.</exception>
    public static string ExtractForUser(string fallback)
    {
        var home = Environment.GetFolderPath(Environment.SpecialFolder.LocalApplicationData, Environment.SpecialFolderOption.DoNotVerify);
        var version = Convert.ToHexStringLower(SHA256.HashData([.. _names.SelectMany(Read)]), 0, 8);
        try
        {
            return ExtractPrivately(home is "" ? fallback : Path.Combine(home, "distdb", "hook", version));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return ExtractPrivately(fallback);
        }
    }

    private static string ExtractPrivately(string folder)
    {
        var directory = new DirectoryInfo(folder);
        Create(directory, Private);

        // The owner of any parent could rename the folder, and put another one in its place. On Windows, the root belongs to a service.
        for (var parent = directory.Parent; parent is not null && !OperatingSystem.IsWindows(); parent = parent.Parent)
        {
            RequireOwn(parent);
        }

        return Extract(folder);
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
                $"The folder {directory.FullName} belongs to another user, or all users can change it, so they could replace the code that "
                    + "the program loads. Use another folder, or correct its owner and permissions."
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

    private static byte[] Read(string name)
    {
        using var resource = typeof(HookFiles).Assembly.GetManifestResourceStream($"hook/{name}")!;
        var content = new byte[resource.Length];
        resource.ReadExactly(content);
        return content;
    }
}
