using System.Formats.Tar;
using System.Security.Cryptography;
using System.Text;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Machine.Disk;

namespace DistDb.Node.Backups;

/// <summary>Reads a <see cref="BackupWriter"/>: a list of SHA-256 checksums, then one file per database, and the tokens.</summary>
internal static class BackupReader
{
    private const string ListName = "SHA256SUMS";

    /// <summary>A checksum, two spaces, the longest name with its extension, and some room to spare.</summary>
    private const int LineLengthMax = 256;

    /// <summary>Enough for a million databases.</summary>
    private const int ListBytesMax = 128 << 20;

    /// <summary>The largest attributes are the names of the databases that a partial archive lacks. This is enough for 250,000.</summary>
    private const int AttributeBytesMax = 16 << 20;

    private const int TarBlockBytes = 512;

    /// <summary>Saves databases as <c>&lt;database&gt;.db</c>, and checks them. Damage in other databases is ignored if possible.</summary>
    /// <param name="folder">An existing directory for the files; null to only check them.</param>
    /// <param name="includes">Selects the databases by their names, and the tokens by <see cref="TokenFile.Name"/>.</param>
    /// <param name="damaged">Receives each selected file with a wrong checksum, and the reason. It is not saved, and the others are.
    /// If this is null, such a file fails the whole call. It also receives the databases that a partial archive lacks.</param>
    /// <returns>The names of all databases in the archive.</returns>
    /// <exception cref="InvalidDataException">The file is damaged, or not a backup archive.</exception>
    /// <exception cref="IOException">A file cannot be read or written.</exception>
    public static async Task<IReadOnlyList<string>> ExtractAsync(
        string path,
        string? folder,
        Func<string, bool> includes,
        CancellationToken cancellation,
        Action<string, string>? damaged = null
    )
    {
        await using var file = File.OpenRead(path);
        await using var reader = new TarReader(file, leaveOpen: true);
        try
        {
            var next = 0L;
            var (sums, gaps) = ReadList(await ReadEntryAsync(), cancellation);
            foreach (var gap in gaps.Where(includes))
            {
                damaged?.Invoke(gap, "It was not backed up, because the node had no intact copy. Restore it from another backup.");
            }

            var missing = sums.Keys.Where(includes).ToHashSet();
            while (missing.Count > 0)
            {
                var entry = await ReadEntryAsync() ?? throw new InvalidDataException($"\"{missing.First()}\" is missing.");
                var name = NameOf(entry.Name);
                if (missing.Remove(name))
                {
                    var saved = folder is null ? null : Path.Combine(folder, entry.Name);
                    if (!await TrySaveAsync(entry, saved, sums[name], cancellation))
                    {
                        var reason = $"the checksum of \"{name}\" is wrong.";
                        (damaged ?? throw new InvalidDataException(reason))(name, $"The file is damaged: {reason}");
                    }
                }
            }

            return [.. sums.Keys.Where(name => name != TokenFile.Name)];

            async Task<TarEntry?> ReadEntryAsync()
            {
                RequireShortAttributes(file, next);
                var entry = await reader.GetNextEntryAsync(copyData: false, cancellation);

                // The reader has skipped the entry's content, which it reads only on demand.
                next = file.Position;
                return entry;
            }
        }
        catch (Exception e)
            when (e
                    is InvalidDataException
                        or EndOfStreamException
                        or FormatException
                        or ArgumentException
                        or OverflowException
                        or NotSupportedException
                        or InvalidOperationException
            )
        {
            // TarReader throws all of these for damaged headers.
            throw new InvalidDataException($"The file is damaged, or not a backup of all databases: {e.Message}", e);
        }
    }

