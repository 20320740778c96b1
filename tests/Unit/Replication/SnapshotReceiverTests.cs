using System.Collections.Concurrent;
using System.Security.Cryptography;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Snapshots;
using DistDb.Node.Transport;
using DistDb.Tests.Support;

namespace DistDb.Tests.Unit.Replication;

/// <summary>Receiving a snapshot, with and without failures. The test is the sender.</summary>
public sealed class SnapshotReceiverTests : IDisposable
{
    /// <summary>Ends in the middle of a chunk.</summary>
    private const int FirstPartBytes = SnapshotSender.ChunkBytes + 1000;

    private static readonly NodeId _sender = new(2);

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-inbox-");
    private readonly ConcurrentQueue<PeerMessage> _sent = new();
    private readonly BlockingCollection<ReceivedSnapshot> _received = [];
    private readonly BlockingCollection<string> _problems = [];
    private readonly ManualTime _time = new();
    private readonly byte[] _content = new byte[(5 * SnapshotSender.ChunkBytes) + 1000];
    private long _partCount;

    public SnapshotReceiverTests() => new Random(5).NextBytes(_content);

    public void Dispose()
    {
        _received.Dispose();
        _problems.Dispose();
        _folder.Delete(recursive: true);
    }

    [Fact]
    public void Snapshots_are_requested_once_and_fetched_in_chunks()
    {
        using var inbox = Open();
        inbox.Want(_sender, new(new(10)));
        inbox.Want(_sender, new(new(10)));
        _sent.Should().Equal(new SnapshotRequest(new(10)));
        _sent.Clear();

        inbox.OnOffer(_sender, Offer(1));
        _sent.Should().HaveCount(4, "the receiver sets the pace");
        Answer(inbox, 1);

        var snapshot = Received();
        Content(snapshot).Should().Equal(_content);
        (snapshot.Index, snapshot.Term).Should().Be((new LogIndex(20), new Term(3)));
    }

    [Fact]
    public void Snapshot_transfers_resume_after_a_restart()
    {
        using (var inbox = Open())
        {
            inbox.OnOffer(_sender, Offer(1));
            inbox.OnChunk(_sender, Chunk(1, 0));
            inbox.OnChunk(_sender, Chunk(1, SnapshotSender.ChunkBytes));
        }

        _sent.Clear();
        using var restarted = Open();
        restarted.OnOffer(new(3), Offer(9));
        _sent.OfType<SnapshotChunkRequest>().First().Should().Be(new SnapshotChunkRequest(9, 2 * SnapshotSender.ChunkBytes));
        Answer(restarted, 9, from: new(3));
        Content(Received()).Should().Equal(_content);
    }

    [Fact]
    public void A_transfer_resumes_at_a_file_that_a_power_failure_has_shortened()
    {
        using (var inbox = Open())
        {
            inbox.OnOffer(_sender, Offer(1));
            Answer(inbox, 1);
            File.WriteAllBytes(Path.Combine(Received().Folder, "alpha.db"), _content[..100]);
        }

        using var restarted = Open();
        restarted.OnOffer(_sender, Offer(2));
        Answer(restarted, 2);

        Content(Received()).Should().Equal(_content);
    }

    [Fact]
    public void Completely_received_snapshots_are_not_fetched_again_after_a_restart()
    {
        using (var inbox = Open())
        {
            inbox.OnOffer(_sender, Offer(1));
            Answer(inbox, 1);
            Received();
        }

        _sent.Clear();
        using var restarted = Open();
        restarted.OnOffer(_sender, Offer(2));

        Content(Received()).Should().Equal(_content);
        _sent.Should().BeEmpty();
    }

    [Fact]
    public void Unexpected_snapshot_chunks_are_ignored()
    {
        using var inbox = Open();
        inbox.OnOffer(_sender, Offer(1));
        inbox.OnChunk(_sender, Chunk(1, SnapshotSender.ChunkBytes));
        inbox.OnChunk(new(3), Chunk(1, 0));
        inbox.OnChunk(_sender, Chunk(7, 0));
        inbox.OnOffer(new(3), Offer(8));
        inbox.Progress.Should().Be((0L, (long)_content.Length));
        Answer(inbox, 1);
        inbox.OnChunk(_sender, Chunk(1, 0));
        Content(Received()).Should().Equal(_content);
    }

