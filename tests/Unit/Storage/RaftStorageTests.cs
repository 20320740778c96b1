using System.Globalization;
using System.IO.Hashing;
using System.Text;
using DistDb.Node.Engine;
using DistDb.Node.Machine.Disk;
using DistDb.Node.Raft;
using DistDb.Node.Storage;
using DistDb.Node.Upgrades;
using DistDb.Tests.Support;
using Microsoft.Extensions.Logging.Abstractions;

namespace DistDb.Tests.Unit.Storage;

public sealed class RaftStorageTests : IDisposable
{
    private static readonly Membership _voters3 = Membership.OfVoters([new(0), new(1), new(2)]);
    private static readonly Membership _voters5 = Membership.OfVoters([new(0), new(1), new(2), new(3), new(4)]);

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-raft-");
    private RaftStorage _storage;

    public RaftStorageTests()
    {
        SqliteLibrary.Initialize();
        _storage = Open();
    }

    private string FilePath => Path.Combine(_folder.FullName, "raft.db");

    public void Dispose()
    {
        _storage.Dispose();
        _folder.Delete(recursive: true);
    }

    [Fact]
    public void A_new_log_is_empty()
    {
        _storage.LastIndex.Should().Be(LogIndex.Zero);
        _storage.TermAt(LogIndex.Zero).Should().Be(Term.Zero);
        _storage.HardState.Should().Be(default(HardState));
    }

    [Fact]
    public void Entries_and_hard_state_persist_after_reopening()
    {
        _storage.Append(new(new(3), new NodeId(2)), [Entry(1, 1, "a"), Entry(2, 3, "b")]);
        _storage.Append(null, [new(new(3), new(3), EntryKind.NoOp, default)]);
        Reopen();
        _storage.HardState.Should().Be(new HardState(new(3), new NodeId(2)));
        _storage.LastIndex.Value.Should().Be(3);
        Read(1, 3).Should().Equal("1@1 Command a", "2@3 Command b", "3@3 NoOp ");
        _storage.Append(new(new(4), null), []);
        Reopen();
        _storage.HardState.Should().Be(new HardState(new(4), null));
        _storage.LastIndex.Value.Should().Be(3);
    }

    [Fact]
    public void Deleted_log_files_are_restored_completely()
    {
        _storage.Append(new(new(3), new NodeId(2)), [Entry(1, 1, "a"), Entry(2, 3, "b")]);
        var logId = _storage.LogId;
        _storage.IsFileDeleted.Should().BeFalse();
        File.Delete(FilePath);

        _storage.IsFileDeleted.Should().BeTrue();
        _storage.RestoreFile();
        _storage.IsFileDeleted.Should().BeFalse();
        _storage.Append(null, [Entry(3, 3, "c")]);
        Read(1, 3).Should().Equal("1@1 Command a", "2@3 Command b", "3@3 Command c");
        _storage.RestoreFile();

        Reopen();
        (_storage.LogId, _storage.HardState).Should().Be((logId, new HardState(new(3), new NodeId(2))));
        Read(1, 3).Should().Equal("1@1 Command a", "2@3 Command b", "3@3 Command c");
    }

    [Fact]
    public void Appended_entries_replace_existing_entries_from_their_first_index()
    {
        _storage.Append(null, [.. Enumerable.Range(1, 6).Select(i => Entry(i, 1, "old"))]);
        _storage.Append(null, [Entry(4, 2, "new")]);
        _storage.LastIndex.Value.Should().Be(4);
        Read(3, 4).Should().Equal("3@1 Command old", "4@2 Command new");
        _storage.Invoking(s => s.TermAt(new(5))).Should().Throw<ArgumentOutOfRangeException>();
        Reopen();
        Read(3, 4).Should().Equal("3@1 Command old", "4@2 Command new");
        _storage.LastIndex.Value.Should().Be(4);
    }

