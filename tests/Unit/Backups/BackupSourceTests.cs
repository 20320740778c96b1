using System.Formats.Tar;
using System.Security.Cryptography;
using System.Text;
using DistDb.Node.Backups;
using DistDb.Node.Backups.Archive;
using DistDb.Node.Commands;
using DistDb.Node.Database.Files;

namespace DistDb.Tests.Unit.Backups;

public sealed class BackupSourceTests : IDisposable
{
    private readonly DirectoryInfo _backups = Directory.CreateTempSubdirectory("distdb-backup-source-");

    public void Dispose() => _backups.Delete(recursive: true);

    [Theory]
    [InlineData("last", 12)]
    [InlineData("11", 11)]
    [InlineData("1", 10)]
    [InlineData("2026-01-31T11:30:00Z", 11)]
    [InlineData("2026-01-31T12:00:00.500Z", 11)]
    public async Task Newest_backup_before_the_point_is_selected(string at, int index)
    {
        for (var hour = 10; hour <= 12; hour++)
        {
            File.WriteAllText(Path.Combine(_backups.FullName, $"distdb-20260131T{hour}0000Z-{hour}.tar"), "");
        }

        (await FindAsync(PointInTimeTarget.Parse(at))).Location.Should().EndWith($"-{index}.tar");
    }

    /// <summary>
    /// The cluster has the timeline bbbbbbbb. It has left aaaaaaaa after entry 50 at 10:30, and cccccccc is another cluster.
    /// </summary>
    [Theory]
    [InlineData(false, "last", "100000Z-bbbbbbbb-50", "110000Z-bbbbbbbb-2")]
    [InlineData(false, "last", "110000Z-bbbbbbbb-50", "100000Z-bbbbbbbb-50")]
    [InlineData(false, "last", "090000Z-bbbbbbbb-2", "100000Z-aaaaaaaa-50", "120000Z-aaaaaaaa-51")]
    [InlineData(false, "last", "110000Z-bbbbbbbb-2", "100000Z-50", "120000Z-cccccccc-90")]
    [InlineData(false, "2026-01-31T10:20:00Z", "100000Z-aaaaaaaa-50", null, "110000Z-bbbbbbbb-2")]
    [InlineData(false, "2026-01-31T10:40:00Z", "110000Z-bbbbbbbb-2", null, "100000Z-aaaaaaaa-50")]
    [InlineData(true, "2026-01-31T10:40:00Z", "100000Z-aaaaaaaa-50", null, "110000Z-bbbbbbbb-70")]
    [InlineData(false, "60", "110000Z-bbbbbbbb-70", null, "100000Z-aaaaaaaa-50")]
    [InlineData(true, "60", "100000Z-aaaaaaaa-50", null, "110000Z-bbbbbbbb-70")]
    public async Task Only_backups_of_the_timeline_and_of_its_ancestors_are_selected(
        bool sharesLog,
        string at,
        string best,
        string? older,
        string? other = null
    )
    {
        foreach (var name in new[] { best, older, other }.OfType<string>())
        {
            File.WriteAllText(PathOf(name), "");
        }

        var branchedAt = PointInTimeTarget.Parse("2026-01-31T10:30:00Z").TimeMs!.Value;
        var timeline = new Timeline(new(new string('a', 32))).BranchAt(new(new string('b', 32)), 50, branchedAt, sharesLog);

        (await FindAsync(PointInTimeTarget.Parse(at) with { Timeline = timeline }))
            .Should()
            .Be(new BackupSource(PathOf(best), older is null ? null : PathOf(older)));
    }

    [Fact]
    [Trait("Suite", "extended")]
    public async Task Damage_anywhere_in_a_backup_is_found_or_harmless()
    {
        await WriteAsync("100000Z-50", 50, Guid.NewGuid());
        var (path, folder) = (PathOf("100000Z-50"), _backups.CreateSubdirectory("extracted").FullName);
        var good = await File.ReadAllBytesAsync(path);
        var main = await File.ReadAllBytesAsync(Path.Combine(_backups.FullName, "50", "main.db"));
        for (var i = 0; i < good.Length; i += 37)
        {
            var flipped = (byte[])good.Clone();
            flipped[i] ^= 0x15;
            foreach (var bad in (byte[][])[flipped, good[..i]])
            {
                await File.WriteAllBytesAsync(path, bad);
                if (await Record.ExceptionAsync(() => BackupReader.ExtractAsync(path, folder, _ => true, default)) is { } error)
                {
                    error.Should().BeOfType<InvalidDataException>();
                }
                else
                {
                    (await File.ReadAllBytesAsync(Path.Combine(folder, "main.db"))).SequenceEqual(main).Should().BeTrue();
                }
            }
        }
    }

    [Theory]
    [InlineData("a list without line ends")]
    [InlineData("an attribute of the list")]
    [InlineData("an attribute of a database")]
    public async Task Oversized_part_of_a_tar_archive_is_refused_before_it_is_in_memory(string part)
    {
        const int Bytes = 20 << 20;
        var (path, large) = (PathOf("100000Z-50"), new Dictionary<string, string> { ["comment"] = new('x', Bytes) });
        using (var tar = new TarWriter(File.Create(path)))
        {
            var sums = part == "a list without line ends" ? large["comment"] : $"{Convert.ToHexString(SHA256.HashData([]))}  main.db\n";
            tar.WriteEntry(
                new PaxTarEntry(TarEntryType.RegularFile, "SHA256SUMS", part == "an attribute of the list" ? large : [])
                {
                    DataStream = new MemoryStream(Encoding.ASCII.GetBytes(sums)),
                }
            );
            tar.WriteEntry(new PaxTarEntry(TarEntryType.RegularFile, "main.db", part == "an attribute of a database" ? large : []));
        }

        var extract = () => BackupReader.ExtractAsync(path, folder: null, _ => true, default);

        (await extract.Should().ThrowAsync<InvalidDataException>()).Which.Message.Should().Contain("too long");
    }

    [Fact]
    public void Oversized_list_or_token_file_is_refused_before_it_is_in_memory()
    {
        var (list, tokens) = (PathOf("100000Z-50"), Path.Combine(_backups.FullName, TokenFile.Name));
        foreach (var path in (string[])[list, tokens])
        {
            // Sparse, so it takes no room.
            using var file = File.Create(path);
            file.Write("distdb backup list 1 "u8);
            file.SetLength((256 << 20) + 1);
        }

        FluentActions.Invoking(() => BackupList.Read(list)).Should().Throw<InvalidDataException>().WithMessage("*too large*");
        FluentActions.Invoking(() => TokenFile.Read(_backups.FullName)).Should().Throw<InvalidDataException>().WithMessage("*too large*");
    }

    private async Task<BackupSource> FindAsync(PointInTimeTarget target) =>
        BackupSource.Find(_backups.FullName, await BackupSource.ListBackupsAsync(_backups.FullName, default), target);

    private string PathOf(string name) => Path.Combine(_backups.FullName, $"distdb-20260131T{name}.tar");

    private async Task WriteAsync(string name, long index, Guid cluster)
    {
        var folder = _backups.CreateSubdirectory($"{index}").FullName;
        var backup = new BackupDescription("main", index, 0, cluster, ForeignKeys: true);
        BackupFile.Write(Path.Combine(folder, "empty"), DatabaseFile.PathIn(folder, "main"), backup);
        await using var file = File.Create(PathOf(name));
        await (await BackupWriter.OfAsync([backup], folder, default)).WriteToAsync(file, default);
    }
}