    [Fact]
    public void Damaged_snapshots_are_deleted_and_fetched_again()
    {
        using var inbox = Open();
        inbox.OnOffer(_sender, Offer(1));
        inbox.OnChunk(_sender, new(1, 0, new byte[SnapshotSender.ChunkBytes]));
        Answer(inbox, 1);
        Problem().Should().Contain("damaged");
        _folder.GetFiles().Should().BeEmpty();

        Until(() => Wants(inbox), "the inbox is free again");
        _sent.Clear();
        inbox.OnOffer(_sender, Offer(1));
        Answer(inbox, 1);
        Content(Received()).Should().Equal(_content);
    }

    [Fact]
    public void Snapshots_dropped_by_the_sender_are_requested_again()
    {
        using var inbox = Open();
        inbox.OnOffer(_sender, Offer(1));
        inbox.OnChunk(_sender, Chunk(1, 0));
        inbox.OnChunk(_sender, new(1, SnapshotSender.ChunkBytes, default));
        inbox.Progress.Should().BeNull();
        Wants(inbox).Should().BeTrue();
    }

    [Fact]
    public void Snapshot_transfers_recover_after_a_folder_becomes_writable()
    {
        _folder.Delete();
        File.WriteAllText(_folder.FullName, "in the way");
        using var inbox = Open();
        inbox.OnOffer(_sender, Offer(1));
        Problem().Should().Contain("free disk space");
        inbox.Progress.Should().BeNull();
        inbox.OnOffer(_sender, Offer(1));
        _problems.Should().BeEmpty("it was said a moment ago");
        _time.Advance(TimeSpan.FromMinutes(1));
        inbox.OnOffer(_sender, Offer(1));
        Problem().Should().Contain("free disk space");

        File.Delete(_folder.FullName);
        _folder.Create();
        inbox.OnOffer(_sender, Offer(1));
        Answer(inbox, 1);
        Content(Received()).Should().Equal(_content);
    }

    [Fact]
    public void A_different_snapshot_replaces_an_incomplete_one()
    {
        using (var inbox = Open())
        {
            inbox.OnOffer(_sender, Offer(1) with { Sha256 = new byte[32] });
            inbox.OnChunk(_sender, Chunk(1, 0));
        }

        using var restarted = Open();
        restarted.OnOffer(_sender, Offer(2));
        _folder.GetDirectories().Should().ContainSingle();
        Answer(restarted, 2);
        Content(Received()).Should().Equal(_content);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(2)]
    public void Lost_snapshot_chunks_are_requested_again(int phase)
    {
        using var inbox = Open();
        inbox.OnOffer(_sender, Offer(1));
        var count = phase;
        for (var round = 0; round < 20 && inbox.Progress is not null; round++)
        {
            while (_sent.TryDequeue(out var message))
            {
                if (count++ % 3 != 0)
                {
                    inbox.OnChunk(_sender, Chunk(1, ((SnapshotChunkRequest)message).Offset));
                }
            }

            _time.Advance(TimeSpan.FromSeconds(1));
            inbox.Sweep();
        }

        inbox.Progress.Should().BeNull("all of it has arrived");
        Content(Received()).Should().Equal(_content);
    }

    [Fact]
    public void Snapshot_chunks_with_a_wrong_length_are_ignored()
    {
        using var inbox = Open();
        inbox.OnOffer(_sender, Offer(1));
        inbox.OnChunk(_sender, new(1, 0, _content.AsMemory(0, 100)));
        inbox.OnChunk(_sender, new(1, 5, _content.AsMemory(5, SnapshotSender.ChunkBytes)));
        inbox.Progress.Should().Be((0L, (long)_content.Length));
        Answer(inbox, 1);
        Content(Received()).Should().Equal(_content);
    }

    [Fact]
    public void Snapshot_transfers_continue_with_another_sender_after_a_timeout()
    {
        using var inbox = Open();
        inbox.OnOffer(_sender, Offer(1));
        inbox.OnChunk(_sender, Chunk(1, 0));
        _time.Advance(TimeSpan.FromSeconds(9));
        Wants(inbox).Should().BeFalse("it may come back");
        _time.Advance(TimeSpan.FromSeconds(2));
        Wants(inbox).Should().BeTrue();
        inbox.OnOffer(new(3), Offer(4));
        _sent.OfType<SnapshotChunkRequest>().First().Should().Be(new SnapshotChunkRequest(4, SnapshotSender.ChunkBytes));
    }

