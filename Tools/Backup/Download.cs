using System.Globalization;
using System.Security.Cryptography;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Backups;
using DistDb.Node.Backups.Encryption;
using DistDb.Node.Database.Files;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Machine.Platform;
using Microsoft.Data.Sqlite;

namespace DistDb.Tools.Backup;

/// <summary>Saves a backup to a file. The file gets its final name only when it is complete, verified and flushed to disk.</summary>
/// <param name="target">The file, or a directory, in which the file gets the name proposed by the node.</param>
/// <param name="keys">The keys that encrypt the file; null for none.</param>
internal sealed class Download(string target, bool mayOverwrite, bool isArchive, BackupKeys? keys = null)
{
    private const int BufferBytes = 128 << 10;

    /// <summary>The keys that encrypt the file; null for none.</summary>
    public BackupKeys? Keys => keys;

    /// <summary>Saves the backup. After an interrupted download, call this again to start over.</summary>
    /// <param name="onProgress">Called with the bytes received and the total, if known.</param>
    /// <exception cref="ToolException">The file cannot be written, or the backup is damaged.</exception>
    /// <exception cref="IOException">The connection to the node failed.</exception>
    public async Task<BackupResult> TakeAsync(
        HttpResponseMessage response,
        Stream body,
        Action<long, long?> onProgress,
        CancellationToken cancellation
    )
    {
        var path = Path.GetFullPath(
            Directory.Exists(target)
                ? Path.Combine(target, Path.GetFileName(response.Content.Headers.ContentDisposition!.FileName!.Trim('"')))
                : target
        );
        if (File.Exists(path) && !mayOverwrite)
        {
            throw new ToolException(
                $"The file {path} already exists. Nothing was written; choose another name, or use --force.",
                ExitCode.WrongUsage
            );
        }

        if (File.Exists(path) && !IsRegular(new(path)))
        {
            throw new ToolException($"{path} is not a regular file. Nothing was written; choose another name.", ExitCode.WrongUsage);
        }

        var part = path + ".part";

        // Unencrypted data must never be in the target directory, but the check needs it in a file.
        using var folder = keys is null ? null : new TemporaryFolder();
        var plain = folder?.NewPath() ?? part;
        long bytes;
        var file = Create(plain);
        try
        {
            await using (file)
            {
                bytes = await CopyAsync(response, body, file, onProgress, cancellation);
                Store(keys is null ? () => FileSync.Sync(file) : file.Flush);
            }

            if ((isArchive ? await CheckArchiveAsync(plain, cancellation) : CheckDatabase(plain, cancellation)) is { } problem)
            {
                throw new ToolException(
                    $"The backup is damaged: {problem}. It was deleted. Get it from another node (--url), and check "
                        + "this node with 'distdb verify'."
                );
            }

            if (keys is not null)
            {
                bytes = await EncryptAsync(plain, part, keys, cancellation);
            }

            Store(() => File.Move(part, path, mayOverwrite));
            Store(() => FolderSync.Flush(Path.GetDirectoryName(path)!));
        }
        finally
        {
            if (File.Exists(part))
            {
                File.Delete(part);
            }
        }

        return new(path, bytes, long.Parse(response.Headers.GetValues(AnswerHeaders.Index).Single(), CultureInfo.InvariantCulture))
        {
            Gaps = GapsOf(response),
        };
    }

    /// <inheritdoc cref="BackupResult.Gaps"/>
    public static string? GapsOf(HttpResponseMessage response) =>
        response.Headers.TryGetValues(AnswerHeaders.Gaps, out var gaps) ? string.Join(", ", gaps) : null;