    /// <summary>
    /// Checks the headers that describe the entry at an offset. <see cref="TarReader"/> loads their attributes and long names into memory,
    /// with any size up to 2 GB.
    /// <code>
    /// offset  bytes  field of a header
    /// 124     12     the size of the content that follows it, in octal
    /// 156     1      its type
    /// </code>
    /// </summary>
    private static void RequireShortAttributes(FileStream file, long offset)
    {
        Span<byte> header = stackalloc byte[TarBlockBytes];
        while (
            RandomAccess.Read(file.SafeFileHandle, header, offset) == TarBlockBytes
            && (TarEntryType)header[156]
                is TarEntryType.ExtendedAttributes
                    or TarEntryType.GlobalExtendedAttributes
                    or TarEntryType.LongPath
                    or TarEntryType.LongLink
        )
        {
            var bytes = Convert.ToUInt64(Encoding.ASCII.GetString(header.Slice(124, 12)).Trim(' ', '\0'), fromBase: 8);
            offset +=
                bytes <= AttributeBytesMax
                    ? TarBlockBytes * (1 + (((long)bytes + TarBlockBytes - 1) / TarBlockBytes))
                    : throw new InvalidDataException("the attributes of a file are too long.");
        }
    }

    private static (Dictionary<string, byte[]> Sums, string[] Gaps) ReadList(TarEntry? first, CancellationToken cancellation)
    {
        if (first is not { Name: ListName, DataStream: { } list })
        {
            throw new InvalidDataException($"its first entry is not {ListName}.");
        }

        using var text = first.Length <= ListBytesMax ? new StreamReader(list) : throw new InvalidDataException($"{ListName} is too long.");
        Dictionary<string, byte[]> sums = [];
        while (!text.EndOfStream)
        {
            cancellation.ThrowIfCancellationRequested();
            var line = ReadLine(text);
            sums.Add(NameOf(line[66..]), Convert.FromHexString(line[..64]));
        }

        var comment = (first as PaxTarEntry)?.ExtendedAttributes.GetValueOrDefault(BackupWriter.GapsAttribute) ?? "";
        var gaps = comment.StartsWith(BackupWriter.GapsPrefix, StringComparison.Ordinal)
            ? comment[BackupWriter.GapsPrefix.Length..].Split(' ')
            : [];
        return sums.Keys.Any(name => name != TokenFile.Name) ? (sums, gaps) : throw new InvalidDataException("it has no database.");
    }

    /// <summary>Like <see cref="TextReader.ReadLine"/>, which would keep a line of any length in memory.</summary>
    private static string ReadLine(StreamReader text)
    {
        var line = new StringBuilder();
        for (var next = text.Read(); next is not (-1 or '\n'); next = text.Read())
        {
            if (line.Append((char)next).Length > LineLengthMax)
            {
                throw new InvalidDataException($"a line of {ListName} is too long.");
            }
        }

        return line.ToString().TrimEnd('\r');
    }

    /// <summary>Saves an entry if its checksum is right.</summary>
    /// <param name="path">The file to create; null to only check the entry.</param>
    private static async Task<bool> TrySaveAsync(TarEntry entry, string? path, byte[] checksum, CancellationToken cancellation)
    {
        using (var file = path is null ? Stream.Null : new CountedFile(path))
        {
            if ((await CopyAsync(entry.DataStream ?? Stream.Null, file, cancellation)).AsSpan().SequenceEqual(checksum))
            {
                return true;
            }
        }

        if (path is not null)
        {
            File.Delete(path);
        }

        return false;
    }

    /// <summary>Copies a stream, and returns its SHA-256.</summary>
    private static async Task<byte[]> CopyAsync(Stream content, Stream copy, CancellationToken cancellation)
    {
        using var hash = SHA256.Create();
        using (var hashing = new CryptoStream(copy, hash, CryptoStreamMode.Write, leaveOpen: true))
        {
            await content.CopyToAsync(hashing, cancellation);
        }

        return hash.Hash!;
    }

    /// <summary>Only known names are accepted, so that no file is written outside of the directory.</summary>
    private static string NameOf(string file) =>
        file == TokenFile.Name ? file
        : DatabaseName.TryParse(Path.GetFileNameWithoutExtension(file), out var name) && name.Value + DatabaseFile.Extension == file
            ? name.Value
        : throw new InvalidDataException($"it contains a file that is not a database: {file[..Math.Min(file.Length, LineLengthMax)]}.");
}
