using System.Collections.Concurrent;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Comparison;
using DistDb.Node.Database.Files;
using DistDb.Node.Engine;
using DistDb.Node.Raft;
using DistDb.Node.Repair.Snapshots;
using DistDb.Node.Storage;
using DistDb.Node.Transport;
using DistDb.Tests.Support.Sql;
using Microsoft.Extensions.Time.Testing;

namespace DistDb.Tests.Unit.Repair;

/// <summary>Sending snapshots to peers. The test is the peer.</summary>
public sealed class SnapshotSenderTests : IDisposable
{
    private static readonly NodeId _peer = new(2);

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-outbox-");
    private readonly ConcurrentQueue<PeerMessage> _sent = new();
    private readonly ConcurrentQueue<string> _problems = new();
    private readonly FakeTimeProvider _time = new();
    private readonly DatabaseSet _databases;
    private readonly RaftStorage _log;
    private readonly SnapshotSender _sender;
    private long _index;
    private bool _mayCopy = true;

    public SnapshotSenderTests()
    {
        SqliteLibrary.Initialize();
        _databases = new(Path.Combine(_folder.FullName, "databases"), new());
        _databases.Open(baseIndex: 0);
        _log = RaftStorage.Open(Path.Combine(_folder.FullName, "raft.db"), new(0), new());
        Write("CREATE TABLE t(a)");
        Write("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 900) INSERT INTO t SELECT randomblob(3000) FROM n");
        _sender = new(
            new(
                _databases,
                _log,
                (name, _) => Task.FromResult<PinnedDatabases?>(_databases.PinNow([name])),
                _ => _mayCopy,
                _ => true,
                (_, reason) => _problems.Enqueue(reason),
                (_, index) => index,
                () => new(7)
            ),
            (_, message) => _sent.Enqueue(message),
            _ => true,
            _problems.Enqueue,
            new(_time)
        );
    }

    public void Dispose()
    {
        _sender.Dispose();
        _databases.Dispose();
        _log.Dispose();
        _folder.Delete(recursive: true);
    }

    [Fact]
    public async Task The_chunks_are_the_file_as_of_the_offer_and_take_no_room()
    {
        var expected = Path.Combine(_folder.FullName, "expected.db");
        using (var content = _databases.PinNow(["main"]))
        {
            content.CopyTo(_ => expected);
        }

        var files = _folder.GetFiles("*", SearchOption.AllDirectories).Length;
        var offer = await OfferAsync(minIndex: 2);
        (offer.Index, offer.Term, offer.CreatedIn, offer.IsConfirmed).Should().Be((new LogIndex(2), new Term(2), new Term(7), true));
        var file = new byte[offer.ByteCount];
        using var hash = new SnapshotHash();
        SnapshotChunk chunk;
        var number = 0;
        do
        {
            chunk = (await FetchAsync(offer, number++))!;
            chunk.Bytes.Length.Should().BeInRange(1, SnapshotChunk.BytesMax + 4096);
            chunk.Bytes.CopyTo(file.AsMemory((int)chunk.Offset));
            hash.Add(chunk);
            Write("UPDATE t SET a = randomblob(3000) WHERE rowid % 7 = 0");
            _databases.Sync("main", hasLane: true);
            _folder.GetFiles("*", SearchOption.AllDirectories).Should().HaveCount(files);
        } while (!chunk.IsLast);

        number.Should().BeGreaterThan(10);
        chunk.Sha256.ToArray().Should().Equal(hash.ToArray());
        (await File.ReadAllBytesAsync(expected)).SequenceEqual(file).Should().BeTrue();
        (await FetchAsync(offer, number)).Should().BeNull("there is no such chunk");
        (await FetchAsync(offer, number - 1)).Should().Be(chunk, "it may have been lost");
    }

    [Theory]
    [InlineData(512)]
    [InlineData(65536)]
    public void Files_with_other_page_sizes_are_read_completely(int pageBytes)
    {
        var (path, copy) = (Path.Combine(_folder.FullName, "odd.db"), Path.Combine(_folder.FullName, "copy.db"));
        using (var connection = PlainSqlite.Open(path))
        {
            PlainSqlite.Run(connection, $"PRAGMA page_size = {pageBytes}; PRAGMA auto_vacuum = INCREMENTAL; PRAGMA journal_mode = WAL");
            PlainSqlite.Run(
                connection,
                "CREATE TABLE _distdb_state AS SELECT 1 AS applied_index, 0 AS time_ms, 0 AS pin, randomblob(1000000) AS filler"
            );
        }

        using var snapshot = PinnedDatabase.Open("odd", path, index: 1);
        snapshot.CopyTo(copy);
        var file = new byte[snapshot.BeginPages(pieceBytes: 10_000)];
        for (var isLast = false; !isLast; )
        {
            (var piece, isLast) = snapshot.ReadPages();
            piece.Bytes.CopyTo(file.AsMemory((int)piece.Offset));
        }

        file.AsSpan().SequenceEqual(File.ReadAllBytes(copy)).Should().BeTrue();
    }