    [Fact]
    public void Nothing_is_requested_again_while_an_offer_or_chunk_is_arriving()
    {
        using var inbox = Open();
        Wants(inbox).Should().BeTrue();
        ArriveSlowly();
        inbox.OnOffer(_sender, Offer(1));
        ArriveSlowly();

        _time.Advance(TimeSpan.FromSeconds(1));
        inbox.Sweep();
        _sent.Should().HaveCount(4, "nothing more arrives");

        void ArriveSlowly()
        {
            _sent.Clear();
            for (var second = 0; second < 30; second++)
            {
                _time.Advance(TimeSpan.FromSeconds(1));
                _partCount++;
                inbox.Sweep();
                inbox.Want(_sender, new(new(10)));
            }

            _sent.Should().BeEmpty();
        }
    }

    [Fact]
    public void A_chunk_may_span_many_databases()
    {
        const int PartBytes = 1000;
        using var inbox = Open();
        SnapshotPart[] parts = [.. _content.Chunk(PartBytes).Select((bytes, number) => new SnapshotPart($"d{number:D5}", bytes.Length))];
        inbox.OnOffer(_sender, Offer(1) with { Parts = parts });
        inbox.OnChunk(_sender, Chunk(1, 0));
        inbox.Progress.Should().Be(((long)SnapshotSender.ChunkBytes, (long)_content.Length));
    }

    [Fact]
    public void Lost_snapshot_requests_are_repeated()
    {
        using var inbox = Open();
        Wants(inbox).Should().BeTrue();
        Wants(inbox).Should().BeFalse();
        _time.Advance(TimeSpan.FromSeconds(1));
        Wants(inbox).Should().BeTrue();
    }

    [Fact]
    public void No_snapshot_is_requested_during_an_installation()
    {
        using var inbox = Open();
        inbox.OnOffer(_sender, Offer(1));
        Answer(inbox, 1);
        Received();
        Wants(inbox).Should().BeFalse();
        inbox.OnOffer(_sender, Offer(2));
        inbox.Progress.Should().BeNull();
        inbox.Finished();
        Wants(inbox).Should().BeTrue();
    }

    private SnapshotReceiver Open() =>
        new(_folder.FullName, (_, message) => _sent.Enqueue(message), _ => _partCount, _ => true, _received.Add, _problems.Add, new(_time));

    private SnapshotOffer Offer(ulong id) =>
        new(
            id,
            new(20),
            new(3),
            new(3),
            [new("alpha", FirstPartBytes), new("empty", 0), new("main", _content.Length - FirstPartBytes)],
            SHA256.HashData(_content)
        );

    private static byte[] Content(ReceivedSnapshot snapshot) =>
        [.. Directory.GetFiles(snapshot.Folder).Order().SelectMany(File.ReadAllBytes)];

    private SnapshotChunk Chunk(ulong id, long offset) =>
        new(id, offset, _content.AsMemory((int)offset, (int)Math.Min(SnapshotSender.ChunkBytes, _content.Length - offset)));

    /// <summary>Sends the requested chunks until there are no more requests.</summary>
    private void Answer(SnapshotReceiver inbox, ulong id, NodeId? from = null)
    {
        while (_sent.TryDequeue(out var message))
        {
            inbox.OnChunk(from ?? _sender, Chunk(id, ((SnapshotChunkRequest)message).Offset));
        }
    }

    private bool Wants(SnapshotReceiver inbox)
    {
        _sent.Clear();
        inbox.Want(_sender, new(new(10)));
        return !_sent.IsEmpty;
    }

    private ReceivedSnapshot Received()
    {
        _received.TryTake(out var snapshot, TimeSpan.FromSeconds(60)).Should().BeTrue();
        return snapshot!;
    }

    private string Problem()
    {
        _problems.TryTake(out var problem, TimeSpan.FromSeconds(60)).Should().BeTrue();
        return problem!;
    }

    private static void Until(Func<bool> condition, string what) =>
        SpinWait.SpinUntil(condition, TimeSpan.FromSeconds(60)).Should().BeTrue(what);
}