    [Fact]
    public void Indexes_outside_the_log_are_rejected()
    {
        _storage.Append(null, [Entry(1, 1, "a"), Entry(2, 1, "b")]);
        _storage.Invoking(s => s.TermAt(new(3))).Should().Throw<ArgumentOutOfRangeException>();
        _storage.Invoking(s => s.Read(new(0), new(1), 10)).Should().Throw<ArgumentOutOfRangeException>();
        _storage.Invoking(s => s.Read(new(1), new(3), 10)).Should().Throw<ArgumentOutOfRangeException>();
        _storage.Invoking(s => s.Read(new(2), new(1), 10)).Should().Throw<ArgumentOutOfRangeException>();
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1000)]
    [InlineData(1 << 20)]
    public void Reads_return_the_same_entries_with_and_without_cache(int cachedBytesMax)
    {
        _storage.Dispose();
        _storage = Open(cachedBytesMax: cachedBytesMax);
        var random = new Random(17);
        List<Entry> expected = [];
        for (var round = 1; round <= 60; round++)
        {
            var from = random.Next(3) == 0 ? random.Next(expected.Count + 1) : expected.Count;
            expected.RemoveRange(from, expected.Count - from);
            Entry[] added =
            [
                .. Enumerable.Range(from + 1, random.Next(1, 6)).Select(i => Entry(i, round, new string('x', random.Next(200)))),
            ];
            expected.AddRange(added);
            _storage.Append(null, added);
            _storage.LastIndex.Value.Should().Be(expected.Count);
            for (var probe = 0; probe < 5; probe++)
            {
                var first = random.Next(1, expected.Count + 1);
                var last = random.Next(first, expected.Count + 1);
                var bytesMax = random.Next(1000);
                var read = _storage.Read(new(first), new(last), bytesMax);
                var wanted = Within(expected[(first - 1)..last], bytesMax);
                read.Select(Text).Should().Equal(wanted.Select(Text));
                _storage.TermAt(new(first)).Should().Be(expected[first - 1].Term);
            }
        }
    }

    [Fact]
    public void Logs_of_other_nodes_are_rejected()
    {
        _storage.Dispose();
        this.Invoking(_ => Open(node: 2)).Should().Throw<RaftStorageException>().WithMessage("*belongs to node 1, not to node 2*");
        _storage = Open();
    }

    [Fact]
    public void Files_that_are_not_logs_are_rejected_and_not_changed()
    {
        _storage.Dispose();
        foreach (var file in _folder.GetFiles())
        {
            file.Delete();
        }

        var bytes = new byte[4096];
        new Random(3).NextBytes(bytes);
        File.WriteAllBytes(FilePath, bytes);
        this.Invoking(_ => Open())
            .Should()
            .Throw<RaftStorageException>()
            .WithMessage("*damaged*no valid header*Nothing was changed*--rebuild*");
        File.ReadAllBytes(FilePath).Should().Equal(bytes);
        File.Delete(FilePath);
        _storage = Open();
    }

    [Fact]
    public void Failed_appends_change_nothing()
    {
        _storage.Append(new(new(1), null), [Entry(1, 1, "a")]);
        using var fault = DiskFault.Arm(FilePath, FaultyCall.Write, passes: 1);
        _storage
            .Invoking(s => s.Append(new(new(2), null), [Entry(2, 2, "b")]))
            .Should()
            .Throw<RaftStorageException>()
            .WithMessage("*raft.db*");
        _storage.LastIndex.Value.Should().Be(1);
        _storage.HardState.Term.Value.Should().Be(1);
        _storage.Invoking(s => s.AllowVoting()).Should().Throw<RaftStorageException>().WithMessage("*An earlier write has failed*");
        Reopen();
        _storage.LastIndex.Value.Should().Be(1);
        _storage.HardState.Term.Value.Should().Be(1);
    }

    [Fact]
    public void Compaction_keeps_entries_that_the_database_may_still_need()
    {
        Fill(100, 1, 10);
        _storage.Trim(new(80), tailEntriesMax: 100, tailBytesMax: 1000);
        _storage.BaseIndex.Value.Should().Be(0);

        _storage.Trim(new(80), tailEntriesMax: 50, tailBytesMax: 1000);

        Bounds().Should().Be((50, 100));
        _storage.Trim(new(80), 10, 1000);
        Bounds().Should().Be((80, 100), "what the database may still need stays");
        _storage.TermAt(new(80)).Value.Should().Be(1);
        _storage.Invoking(s => s.TermAt(new(79))).Should().Throw<ArgumentOutOfRangeException>();
        _storage.Invoking(s => s.Read(new(80), new(81), 10)).Should().Throw<ArgumentOutOfRangeException>();
        Reopen();
        Bounds().Should().Be((80, 100));
        _storage.TermAt(new(80)).Value.Should().Be(1);
        Read(81, 81).Should().Equal("81@1 Command 0000000081");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Compaction_respects_the_byte_limit(bool reopened)
    {
        Fill(100, 1, 10);
        _storage.Append(null, [Entry(61, 2, "replaced")]);
        if (reopened)
        {
            Reopen();
        }

        _storage.Trim(new(61), tailEntriesMax: 100, tailBytesMax: 300);

        var kept = Enumerable.Range((int)_storage.BaseIndex.Value + 1, (int)(_storage.LastIndex - _storage.BaseIndex)).Count();
        kept.Should().Be(30, "no more is cut than must be");
        Reopen();
        _storage.LastIndex.Value.Should().Be(61);
    }

    [Fact]
    public void A_completely_compacted_log_accepts_new_entries()
    {
        Fill(5, 3, 10);
        _storage.Trim(new(5), 0, 0);
        Bounds().Should().Be((5, 5));
        _storage.TermAt(new(5)).Value.Should().Be(3);
        Reopen();
        Bounds().Should().Be((5, 5));
        _storage.Append(null, [Entry(6, 4, "next")]);
        Reopen();
        Read(6, 6).Should().Equal("6@4 Command next");
    }

    [Theory]
    [InlineData(0, false)]
    [InlineData(1 << 20, false)]
    [InlineData(0, true)]
    public void The_log_starts_after_an_installed_snapshot(long cachedBytesMax, bool reopened)
    {
        void Check(long index, long term, (long, long) bounds)
        {
            _storage.Dispose();
            File.Delete(FilePath);
            _storage = Open(cachedBytesMax: cachedBytesMax);
            Fill(4, 1, 10);
            _storage.Append(new(new(7), new NodeId(1)), [Entry(5, 2, "x"), Entry(6, 2, "y")]);
            _storage.InstallBase(new(index), new(term), null);
            if (reopened)
            {
                Reopen();
            }

            Bounds().Should().Be(bounds);
            _storage.TermAt(new(index)).Value.Should().Be(term);
            _storage.HardState.Should().Be(new HardState(new(7), new NodeId(1)));
            if (bounds.Item2 > bounds.Item1)
            {
                Read(6, 6).Should().Equal("6@2 Command y");
            }

            _storage.Append(null, [Entry(bounds.Item2 + 1, 7, "next")]);
            Reopen();
            _storage.LastIndex.Value.Should().Be(bounds.Item2 + 1);
        }

        Check(9, 3, (9, 9));
        Check(6, 2, (6, 6));
        Check(5, 2, (5, 6));
        Check(5, 3, (5, 5));
    }

    [Fact]
    public void Snapshots_before_the_start_of_the_log_have_no_effect()
    {
        Fill(10, 1, 10);
        _storage.Trim(new(6), 0, 0);
        _storage.InstallBase(new(4), new(1), null);
        Bounds().Should().Be((6, 10));
        _storage.InstallBase(new(6), new(1), null);
        Bounds().Should().Be((6, 10));
    }

    [Fact]
    public void Read_errors_are_reported()
    {
        Fill(10, 1, 10);
        Reopen();
        using var fault = DiskFault.Arm(FilePath, FaultyCall.Read);

        this.Invoking(_ => Read(1, 5))
            .Should()
            .Throw<RaftStorageException>()
            .WithMessage($"Reading the Raft log {FilePath} failed*Check the disk*");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Entries_corrupted_or_cut_off_at_runtime_are_detected(bool isCutOff)
    {
        Fill(3, 1, 10);
        Reopen();
        using var file = File.OpenHandle(FilePath, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite);
        var bytes = new byte[RandomAccess.GetLength(file)];
        RandomAccess.Read(file, bytes, 0).Should().Be(bytes.Length);
        var second = bytes.AsSpan().IndexOf("0000000002"u8);
        RandomAccess.Write(file, "1"u8, second);
        RandomAccess.SetLength(file, isCutOff ? second : bytes.Length);

        this.Invoking(_ => Read(1, 3)).Should().Throw<RaftStorageException>().WithMessage("*entry 2 is corrupted*");
    }

    [Theory]
    [InlineData(6)]
    [InlineData(12)]
    public void Unknown_formats_are_rejected_without_a_change(byte format)
    {
        var bytes = CloseWithFormat(format);
        File.WriteAllBytes(FilePath, bytes);

        this.Invoking(_ => Open()).Should().Throw<RaftStorageException>().WithMessage($"*has format {format}*reads formats 7 to 11*");
        File.ReadAllBytes(FilePath).Should().Equal(bytes);
    }

    [Fact]
    public void Log_of_the_oldest_format_is_read_and_keeps_that_format()
    {
        File.WriteAllBytes(FilePath, CloseWithFormat(7));

        Open().Dispose();

        StoredFormat().Should().Be(7, "a folder that is refused later must remain usable for the version that wrote it");
    }

    [Fact]
    public void Raised_format_is_kept_when_the_file_is_opened_or_written_again()
    {
        File.WriteAllBytes(FilePath, CloseWithFormat(9));
        _storage = Open();
        _storage.RaiseFormat();
        Reopen();
        File.Delete(FilePath);
        _storage.RestoreFile();

        StoredFormat().Should().Be(11);
    }

    [Fact]
    public void The_format_is_not_raised_while_the_previous_version_knows_of_a_difference()
    {
        File.WriteAllBytes(FilePath, CloseWithFormat(9));
        _storage = Open();
        var node = new NodeFolder(_folder.FullName, new(0));
        node.Create();
        var differences = Path.Combine(node.Path, ChecksumUpgrade.DifferencesName);
        var upgrade = () => new ChecksumUpgrade(node, SqliteExtensions.None, TimeProvider.System, NullLogger.Instance).Run(_storage);

        File.WriteAllText(differences, "shop 17\n");
        upgrade.Should().Throw<IOException>().WithMessage("*\"shop\" differ*Nothing was changed*");
        StoredFormat().Should().Be(9, "the operator needs DistDb 0.6 to settle the difference");

        File.WriteAllText(differences, "");
        upgrade();
        _storage.Format.Should().Be(10);
    }

    [Fact]
    public void The_space_of_compacted_entries_is_reused()
    {
        var data = new string('x', 100_000);
        for (var i = 1; i <= 100; i++)
        {
            _storage.Append(null, [Entry(i, 1, data)]);
            _storage.Trim(new(i), tailEntriesMax: 3, long.MaxValue);
        }

        new FileInfo(FilePath).Length.Should().BeLessThan(1_100_000);
        Reopen();
        Read(98, 98).Should().Equal($"98@1 Command {data}");
    }

    [Fact]
    public void Each_log_has_a_unique_permanent_id()
    {
        var id = _storage.LogId;
        id.Should().NotBe(0);
        Reopen();
        _storage.LogId.Should().Be(id);
        using var other = RaftStorage.Open(Path.Combine(_folder.FullName, "other.db"), new(1), new());
        other.LogId.Should().NotBe(0).And.NotBe(id);
    }

    [Fact]
    public void The_cluster_id_is_null_until_set()
    {
        _storage.ClusterId.Should().BeNull();
        var (first, second) = (Guid.NewGuid(), Guid.NewGuid());
        _storage.SetClusterId(first);
        _storage.ClusterId.Should().Be(first);
        Reopen();
        _storage.ClusterId.Should().Be(first);
        _storage.SetClusterId(second);
        Reopen();
        _storage.ClusterId.Should().Be(second);
    }

    [Fact]
    public void New_logs_must_not_vote_until_released()
    {
        _storage.IsVotingSuspended.Should().BeTrue();
        Reopen();
        _storage.IsVotingSuspended.Should().BeTrue();
        _storage.AllowVoting();
        _storage.IsVotingSuspended.Should().BeFalse();
        Reopen();
        _storage.IsVotingSuspended.Should().BeFalse();
    }

    [Fact]
    public void Compaction_preserves_the_latest_configuration()
    {
        _storage.BaseMembership.Should().BeNull();
        _storage.Append(
            null,
            [Entry(1, 1, "a"), Configuration(2, 3), Entry(3, 1, "c"), Configuration(4, 5), Entry(5, 1, "e"), Configuration(6, 3)]
        );

        _storage.Trim(new(1), 0, 0);
        _storage.BaseMembership.Should().BeNull();
        Reopen();
        Cut(3, _voters3);
        Cut(5, _voters5);
        _storage.ReadConfigurations().Select(e => e.Index.Value).Should().Equal(6);
        _storage.InstallBase(new(9), new(2), _voters3);
        Reopen();
        _storage.BaseMembership.Should().Be(_voters3);
        _storage.ReadConfigurations().Should().BeEmpty();
        _storage.Append(null, [Entry(10, 2, "j")]);
        Cut(10, _voters3);

        void Cut(long to, Membership newest)
        {
            _storage.Trim(new(to), 0, 0);
            _storage.BaseMembership.Should().Be(newest);
            Reopen();
            _storage.BaseMembership.Should().Be(newest);
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Configuration_entries_can_be_read(bool reopened)
    {
        _storage.ReadConfigurations().Should().BeEmpty();
        _storage.Append(null, [Configuration(1, 3), Entry(2, 1, "b"), Configuration(3, 5)]);
        _storage.Append(null, [Entry(4, 1, "d"), Configuration(5, 3)]);
        ReopenIf();
        _storage.ReadConfigurations().Select(e => e.Index.Value).Should().Equal(1, 3, 5);
        MembershipCodec.Decode(_storage.ReadConfigurations()[1].Data.Span).Should().Be(_voters5);

        _storage.Append(null, [Entry(3, 1, "other"), Configuration(4, 3)]);
        ReopenIf();
        _storage.ReadConfigurations().Select(e => e.Index.Value).Should().Equal(1, 4);

        _storage.InstallBase(new(1), new(1), _voters3);
        ReopenIf();
        _storage.ReadConfigurations().Select(e => e.Index.Value).Should().Equal(4);
        _storage.InstallBase(new(2), new(7), _voters3);
        ReopenIf();
        _storage.ReadConfigurations().Should().BeEmpty("what follows another entry than the snapshot's is another leader's");

        void ReopenIf()
        {
            if (reopened)
            {
                Reopen();
            }
        }
    }

    [Fact]
    public void Moving_a_log_to_a_new_cluster_is_atomic()
    {
        _storage.Append(new(new(4), new NodeId(2)), [Entry(1, 1, "a"), Entry(2, 4, "b")]);
        _storage.SetClusterId(Guid.NewGuid());
        var (id, log) = (Guid.NewGuid(), _storage.LogId);
        using var fault = DiskFault.Arm(FilePath, FaultyCall.Write, passes: 1);
        _storage.Invoking(s => s.AppendAsNewCluster(id, new(new(5), null), [Configuration(3, 3)])).Should().Throw<RaftStorageException>();
        _storage.Dispose();
        _storage = Open();
        _storage.LastIndex.Value.Should().Be(2, "nothing of it happened");
        _storage.HardState.Term.Value.Should().Be(4);
        _storage.IsVotingSuspended.Should().BeTrue();

        _storage.AppendAsNewCluster(
            id,
            new(new(5), null),
            [new(new(3), new(5), EntryKind.Configuration, MembershipCodec.Encode(_voters3))]
        );
        Reopen();
        (_storage.ClusterId, _storage.LogId, _storage.IsVotingSuspended).Should().Be((id, log, false));
        _storage.HardState.Should().Be(new HardState(new(5), null));
        _storage.LastIndex.Value.Should().Be(3);
        _storage.ReadConfigurations().Should().ContainSingle();
    }

    [Fact]
    public void Shrinking_returns_the_space_of_replaced_entries_and_keeps_the_content()
    {
        _storage.Dispose();
        using var disk = DiskAccount.Open(_folder.FullName, "node 1", new MeasuredRuntime(() => (60 << 20, 64 << 20)));
        _storage = Open();
        Fill(count: 8, term: 1, bytes: 2 << 20);
        _storage.Append(new(new(2), new NodeId(2)), [Entry(1, 2, "a"), Configuration(2, voters: 5) with { Term = new(2) }]);
        var log = _storage.LogId;

        _storage.Shrink();

        new FileInfo(FilePath).Length.Should().BeLessThan(4 << 20);
        _storage.Append(null, [Entry(3, 2, "c")]);
        Read(3, 3).Should().Equal("3@2 Command c");
        Reopen();
        (_storage.LogId, _storage.HardState, Bounds()).Should().Be((log, new HardState(new(2), new NodeId(2)), (0, 3)));
        Read(1, 1).Should().Equal("1@2 Command a");
        _storage.ReadConfigurations().Should().ContainSingle();
    }

    private (long Base, long Last) Bounds() => (_storage.BaseIndex.Value, _storage.LastIndex.Value);

    private void Fill(int count, long term, int bytes) =>
        _storage.Append(
            null,
            [.. Enumerable.Range(1, count).Select(i => Entry(i, term, i.ToString(CultureInfo.InvariantCulture).PadLeft(bytes, '0')))]
        );

    private static Entry Entry(long index, long term, string data) =>
        new(new(index), new(term), EntryKind.Command, Encoding.ASCII.GetBytes(data));

    private static Entry Configuration(long index, int voters) =>
        new(new(index), new(1), EntryKind.Configuration, MembershipCodec.Encode(voters == 3 ? _voters3 : _voters5));

    private static string Text(Entry entry) => $"{entry.Index}@{entry.Term} {entry.Kind} {Encoding.ASCII.GetString(entry.Data.Span)}";

    private static IEnumerable<Entry> Within(IEnumerable<Entry> entries, int bytesMax)
    {
        long bytes = 0;
        return entries.TakeWhile((entry, i) => (bytes += entry.Data.Length) <= bytesMax || i == 0);
    }

    private RaftStorage Open(int node = 1, long cachedBytesMax = 1 << 20) =>
        RaftStorage.Open(FilePath, new(node), FaultyFile.Options with { CachedBytesMax = cachedBytesMax });

    private void Reopen()
    {
        _storage.Dispose();
        _storage = Open();
    }

    private IEnumerable<string> Read(long from, long to) => _storage.Read(new(from), new(to), int.MaxValue).Select(Text);

    /// <summary>Closes the log, and returns its file with another format in the first header.</summary>
    private byte[] CloseWithFormat(byte format)
    {
        _storage.Dispose();
        var bytes = File.ReadAllBytes(FilePath);
        bytes[16] = format;
        BitConverter.GetBytes(XxHash3.HashToUInt64(bytes.AsSpan(0, 56))).CopyTo(bytes, 56);
        return bytes;
    }

    /// <summary>The format in the first copy of the header, which older versions read.</summary>
    private long StoredFormat()
    {
        using var file = File.OpenHandle(FilePath, share: FileShare.ReadWrite | FileShare.Delete);
        var bytes = new byte[sizeof(long)];
        RandomAccess.Read(file, bytes, fileOffset: 16);
        return BitConverter.ToInt64(bytes);
    }
}
