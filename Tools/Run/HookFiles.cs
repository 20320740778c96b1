using System.Security.Cryptography;

namespace DistDb.Tools.Run;

/// <summary>The startup hook and the two packages that it loads. This executable has them as resources.</summary>
internal static class HookFiles
{
    private static readonly string[] _names = ["DistDb.StartupHook.dll", "DistDb.Sqlite.dll", "DistDb.Data.dll"];

    /// <summary>Writes them into a folder, and returns the value for <c>DOTNET_STARTUP_HOOKS</c>.</summary>
    /// <exception cref="IOException">The folder cannot be written.</exception>
    public static string Extract(string folder)
    {
        folder = Directory.CreateDirectory(folder).FullName;
        foreach (var name in _names)
        {
            var (path, content) = (Path.Combine(folder, name), Read(name));
            if (!File.Exists(path) || !File.ReadAllBytes(path).SequenceEqual(content))
            {
                // Another program may be loading the file.
                var draft = $"{path}.{Guid.NewGuid():n}";
                File.WriteAllBytes(draft, content);
                File.Move(draft, path, overwrite: true);
            }
        }

        return Path.Combine(folder, _names[0]);
    }

    /// <summary>
    /// Like <see cref="Extract"/>, into a folder of this user and version that stays. Processes that outlive the program, such as the build
    /// servers of <c>dotnet ef</c>, inherit the variable, and their children cannot start if its file is gone.
    /// </summary>
    /// <param name="fallback">The folder for a user without a writable home, as in many services.</param>
    public static string ExtractForUser(string fallback)
    {
        var home = Environment.GetFolderPath(Environment.SpecialFolder.LocalApplicationData, Environment.SpecialFolderOption.DoNotVerify);
        var version = Convert.ToHexStringLower(SHA256.HashData([.. _names.SelectMany(Read)]), 0, 8);
        try
        {
            return Extract(home is "" ? fallback : Path.Combine(home, "distdb", "hook", version));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return Extract(fallback);
        }
    }

    private static byte[] Read(string name)
    {
        using var resource = typeof(HookFiles).Assembly.GetManifestResourceStream($"hook/{name}")!;
        var content = new byte[resource.Length];
        resource.ReadExactly(content);
        return content;
    }
}
