using System.Formats.Tar;
using System.Security.Cryptography;
using System.Text;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Engine;

namespace DistDb.Node.Backups;

/// <summary>
/// Backups of several databases as of the same log entry, in one tar archive. It contains <c>SHA256SUMS</c>, in the format of <c>sha256sum
/// --check</c>, followed by a file <c>&lt;database&gt;.db</c> for each database, and the <see cref="TokenFile"/>. The comment of
/// the first entry names the databases that a partial archive lacks, because <c>tar</c> ignores a comment without a warning.
/// </summary>
internal sealed class BackupWriter
{
    /// <summary>The PAX attribute with the gaps, and the start of its value. The names follow, separated by spaces.</summary>
    public const string GapsAttribute = "comment";

    /// <inheritdoc cref="GapsAttribute"/>
    public const string GapsPrefix = "DistDb could not back up: ";

    private readonly string _folder;
    private readonly string _sums;
    private readonly IReadOnlyList<string> _gaps;

    private BackupWriter(IReadOnlyList<BackupDescription> databases, string folder, string sums, IReadOnlyList<string> gaps)
    {
        Databases = databases;
        _folder = folder;
        _sums = sums;
        _gaps = gaps;
    }

    /// <summary>The databases, sorted by name; at least <c>main</c>.</summary>
    public IReadOnlyList<BackupDescription> Databases { get; }

    /// <summary>The log entry that all backups correspond to.</summary>
    public long Index => Databases[0].Index;

    /// <summary>Creates backups of all of a node's databases, except the query history, which is specific to its cluster.</summary>
    /// <param name="isStrong">Whether they must have all acknowledged writes, which needs a majority.</param>
    /// <param name="folder">An existing directory for the files. They are needed until the archive is written.</param>
    /// <param name="gaps">See <see cref="DatabaseBackups.BackUpAsync"/>.</param>
    /// <param name="cancellationToken">Cancels the operation between two databases.</param>
    /// <returns>The archive to write, or the error.</returns>
    /// <exception cref="StorageFailedException">The disk failed or is full.</exception>
    /// <exception cref="IOException">The disk failed or is full.</exception>
    public static async Task<(BackupWriter? Archive, Failure? Failure)> CollectAsync(
        DatabaseBackups backups,
        bool isStrong,
        string folder,
        List<string>? gaps,
        CancellationToken cancellationToken
    )
    {
        var (made, failure) = await backups.BackUpAsync(name: null, isStrong, folder, cancellationToken, gaps);
        return failure is null ? (await OfAsync(made, folder, cancellationToken, gaps), null) : (null, failure);
    }

    /// <summary>Creates an archive of existing backups.</summary>
    /// <param name="folder">The directory with their files, and the <see cref="TokenFile"/> if there is one.</param>
    /// <param name="gaps">The databases that the archive should have, but lacks.</param>
    /// <exception cref="IOException">A file cannot be read.</exception>
    public static async Task<BackupWriter> OfAsync(
        IReadOnlyList<BackupDescription> backups,
        string folder,
        CancellationToken cancellationToken,
        IReadOnlyList<string>? gaps = null
    )
    {
        var sums = new StringBuilder();
        foreach (var file in FilesOf(backups, folder))
        {
            var hash = await HashAsync(Path.Combine(folder, file), cancellationToken);
            sums.Append(Convert.ToHexStringLower(hash)).Append("  ").Append(file).Append('\n');
        }

        return new(backups, folder, sums.ToString(), gaps ?? []);
    }

    /// <summary>The SHA-256 of a file.</summary>
    public static async Task<byte[]> HashAsync(string path, CancellationToken cancellationToken)
    {
        await using var file = new FileStream(
            path,
            new FileStreamOptions { Options = FileOptions.Asynchronous | FileOptions.SequentialScan }
        );
        return await SHA256.HashDataAsync(file, cancellationToken);
    }

    /// <summary>Writes the archive.</summary>
    /// <exception cref="IOException">A file cannot be read, or the stream cannot be written.</exception>
    public async Task WriteToAsync(Stream stream, CancellationToken cancellationToken)
    {
        await using var tar = new TarWriter(stream, TarEntryFormat.Pax, leaveOpen: true);
        using var list = new MemoryStream(Encoding.ASCII.GetBytes(_sums));
        Dictionary<string, string> attributes = _gaps.Count == 0 ? [] : new() { [GapsAttribute] = GapsPrefix + string.Join(' ', _gaps) };
        await tar.WriteEntryAsync(
            new PaxTarEntry(TarEntryType.RegularFile, "SHA256SUMS", attributes) { DataStream = list },
            cancellationToken
        );
        foreach (var file in FilesOf(Databases, _folder))
        {
            await tar.WriteEntryAsync(Path.Combine(_folder, file), file, cancellationToken);
        }
    }

    private static IEnumerable<string> FilesOf(IReadOnlyList<BackupDescription> backups, string folder) =>
        [
            .. backups.Select(backup => backup.Database + DatabaseFile.Extension),
            .. File.Exists(Path.Combine(folder, TokenFile.Name)) ? (string[])[TokenFile.Name] : [],
        ];
}
