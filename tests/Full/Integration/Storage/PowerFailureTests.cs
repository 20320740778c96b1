using DistDb.Node.Raft;
using DistDb.Node.Storage;
using DistDb.Tests.Support;

namespace DistDb.Tests.Integration.Storage;

/// <summary>
/// Cuts the power after every write to the log's file. Any of the unsynced sectors may have reached the disk. The log must then be as
/// before or after the interrupted change, and contain every change that had returned.
/// </summary>
public sealed class PowerFailureTests : IDisposable
{
    private const int SectorBytes = 512;

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-power-");

    /// <summary>The sectors that the next sync writes.</summary>
    private readonly SortedSet<long> _dirty = [];

    /// <summary>What the disk could have contained during the current change.</summary>
    private readonly List<byte[]> _images = [];
    private byte[] _synced = [];
    private Random _random = new(0);
    private bool _failsSync;

    private string FilePath => Path.Combine(_folder.FullName, "raft.db");

    public void Dispose() => _folder.Delete(recursive: true);

    [Theory]
    [InlineData(1, 0.1, Traits = ["Suite", "large"])]
    [InlineData(2, 0.5)]
    [InlineData(3, 0.9, Traits = ["Suite", "large"])]
    public void A_power_failure_at_any_write_loses_at_most_the_unfinished_change(int seed, double failedSyncRate)
    {
        _random = new(seed);
        RaftStorage.Open(FilePath, new(1), new()).Dispose();
        _synced = File.ReadAllBytes(FilePath);
        var log = Open();
        for (var step = 0; step < 80 || !HasRecycledSegments(); step++)
        {
            step.Should().BeLessThan(400, "the log recycles its segments");
            var before = log.Describe();
            _failsSync = _random.NextDouble() < failedSyncRate;
            if (Record.Exception(() => Change(log)) is { } error)
            {
                // The node restarts, and finds the change in the operating system's cache.
                error.Message.Should().Contain("The sync failed");
                log.Dispose();
                log = Open();
            }

            _failsSync = false;
            var after = log.Describe();
            Recover(_synced).Should().Be(after, $"step {step} has returned");
            _images.ForEach(image => Recover(image).Should().BeOneOf([before, after], $"step {step} was interrupted"));

            // Continue after some of the failures, so that the remains of torn writes are overwritten.
            var survivor = _images.Count > 0 && _random.Next(5) == 0 ? _images[_random.Next(_images.Count)] : null;
            if (survivor is not null)
            {
                _images.Clear();
                log.Dispose();
                _images.ForEach(image => Recover(image).Should().Be(after, $"the stop after step {step} was interrupted"));
                File.WriteAllBytes(FilePath, _synced = survivor);
            }

            _images.Clear();
            log = survivor is null ? log : Open();
        }

        log.Dispose();
    }

    private void Change(RaftStorage log)
    {
        var term = new Term(log.HardState.Term.Value + 1);
        switch (_random.Next(10))
        {
            case var choice when choice == 0 || log.EntryBytes > 300_000:
                log.Trim(log.LastIndex, _random.Next(6), 150_000);
                break;
            case 1:
                log.InstallBase(log.BaseIndex + _random.Next(1, 9), log.HardState.Term, Membership.OfVoters([new(1)]));
                break;
            case 2:
                log.Append(new(term, new NodeId(2)), []);
                break;
            case 3:
                log.Append(new(term, null), Entries(log.BaseIndex.Next + _random.NextInt64(log.LastIndex - log.BaseIndex), term));
                break;
            default:
                log.Append(null, Entries(log.LastIndex.Next, log.HardState.Term));
                break;
        }
    }

    private Entry[] Entries(LogIndex first, Term term) =>
        [
            .. Enumerable
                .Range(0, _random.Next(1, 4))
                .Select(i =>
                {
                    var data = new byte[_random.Next(_random.Next(3) == 0 ? 300_000 : 300)];
                    _random.NextBytes(data);
                    return new Entry(first + i, term, EntryKind.Command, data);
                }),
        ];

    private RaftStorage Open() => RaftStorage.Open(FilePath, new(1), new() { OpenFile = _ => new RecordingFile(this) });

    /// <summary>Whether the log has written more than twice the size of its file.</summary>
    private bool HasRecycledSegments()
    {
        using var file = new ImageFile(FilePath, _synced);
        return LogHeader.Read(file).End > 2 * _synced.Length;
    }

    private string Recover(byte[] image)
    {
        using var log = RaftStorage.Open(FilePath, new(1), new() { OpenFile = path => new ImageFile(path, image) });
        return log.Describe();
    }

    /// <summary>The content of the disk if only these unsynced sectors have reached it.</summary>
    private byte[] ImageWith(byte[] cache, IEnumerable<long> sectors)
    {
        var image = new byte[cache.Length];
        _synced.CopyTo(image, 0);
        foreach (var start in sectors.Select(s => (int)s * SectorBytes))
        {
            Array.Copy(cache, start, image, start, Math.Min(SectorBytes, cache.Length - start));
        }

        return image;
    }

    private void OnWritten(long offset, int count)
    {
        for (var sector = offset / SectorBytes; sector * SectorBytes < offset + count; sector++)
        {
            _dirty.Add(sector);
        }

        var cache = File.ReadAllBytes(FilePath);
        _images.Add(ImageWith(cache, _dirty));
        _images.Add(ImageWith(cache, _dirty.Skip(1)));
        _images.Add(ImageWith(cache, _dirty.SkipLast(1)));
        _images.Add(ImageWith(cache, _dirty.Where(_ => _random.Next(2) == 0))[.._random.Next(_synced.Length, cache.Length + 1)]);
    }

    private void OnSync()
    {
        // Like Linux, which marks the pages of a failed sync as clean.
        _synced = ImageWith(File.ReadAllBytes(FilePath), _dirty.Where(_ => !_failsSync || _random.Next(2) == 0));
        _dirty.Clear();
        if (_failsSync)
        {
            _failsSync = false;
            throw new IOException("The sync failed.");
        }
    }

    private sealed class RecordingFile(PowerFailureTests test) : DiskFile(test.FilePath)
    {
        public override void Write(long offset, ReadOnlySpan<byte> bytes)
        {
            base.Write(offset, bytes);
            test.OnWritten(offset, bytes.Length);
        }

        public override void Sync() => test.OnSync();
    }

    /// <summary>Reads an image instead of the file, and changes neither.</summary>
    private sealed class ImageFile(string path, byte[] image) : DiskFile(path)
    {
        public override bool TryRead(long offset, Span<byte> buffer) =>
            new MemoryStream(image) { Position = offset }.Read(buffer) == buffer.Length;

        public override void Write(long offset, ReadOnlySpan<byte> bytes) { }

        public override void Sync() { }
    }
}
