using System.Security.Cryptography;
using DistDb.Node.Machine.Platform;

namespace DistDb.Tools.Run;

/// <summary>The startup hook and the two packages that it loads. This executable has them as resources.</summary>
internal static class HookFiles
{
    private static readonly string[] _names = ["DistDb.StartupHook.dll", "DistDb.Sqlite.dll", "DistDb.Data.dll", "DistDb.Data.Core.dll"];

    /// <summary>Writes them into a directory, and returns the value for <c>DOTNET_STARTUP_HOOKS</c>.</summary>
    /// <param name="folder">The directory, which is created if necessary.</param>
    /// <param name="isPrivate">False to let other users read it, because images are often built as root and run as another user.</param>
    /// <exception cref="IOException">The directory cannot be written, or another user controls it.</exception>
    public static string Extract(string folder, bool isPrivate)
    {
        folder = CodeFolder.Prepare(folder, isPrivate);
        Array.ForEach(_names, name => CodeFolder.Write(Path.Combine(folder, name), Read(name)));
        return Path.Combine(folder, _names[0]);
    }

    /// <summary>
    /// Like <see cref="Extract"/>, into a private directory of this user and version that stays. Processes that outlive the program, such
    /// as the build servers of <c>dotnet ef</c>, inherit the variable, and their children cannot start if its file is gone.
    /// </summary>
    /// <param name="fallback">A private directory, for a user without a safe and writable home, as in many services.</param>
    /// <exception cref="IOException">That directory cannot be used either.</exception>
    public static string ExtractForUser(string fallback)
    {
        var home = Environment.GetFolderPath(Environment.SpecialFolder.LocalApplicationData, Environment.SpecialFolderOption.DoNotVerify);
        var version = Convert.ToHexStringLower(SHA256.HashData([.. _names.SelectMany(Read)]), 0, 8);
        try
        {
            return Extract(home is "" ? fallback : Path.Combine(home, "distdb", "hook", version), isPrivate: true);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return Extract(fallback, isPrivate: true);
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
