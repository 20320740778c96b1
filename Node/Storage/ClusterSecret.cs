using System.Security.Cryptography;
using System.Text;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Storage;

/// <summary>
/// The shared secret with which the cluster's nodes authenticate each other. It comes from the environment or a file. Without either,
/// <c>&lt;data&gt;/cluster.secret</c> is used, which is created by the first node that starts in that directory.
/// </summary>
internal static class ClusterSecret
{
    /// <summary>Minimum length, in characters. A shorter secret could be guessed by brute force.</summary>
    private const int LengthMin = 16;

    /// <summary>Begins a line with a further secret, which the node accepts from others while the secret is being changed.</summary>
    private const string AcceptPrefix = "accept ";

    /// <summary>Converts secrets from text to bytes, without surrounding white space.</summary>
    /// <param name="text">The node's own secret, which may have several lines, and any lines with further secrets.</param>
    /// <param name="source">Its source, for the error message.</param>
    /// <returns>All accepted secrets. The first is the node's own.</returns>
    /// <exception cref="InvalidDataException">A secret is too short.</exception>
    public static IReadOnlyList<byte[]> Parse(string text, string source)
    {
        // The first line always belongs to the node's own secret, whatever it begins with.
        var lines = text.Trim().Split('\n');
        var isFurther = lines.Skip(1).ToLookup(line => line.StartsWith(AcceptPrefix, StringComparison.Ordinal));
        return
        [
            ToBytes(string.Join('\n', isFurther[false].Prepend(lines[0]))),
            .. isFurther[true].Select(line => ToBytes(line[AcceptPrefix.Length..])),
        ];

        byte[] ToBytes(string secret) =>
            secret.Trim() is var trimmed && trimmed.Length >= LengthMin
                ? Encoding.UTF8.GetBytes(trimmed)
                : throw new InvalidDataException(
                    $"The cluster secret in {source} has {trimmed.Length} characters; the minimum is {LengthMin}. To "
                        + "generate one: openssl rand -hex 32"
                );
    }

    /// <summary>The full path of the data directory's own secret.</summary>
    public static string PathIn(string dataFolder) => Path.GetFullPath(Path.Combine(dataFolder, "cluster.secret"));

    /// <summary>Reads the secrets in a file, like <see cref="Parse"/>.</summary>
    /// <exception cref="InvalidDataException">The secret in the file is too short.</exception>
    /// <exception cref="IOException">The file cannot be read.</exception>
    public static IReadOnlyList<byte[]> ReadFile(string path)
    {
        // On Windows, another node may not have finished its rename of the file.
        using var reader = new StreamReader(new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.Read | FileShare.Delete));
        return Parse(reader.ReadToEnd(), path);
    }

    /// <summary>
    /// Reads the data directory's own secret, or creates it if it does not exist. Safe if several nodes start at the same time.
    /// </summary>
    public static IReadOnlyList<byte[]> ReadOrCreate(string dataFolder)
    {
        var path = PathIn(dataFolder);
        if (!File.Exists(path))
        {
            Directory.CreateDirectory(dataFolder);
            var draft = Path.Combine(dataFolder, $".cluster.secret.{Guid.NewGuid():n}");
            try
            {
                WritePrivate(draft, Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(32)) + "\n");

                // If another node was faster, its secret is used.
                HostSystem.Current.Publish(draft, path);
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
        using var file = PrivateFiles.OpenWrite(path);
        file.Write(Encoding.ASCII.GetBytes(content));
        FileSync.Sync(file);
    }
}
