using System.Collections.Concurrent;
using System.Security.Cryptography;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Comparison;
using DistDb.Node.Database.Files;
using DistDb.Node.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Replication;
using DistDb.Node.Replication.Snapshots;
using DistDb.Node.Transport;
using DistDb.Tests.Support.Sql;

namespace DistDb.Tests.Unit.Replication;

/// <summary>Sending snapshots to peers. The test is the peer.</summary>
public sealed class SnapshotSenderTests : IDisposable
{
    private const long KeptLogBytes = 1000;

    private static readonly NodeId _peer = new(2);

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-outbox-");
    private readonly DirectoryInfo _snapshots;
    private readonly ConcurrentQueue<PeerMessage> _sent = new();
    private readonly ConcurrentQueue<string> _problems = new();
    private readonly ReplicaPosition _position = new(NodeRuntime.Machine);
    private readonly DatabaseSet _databases;
    private readonly SnapshotSender _outbox;
    private LogIndex _logBase;

    public SnapshotSenderTests()
    {
        SqliteLibrary.Initialize();
        _snapshots = _folder.CreateSubdirectory("snapshots");
        _databases = new(Path.Combine(_folder.FullName, "databases"), new());
        _databases.Open(baseIndex: 0);
        WriteUpTo(5);
        _outbox = new(
            _snapshots.FullName,
            _databases,
            _position,
            name => Task.FromResult<ContentSnapshot?>(_databases.PinNow(name is null ? null : [name])),
            originOf: _ => 0,
            (_, reason) => _problems.Enqueue(reason),
            index => index >= _logBase ? new(2) : throw new ArgumentOutOfRangeException(nameof(index)),
            () => new(7),
            (_, message) => _sent.Enqueue(message),
            _problems.Enqueue,
            KeptLogBytes,
            NodeRuntime.Machine
        );
    }

    public void Dispose()
    {
        _outbox.Dispose();
        _databases.Dispose();
        _folder.Delete(recursive: true);
    }

    [Fact]
    public async Task Snapshots_can_be_offered_and_fetched()
    {
        var offer = await OfferAsync(3);

        (offer.Index, offer.Term, offer.CreatedIn).Should().Be((new LogIndex(5), new Term(2), new Term(7)));
        var content = await FetchAsync(offer);
        content.Should().HaveCount((int)offer.ByteCount);
        SHA256.HashData(content).Should().Equal(offer.Sha256.ToArray());
        offer.Parts.Select(p => p.Name).Should().Equal(_databases.Files);
        var rest = content;
        foreach (var part in offer.Parts)
        {
            var copy = Path.Combine(_folder.FullName, part.Name + ".db");
            await File.WriteAllBytesAsync(copy, rest[..(int)part.ByteCount]);
            rest = rest[(int)part.ByteCount..];
            DatabaseFile
                .ReadPosition(copy)
                .Index.Should()
                .Be(
                    part.Name switch
                    {
                        DatabaseName.Cluster => 5,
                        "other" => 2,
                        _ => 0,
                    }
                );
        }

        rest.Should().BeEmpty();
    }

    [Fact]
    public async Task Snapshots_are_reused_while_they_are_recent_enough()
    {
        Kept().Should().BeNull();
        var first = await OfferAsync(3);
        WriteUpTo(9);
        (await OfferAsync(5)).Id.Should().Be(first.Id);
        Kept().Should().Be(new LogIndex(5));

        var second = await OfferAsync(6);

        second.Index.Should().Be(new LogIndex(9));
        Kept().Should().Be(new LogIndex(9));
        _outbox.Sweep();
        _snapshots.GetDirectories().Should().ContainSingle("the older one is gone");
        (await FetchPieceAsync(first.Id, 0)).Should().BeEmpty("its receiver must ask for the newer one");
        (await FetchPieceAsync(second.Id, second.ByteCount)).Should().BeEmpty();
        (await FetchPieceAsync(second.Id, -1)).Should().BeEmpty();
    }