    /// <summary>Copies a backup and verifies its digest, if the node sent one.</summary>
    /// <exception cref="ToolException">The output cannot be written.</exception>
    /// <exception cref="IOException">The connection to the node failed.</exception>
    public static async Task<long> CopyAsync(
        HttpResponseMessage response,
        Stream body,
        Stream output,
        Action<long, long?> onProgress,
        CancellationToken cancellation
    )
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        var buffer = new byte[BufferBytes];
        var bytes = 0L;
        while (await body.ReadAsync(buffer, cancellation) is > 0 and var count)
        {
            hash.AppendData(buffer, 0, count);
            try
            {
                await output.WriteAsync(buffer.AsMemory(0, count), cancellation);
            }
            catch (IOException e)
            {
                // A local error, not the node's.
                throw new ToolException($"The backup cannot be written: {e.Message}");
            }

            bytes += count;
            onProgress(bytes, response.Content.Headers.ContentLength);
        }

        return DigestOf(response) is { } wanted && !hash.GetHashAndReset().AsSpan().SequenceEqual(wanted)
            ? throw new IOException("the data was damaged in transit: its digest does not match")
            : bytes;
    }

    /// <summary>.NET does not report the type of a file, but pipes and devices have no length, and cannot be truncated.</summary>
    private static bool IsRegular(FileInfo file)
    {
        try
        {
            if (file is { LinkTarget: null, Length: 0 })
            {
                using var stream = file.Open(FileMode.Open, FileAccess.ReadWrite);
                stream.SetLength(0);
            }

            return file.LinkTarget is null;
        }
        catch (Exception e) when (e is IOException or NotSupportedException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    /// <summary>The SHA-256 digest of the body from the headers (RFC 9530); null if the node sent none.</summary>
    private static byte[]? DigestOf(HttpResponseMessage response)
    {
        const string Prefix = "sha-256=:";
        return
            response.Headers.TryGetValues(AnswerHeaders.Digest, out var values)
            && values.FirstOrDefault(v => v.StartsWith(Prefix, StringComparison.Ordinal)) is { } value
            ? Convert.FromBase64String(value[Prefix.Length..].TrimEnd(':'))
            : null;
    }

    /// <summary>Reports errors of the local disk as such. The caller would blame the node for an <see cref="IOException"/>.</summary>
    private static void Store(Action write)
    {
        try
        {
            write();
        }
        catch (IOException e)
        {
            throw NotSaved(e);
        }
    }

    private static ToolException NotSaved(IOException e) =>
        new($"The backup was not saved: {e.Message} Check the disk, or save the backup to another disk.");

    /// <summary>Writes and syncs the encrypted file, and returns its size.</summary>
    private static async Task<long> EncryptAsync(string plain, string path, BackupKeys keys, CancellationToken cancellation)
    {
        try
        {
            using var file = Create(path);
            await EncryptedFile.EncryptAsync(plain, file, keys, cancellation);
            FileSync.Sync(file);
            return file.Length;
        }
        catch (IOException e)
        {
            throw NotSaved(e);
        }
    }

    private static FileStream Create(string path)
    {
        try
        {
            return PrivateFiles.OpenWrite(path, options: FileOptions.Asynchronous);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new ToolException($"The backup cannot be written: {e.Message}", ExitCode.WrongUsage);
        }
    }

    /// <summary>Returns the damage that SQLite finds in a file, or null.</summary>
    private static string? CheckDatabase(string path, CancellationToken cancellation)
    {
        try
        {
            using var connection = PlainSqlite.Open(path, SqliteOpenMode.ReadOnly);
            using var budget = new FileBudget(path, isLimited: true, cancellation);

            // Do not check index entries: the cluster may have computed them with another version of SQLite.
            return IntegrityReport.Of(connection, checksIndexEntries: false, budget).Damage is [] ? null : "SQLite found damage";
        }
        catch (SqliteException e)
        {
            return e.Message;
        }
    }

    /// <summary>Returns the first mismatch between an archive and its list, or null.</summary>
    private static async Task<string?> CheckArchiveAsync(string path, CancellationToken cancellation)
    {
        try
        {
            await BackupReader.ExtractAsync(path, folder: null, _ => true, cancellation);
            return null;
        }
        catch (InvalidDataException e)
        {
            return e.InnerException!.Message.TrimEnd('.');
        }
    }
}
