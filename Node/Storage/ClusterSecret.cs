using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;
using DistDb.Node.Database.Files;

namespace DistDb.Node.Storage;

/// <summary>
/// The shared secret with which the cluster's nodes authenticate each other. It comes from the environment or a file. Without either,
/// <c>&lt;data&gt;/cluster.secret</c> is used, which is created by the first node that starts in that folder.
/// </summary>
public static partial class ClusterSecret
{
    /// <summary>Minimum length, in characters. A shorter secret could be guessed by brute force.</summary>
    private const int LengthMin = 16;

    /// <summary>Converts a secret from text to bytes, without surrounding white space.</summary>
    /// <param name="text">The secret.</param>
    /// <param name="source">Its source, for the error message.</param>
    /// <exception cref="InvalidDataException">The secret is too short.</exception>
    public static byte[] Parse(string text, string source)
    {
        var trimmed = text.Trim();
        return trimmed.Length >= LengthMin
            ? Encoding.UTF8.GetBytes(trimmed)
            : throw new InvalidDataException(
                $"The cluster secret in {source} has {trimmed.Length} characters; the minimum is {LengthMin}. To "
                    + "generate one: openssl rand -hex 32"
            );
    }

    /// <exception cref="InvalidDataException">The secret in the file is too short.</exception>
    /// <exception cref="IOException">The file cannot be read.</exception>
    public static byte[] ReadFile(string path) => Parse(File.ReadAllText(path), path);

    /// <summary>
    /// Reads the data folder's own secret, or creates it if it does not exist. Safe if several nodes start at the same time.
    /// </summary>
    public static byte[] ReadOrCreate(string dataFolder)
    {
        var path = Path.Combine(dataFolder, "cluster.secret");
        if (!File.Exists(path))
        {
            Directory.CreateDirectory(dataFolder);
            var draft = Path.Combine(dataFolder, $".cluster.secret.{Guid.NewGuid():n}");
            try
            {
                WritePrivate(draft, Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(32)) + "\n");

                // This fails if another node was faster; its secret is then used. File.Move could replace that secret, even without
                // "overwrite", so it is only for file systems without hard links.
                if (CreateHardLink(draft, path) != 0 && !File.Exists(path))
                {
                    File.Move(draft, path);
                }
            }
            finally
            {
                File.Delete(draft);
            }

            FolderSync.Flush(dataFolder);
        }

        return ReadFile(path);
    }

    private static void WritePrivate(string path, string content)
    {
        var options = new FileStreamOptions { Mode = FileMode.Create, Access = FileAccess.Write };
        if (!OperatingSystem.IsWindows())
        {
            options.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        }

        using var file = new FileStream(path, options);
        file.Write(Encoding.ASCII.GetBytes(content));
        FileSync.Sync(file);
    }

    [LibraryImport("libc", EntryPoint = "link", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int CreateHardLink(string existing, string path);
}