    [Fact]
    public async Task Snapshots_are_deleted_when_the_retained_log_exceeds_their_size()
    {
        var offer = await OfferAsync(3);
        offer.ByteCount.Should().BeGreaterThan(KeptLogBytes);
        _outbox.KeepLogAfter(offer.ByteCount).Should().Be(new LogIndex(5));
        _outbox.KeepLogAfter(offer.ByteCount + 1).Should().BeNull();
        _outbox.Sweep();
        _snapshots.GetDirectories().Should().BeEmpty();
        (await FetchPieceAsync(offer.Id, 0)).Should().BeEmpty("its receiver must ask for a newer one");
        WriteUpTo(7);
        (await OfferAsync(3)).Index.Should().Be(new LogIndex(7));
    }

    [Fact]
    public async Task Snapshots_of_one_database_exist_next_to_that_of_all_and_keep_no_log()
    {
        var one = await OfferAsync(3, "other");
        (one.Database, one.Parts.Single().Name, Kept()).Should().Be(("other", "other", null));

        var all = await OfferAsync(3);

        SHA256.HashData(await FetchAsync(one)).Should().Equal(one.Sha256.ToArray());
        SHA256.HashData(await FetchAsync(all)).Should().Equal(all.Sha256.ToArray());
    }

    [Fact]
    public async Task Failed_snapshots_are_reported_and_leave_no_files()
    {
        _logBase = new(6);

        await _outbox.OfferAsync(_peer, new(new(3)));

        _sent.Should().BeEmpty();
        _problems.Should().ContainSingle();
        _snapshots.GetDirectories().Should().BeEmpty();
        Kept().Should().BeNull();
        _logBase = LogIndex.Zero;
        (await OfferAsync(3)).Index.Should().Be(new LogIndex(5));
    }

    [Fact]
    public async Task Snapshot_transfers_recover_after_a_folder_becomes_writable()
    {
        _snapshots.Delete();
        await File.WriteAllTextAsync(_snapshots.FullName, "in the way");
        await _outbox.OfferAsync(_peer, new(new(3)));
        _problems.Should().ContainSingle();
        File.Delete(_snapshots.FullName);
        _snapshots.Create();
        (await OfferAsync(3)).Index.Should().Be(new LogIndex(5));
    }

    [Fact]
    public async Task Outgoing_snapshots_of_an_earlier_process_are_deleted()
    {
        await OfferAsync(3);
        _snapshots.CreateSubdirectory("incoming-1");
        _outbox.Clear();
        _snapshots.GetDirectories().Select(f => f.Name).Should().Equal("incoming-1");
    }

    private LogIndex? Kept() => _outbox.KeepLogAfter(logBytes: 0);

    private void WriteUpTo(long index)
    {
        for (var next = _position.Applied.Value + 1; next <= index; next++)
        {
            if (next == 2)
            {
                _databases.Lead(new(next, 0, 0), [new() { Operation = new CreateDatabaseOperation("other", IfNotExists: false) }]);
            }
            else
            {
                _databases.Bootstrap(next, new(Guid.NewGuid(), SqliteLibrary.Bundled.Fingerprint));
            }

            _position.Dispatch(new(next));
        }
    }

    private async Task<SnapshotOffer> OfferAsync(long minIndex, string? database = null)
    {
        await _outbox.OfferAsync(_peer, new(new(minIndex), database));
        _sent.TryDequeue(out var message).Should().BeTrue(string.Join('\n', _problems));
        return message.Should().BeOfType<SnapshotOffer>().Subject;
    }

    private async Task<byte[]> FetchPieceAsync(ulong id, long offset)
    {
        await _outbox.SendChunkAsync(_peer, new(id, offset));
        _sent.TryDequeue(out var message).Should().BeTrue();
        return message.Should().BeOfType<SnapshotChunk>().Which.Bytes.ToArray();
    }

    private async Task<byte[]> FetchAsync(SnapshotOffer offer)
    {
        var content = new List<byte>();
        while (content.Count < offer.ByteCount)
        {
            content.AddRange(await FetchPieceAsync(offer.Id, content.Count));
        }

        return [.. content];
    }
}
