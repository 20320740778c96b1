using System.Security.Cryptography;
using DistDb.Node.Machine.Settings;

namespace DistDb.Node.Backups.Encryption;

/// <summary>
/// The keys for backups and the archived log. The first encrypts, and all decrypt, so that older files stay readable after a new key was
/// added. Immutable.
/// </summary>
internal sealed class BackupKeys
{
    /// <summary>Keys are random and have AES-256's size, so they need no slow derivation as passwords do.</summary>
    private const int KeyBytes = 32;

    private readonly byte[][] _keys;

    private BackupKeys(byte[][] keys, string path, bool allowsUnencrypted) =>
        (_keys, Path, AllowsUnencrypted) = (keys, path, allowsUnencrypted);

    /// <summary>The full path of the file with the keys.</summary>
    public string Path { get; }

    /// <summary>Whether files without encryption are restored too. Anyone who can write to the store could have made those.</summary>
    public bool AllowsUnencrypted { get; }

    /// <summary>Identifies the key for new files in messages, without revealing it.</summary>
    public string CurrentId => Convert.ToHexStringLower(IdOf(Current, bytes: 4));

    /// <summary>The key for new files.</summary>
    internal byte[] Current => _keys[0];

    /// <summary>Reads a file with one key of 64 hexadecimal digits on each line. Empty lines are ignored.</summary>
    /// <exception cref="SettingsException">The file cannot be read or is invalid. The message never contains a key.</exception>
    public static BackupKeys Read(string path, bool allowsUnencrypted = false)
    {
        string[] lines;
        try
        {
            lines = File.ReadAllText(path).Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new SettingsException($"The backup key cannot be read: {e.Message}");
        }

        return lines.Length > 0 && lines.All(line => line.Length == 2 * KeyBytes && line.All(char.IsAsciiHexDigit))
            ? new([.. lines.Select(Convert.FromHexString)], System.IO.Path.GetFullPath(path), allowsUnencrypted)
            : throw new SettingsException(
                $"The backup key in {path} is invalid: each line must have 64 hexadecimal digits. To generate a key: openssl rand -hex 32"
            );
    }

    /// <summary>Calculates the id of a key, which does not reveal it.</summary>
    internal static byte[] IdOf(byte[] key, int bytes) =>
        HKDF.DeriveKey(HashAlgorithmName.SHA256, key, bytes, salt: [], info: [.. "distdb backup key id"u8]);

    internal byte[]? Find(byte[] id) => Array.Find(_keys, key => IdOf(key, id.Length).AsSpan().SequenceEqual(id));
}
