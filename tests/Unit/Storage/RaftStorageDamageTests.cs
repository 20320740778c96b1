using DistDb.Node.Raft;
using DistDb.Node.Storage;
using DistDb.Tests.Support;

namespace DistDb.Tests.Unit.Storage;

/// <summary>
/// A disk that returns corrupted data. The log must either be rejected or contain exactly what was written: no wrong entry, term or vote,
/// and no other exception.
/// </summary>
public sealed class RaftStorageDamageTests : IDisposable
{
    private const int PageBytes = 4096;

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-damage-");
    private readonly byte[] _whole;
    private readonly byte[] _crashed;
    private readonly string _expected;

    public RaftStorageDamageTests()
    {
        using (var storage = Open())
        {
            Fill(storage);
            _crashed = File.ReadAllBytes(FilePath);
        }

        _whole = File.ReadAllBytes(FilePath);
        using var again = Open();
        _expected = again.Describe();
    }

    public enum Damage
    {
        Garbage,
        Zeros,
        OtherPage,
    }

    private string FilePath => Path.Combine(_folder.FullName, "raft.db");

    /// <summary>The pages before the preallocated space.</summary>
    private int UsedPages => (_whole.AsSpan().LastIndexOfAnyExcept((byte)0) / PageBytes) + 1;

    public void Dispose() => _folder.Delete(recursive: true);

    [Theory]
    [Trait("Suite", "extended")]
    [InlineData(Damage.Garbage)]
    [InlineData(Damage.Zeros)]
    [InlineData(Damage.OtherPage)]
    public void Overwritten_pages_never_return_wrong_data(Damage damage)
    {
        var random = new Random(11);
        var refusals = 0;
        for (var page = 0; page < UsedPages; page++)
        {
            var bytes = (byte[])_whole.Clone();
            var place = bytes.AsSpan(page * PageBytes, PageBytes);
            switch (damage)
            {
                case Damage.Garbage:
                    random.NextBytes(place);
                    break;
                case Damage.Zeros:
                    place.Clear();
                    break;
                default:
                    bytes.AsSpan((page + 3) * PageBytes % bytes.Length, PageBytes).CopyTo(place);
                    break;
            }

            refusals += IsRefused(bytes, $"page {page}") ? 1 : 0;
        }

        refusals.Should().BeGreaterThan(UsedPages * 3 / 4, "hardly any page holds nothing");
    }

    [Fact]
    [Trait("Suite", "extended")]
    public void Flipped_bits_never_return_wrong_data()
    {
        var random = new Random(12);
        var bytes = (byte[])_whole.Clone();
        var refusals = 0;
        var roundCount = TestSize.Of(small: 300, large: 1500);
        for (var round = 0; round < roundCount; round++)
        {
            // Cover every page, and frequently its start, where headers and the labels of segments are.
            var page = round % (UsedPages);
            var place = (page * PageBytes) + random.Next(random.Next(2) == 0 ? 200 : PageBytes);
            var bit = (byte)(1 << random.Next(8));
            bytes[place] ^= bit;
            refusals += IsRefused(bytes, $"byte {place}, bit {bit}") ? 1 : 0;
            bytes[place] ^= bit;
        }

        refusals.Should().BeGreaterThan(roundCount / 3);
    }

    [Fact]
    [Trait("Suite", "extended")]
    public void A_flipped_bit_in_one_copy_of_the_header_loses_nothing()
    {
        var bytes = (byte[])_whole.Clone();
        foreach (var place in Enumerable.Range(0, 64).Concat(Enumerable.Range(PageBytes, 64)))
        {
            var bit = (byte)(1 << (place % 8));
            bytes[place] ^= bit;
            IsRefused(bytes, $"byte {place}, bit {bit}").Should().BeFalse();
            bytes[place] ^= bit;
        }
    }

    [Fact]
    public void Damage_before_the_last_record_is_not_mistaken_for_a_torn_write()
    {
        for (var page = 0; page < UsedPages - 1; page++)
        {
            var bytes = (byte[])_crashed.Clone();
            bytes.AsSpan(page * PageBytes, PageBytes).Clear();
            IsRefused(bytes, $"page {page}");
        }
    }

    [Fact]
    public void Truncated_log_files_are_rejected()
    {
        for (var pages = 1; pages < UsedPages; pages++)
        {
            IsRefused(_whole[..(pages * PageBytes)], $"{pages} pages").Should().BeTrue($"only {pages} pages are left");
        }
    }

    private static void Fill(RaftStorage storage)
    {
        var random = new Random(10);
        storage.SetClusterId(new Guid("5b0f3d52-8a7e-4c7e-9d3c-0a4f6d7f8e11"));
        storage.AllowVoting();
        var index = 0;
        while (index < 300)
        {
            var entries = new List<Entry>();
            for (var i = 0; i < 10; i++)
            {
                // Some entries fit into a page, others need several.
                var data = new byte[index % 25 == 0 ? 24_000 : random.Next(300)];
                random.NextBytes(data);
                entries.Add(new(new(++index), new(1 + (index / 100)), EntryKind.Command, data));
            }

            storage.Append(new(new(1 + (index / 100)), new NodeId(1)), entries);
        }

        storage.Append(
            null,
            [new(new(++index), new(4), EntryKind.Configuration, MembershipCodec.Encode(Membership.OfVoters([new(0), new(1)])))]
        );
        storage.Trim(new(40), 250, long.MaxValue);
    }

    private bool IsRefused(byte[] bytes, string what)
    {
        File.WriteAllBytes(FilePath, bytes);
        try
        {
            using var storage = Open();
            storage.Describe().Should().Be(_expected, what);
            return false;
        }
        catch (RaftStorageException e)
        {
            e.Message.Should().Contain(FilePath).And.Contain("Nothing was changed");
            File.ReadAllBytes(FilePath).SequenceEqual(bytes).Should().BeTrue($"{what} is as it was found");
            return true;
        }
    }

    private RaftStorage Open() => RaftStorage.Open(FilePath, new(1), new() { CachedBytesMax = 0 });
}