    [Fact]
    public async Task Chunks_may_be_requested_in_any_order_within_the_window()
    {
        var offer = await OfferAsync(minIndex: 2);

        (await FetchAsync(offer, SnapshotSender.ChunksUnderWay)).Should().BeNull();
        foreach (var number in (int[])[3, 0, 2, 0, 1, 4])
        {
            (await FetchAsync(offer, number))!.Number.Should().Be(number);
        }

        (await FetchAsync(offer, 0)).Should().BeNull("a late repetition must not end the transfer");
    }

    [Fact]
    public async Task An_offer_is_repeated_while_it_is_recent_enough_and_unused()
    {
        var first = await OfferAsync(minIndex: 1);
        Write("DELETE FROM t WHERE rowid = 1");
        (await OfferAsync(minIndex: 2)).Id.Should().Be(first.Id);

        var second = await OfferAsync(minIndex: 3);

        second.Index.Should().Be(new LogIndex(3));
        (await FetchAsync(first, 0))!.Bytes.IsEmpty.Should().BeTrue("its receiver must ask for the newer one");
        (await FetchAsync(second, 0))!.Bytes.IsEmpty.Should().BeFalse();
        (await OfferAsync(minIndex: 3)).Id.Should().NotBe(second.Id, "the peer has restarted, and needs the first chunk again");
    }

    [Fact]
    public async Task A_snapshot_ends_if_it_is_unused_or_declined_or_its_file_is_bad()
    {
        var unused = await OfferAsync(minIndex: 1);
        _time.Advance(TimeSpan.FromSeconds(40));
        await OfferAsync(minIndex: 1);
        _time.Advance(TimeSpan.FromSeconds(40));
        _sender.Sweep();
        (await FetchAsync(unused, 0))!.Bytes.IsEmpty.Should().BeTrue();

        var declined = await OfferAsync(minIndex: 1);
        (await FetchAsync(declined, -1)).Should().BeNull();
        (await FetchAsync(declined, 0))!.Bytes.IsEmpty.Should().BeTrue();

        var bad = await OfferAsync(minIndex: 1);
        _mayCopy = false;
        _sender.Discard("main");
        (await FetchAsync(bad, 0))!.Bytes.IsEmpty.Should().BeTrue();
        await _sender.OfferAsync(_peer, new(new(1), "main"));
        _sent.Should().BeEmpty();
    }

    [Fact]
    public async Task Failures_are_reported_and_do_not_last()
    {
        _log.InstallBase(new(3), new(2), membership: null);
        await _sender.OfferAsync(_peer, new(new(1), "main"));
        _sent.Should().BeEmpty();
        _problems.Should().ContainSingle();

        _databases.Lead(new(3, 0, 0), [new WriteCommand { Statements = [TestDatabase.Sql("DELETE FROM t WHERE rowid = 1")] }]);
        var offer = await OfferAsync(minIndex: 1);
        (await FetchAsync(offer, 0))!.Bytes.IsEmpty.Should().BeFalse();
        _databases.Dispose();
        (await FetchAsync(offer, 1))!.Bytes.IsEmpty.Should().BeTrue();
    }

    private void Write(string sql)
    {
        _databases.Lead(new(++_index, 0, 0), [new WriteCommand { Statements = [TestDatabase.Sql(sql)] }]).Batch.Should().NotBeNull();
        _log.Append(hardState: null, [new(new(_index), new(2), EntryKind.NoOp, default)]);
    }

    private async Task<SnapshotOffer> OfferAsync(long minIndex)
    {
        await _sender.OfferAsync(_peer, new(new(minIndex), "main"));
        _sent.TryDequeue(out var message).Should().BeTrue(string.Join('\n', _problems));
        return message.Should().BeOfType<SnapshotOffer>().Subject;
    }

    private async Task<SnapshotChunk?> FetchAsync(SnapshotOffer offer, long number)
    {
        await _sender.SendChunkAsync(_peer, new(offer.Id, number));
        return _sent.TryDequeue(out var message) ? (SnapshotChunk)message : null;
    }
}
