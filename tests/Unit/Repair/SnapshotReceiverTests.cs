using System.Collections.Concurrent;
using DistDb.Node.Cluster;
using DistDb.Node.Raft;
using DistDb.Node.Repair.Snapshots;
using DistDb.Node.Transport;
using Microsoft.Extensions.Time.Testing;

namespace DistDb.Tests.Unit.Repair;

/// <summary>Receiving a snapshot, with and without failures. The test is the sender.</summary>
public sealed class SnapshotReceiverTests : IDisposable
{
    private const int ChunkCount = 6;

    private static readonly NodeId _sender = new(2);

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-inbox-");
    private readonly ConcurrentQueue<PeerMessage> _sent = new();
    private readonly BlockingCollection<ReceivedSnapshot> _received = [];
    private readonly BlockingCollection<string> _problems = [];
    private readonly FakeTimeProvider _time = new();
    private readonly byte[] _content = new byte[((ChunkCount - 1) * SnapshotChunk.BytesMax) + 1000];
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
    public void Transfers_that_are_given_up_leave_no_files()
    {
        _folder.CreateSubdirectory("incoming-of-an-earlier-process");
        using (var inbox = Open())
        {
            inbox.Clear();
            inbox.OnOffer(_sender, Offer(1));
            inbox.OnChunk(_sender, Chunk(1, 0));
            _folder.GetDirectories().Should().ContainSingle();
        }

        _folder.GetDirectories().Should().BeEmpty();
    }

    [Fact]
    public void Unexpected_snapshot_chunks_are_ignored()
    {
        using var inbox = Open();
        inbox.OnOffer(_sender, Offer(1));
        inbox.OnChunk(_sender, Chunk(1, 1));
        inbox.OnChunk(_sender, Chunk(1, 0) with { Offset = _content.Length });
        inbox.OnChunk(_sender, Chunk(1, ChunkCount - 1));
        inbox.OnChunk(new(3), Chunk(1, 0));
        inbox.OnChunk(_sender, Chunk(7, 0));
        inbox.OnOffer(new(3), Offer(8));
        inbox.Progress.Should().Be(("main", 0L, (long)_content.Length));
        Answer(inbox, 1);
        inbox.OnChunk(_sender, Chunk(1, 0));
        Content(Received()).Should().Equal(_content);
    }

    [Fact]
    public void Damaged_snapshots_are_deleted_and_fetched_again()
    {
        using var inbox = Open();
        inbox.OnOffer(_sender, Offer(1));
        inbox.OnChunk(_sender, new(1, 0, new byte[SnapshotChunk.BytesMax]));
        Answer(inbox, 1);
        Problem().Should().Contain("damaged");

        Until(() => WantsLater(inbox), "the inbox is free again");
        _folder.GetDirectories().Should().BeEmpty();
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
        inbox.OnChunk(_sender, new(1, 1, default));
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
                if (count++ % 3 != 0 && message is SnapshotChunkRequest { Number: >= 0 and < ChunkCount and var number })
                {
                    inbox.OnChunk(_sender, Chunk(1, number));
                }
            }

            _time.Advance(TimeSpan.FromSeconds(1));
            inbox.Sweep();
        }

        Content(Received()).Should().Equal(_content);
    }

    [Fact]
    public void Snapshot_transfers_begin_again_with_another_sender_after_a_timeout()
    {
        using var inbox = Open();
        inbox.OnOffer(_sender, Offer(1));
        inbox.OnChunk(_sender, Chunk(1, 0));
        _time.Advance(TimeSpan.FromSeconds(9));
        Wants(inbox).Should().BeFalse("it may come back");
        _time.Advance(TimeSpan.FromSeconds(2));
        Wants(inbox).Should().BeTrue();
        inbox.OnOffer(new(3), Offer(4));
        _sent.OfType<SnapshotChunkRequest>().Should().Contain(new SnapshotChunkRequest(4, 0));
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
                inbox.Want(_sender, new(new(10), "main"));
            }

            _sent.Should().BeEmpty();
        }
    }

    [Fact]
    public void A_silent_transfer_ends_even_if_no_other_sender_is_asked()
    {
        using var inbox = Open();
        inbox.OnOffer(_sender, Offer(1));

        _time.Advance(TimeSpan.FromMinutes(2));
        inbox.Sweep();

        inbox.Progress.Should().BeNull();
    }

    [Fact]
    public void The_cluster_file_comes_before_a_database()
    {
        using var inbox = Open();
        inbox.OnOffer(_sender, Offer(1));
        _sent.Clear();

        inbox.Want(_sender, new(new(10)));

        _sent.Should().Equal(new SnapshotChunkRequest(1, -1), new SnapshotRequest(new(10)));
        inbox.Progress.Should().BeNull();
    }

    [Fact]
    public void An_offer_cannot_name_a_file_in_another_folder()
    {
        using var inbox = Open();
        inbox.OnOffer(_sender, Offer(1) with { Database = "../main" });
        Problem().Should().Contain("invalid database name");
        inbox.Progress.Should().BeNull();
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

    private SnapshotReceiver Open()
    {
        var receiver = new SnapshotReceiver(
            _folder.FullName,
            (_, message) => _sent.Enqueue(message),
            _ => _partCount,
            _ => true,
            _problems.Add,
            new(_time)
        );
        receiver.Received += _received.Add;
        return receiver;
    }

    private SnapshotOffer Offer(ulong id) => new(id, "main", new(20), new(3), new(3), _content.Length);

    private static byte[] Content(ReceivedSnapshot snapshot) => File.ReadAllBytes(snapshot.Path);

    /// <summary>The beginning of the file comes last, as from SQLite.</summary>
    private SnapshotChunk Chunk(ulong id, long number)
    {
        var chunks = _content
            .Chunk(SnapshotChunk.BytesMax)
            .Select((bytes, i) => new SnapshotChunk(id, (i + ChunkCount - 1) % ChunkCount, bytes) { Offset = i * SnapshotChunk.BytesMax })
            .OrderBy(chunk => chunk.Number)
            .ToList();
        using var hash = new SnapshotHash();
        chunks.ForEach(hash.Add);
        return chunks[(int)number] with { Sha256 = number == ChunkCount - 1 ? hash.ToArray() : default };
    }

    /// <summary>Sends the requested chunks until there are no more requests.</summary>
    private void Answer(SnapshotReceiver inbox, ulong id)
    {
        while (_sent.TryDequeue(out var message))
        {
            if (message is SnapshotChunkRequest { Number: >= 0 and < ChunkCount and var number })
            {
                inbox.OnChunk(_sender, Chunk(id, number));
            }
        }
    }

    private bool Wants(SnapshotReceiver inbox)
    {
        _sent.Clear();
        inbox.Want(_sender, new(new(10), "main"));
        return !_sent.IsEmpty;
    }

    private bool WantsLater(SnapshotReceiver inbox)
    {
        _time.Advance(TimeSpan.FromSeconds(1));
        return Wants(inbox);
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
