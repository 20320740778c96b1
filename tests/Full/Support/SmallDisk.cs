using System.Diagnostics;
using System.Globalization;

namespace DistDb.Tests.Support;

/// <summary>Mounts a disk of a few megabytes (tmpfs) at a folder. This requires root, and some containers do not permit it.</summary>
internal sealed class SmallDisk : IDisposable
{
    private static readonly Lazy<string?> _whyNot = new(Try);

    private readonly string _folder;

    private SmallDisk(string folder) => _folder = folder;

    /// <summary>Mounts a disk, or skips the current test if that is not possible here.</summary>
    /// <param name="folder">The mount point; created if necessary. Its existing content is hidden while mounted.</param>
    /// <param name="kiB">Size of the disk.</param>
    public static SmallDisk Mount(string folder, int kiB)
    {
        Assert.SkipWhen(_whyNot.Value is not null, _whyNot.Value ?? "");
        return MountNow(folder, kiB);
    }

    private static SmallDisk MountNow(string folder, int kiB)
    {
        Directory.CreateDirectory(folder);
        Run("mount", "-t", "tmpfs", "-o", string.Create(CultureInfo.InvariantCulture, $"size={kiB}k,mode=0700"), "tmpfs", folder);
        return new(folder);
    }

    public void Resize(int kiB) => Run("mount", "-o", string.Create(CultureInfo.InvariantCulture, $"remount,size={kiB}k"), _folder);

    /// <summary>Makes the disk read-only. No file may be open for writing.</summary>
    public void MakeReadOnly() => Run("mount", "-o", "remount,ro", _folder);

    public void MakeWritable() => Run("mount", "-o", "remount,rw", _folder);

    // Lazy unmount, because a process of a failed test may still use the disk.
    public void Dispose() => Run("umount", "-l", _folder);

    private static string? Try()
    {
        if (!OperatingSystem.IsLinux() || Environment.UserName != "root")
        {
            return "Only root may mount a small disk.";
        }

        var folder = Directory.CreateTempSubdirectory("distdb-mount-");
        try
        {
            MountNow(folder.FullName, 64).Dispose();
            return null;
        }
        catch (InvalidOperationException e)
        {
            return $"A small disk cannot be mounted here: {e.Message}";
        }
        finally
        {
            folder.Delete();
        }
    }

    private static void Run(string program, params IEnumerable<string> arguments)
    {
        using var process = Process.Start(new ProcessStartInfo(program, arguments) { RedirectStandardError = true })!;
        var errors = process.StandardError.ReadToEnd();
        process.WaitForExit();
        if (process.ExitCode != 0)
        {
            throw new InvalidOperationException($"{program} failed: {errors.Trim()}");
        }
    }
}
