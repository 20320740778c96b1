using System.Diagnostics;
using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Raft;
using DistDb.Node.Transport;
using DistDb.Tests.Support;
using DistDb.Tests.Unit.Commands;

namespace DistDb.Tests.Unit.Transport;

public sealed class PeerMessageCodecTests
{
    private static readonly NodeId _from = new(1);
    private static readonly NodeId _to = new(2);

    [Fact]
    public void All_peer_messages_survive_encoding_and_decoding()
    {
        var random = new RandomCommands(5);
        for (var i = 0; i < 200; i++)
        {
            PeerMessage[] messages = [.. Enumerable.Range(0, Kinds).Select(kind => Message(random, kind))];
            var bytes = Encode(messages);
            var read = PeerMessageCodec.ReadAll(bytes, _from, _to);
            read.Should().HaveCount(messages.Length);
            read.Select(m => m.GetType()).Should().Equal(messages.Select(m => m.GetType()));
            Encode(read).Should().Equal(bytes);
            foreach (var (message, copy) in messages.Zip(read))
            {
                AssertSame(copy, message);
            }
        }
    }

    [Fact]
    public void Resumptions_have_their_own_kinds()
    {
        var id = Guid.AllBitsSet;
        var point = new ResumePoint(new(5), new(id, 6, ulong.MaxValue), HasWriteLock: true, Master: 2, SpentMs: 7) { FollowsGroup = true };
        var work = new DelegatedWork([new(new("SELECT 1", StatementParameters.None), UInt128.MaxValue)], SpentMs: 8, Master: null);
        var reply = new TransactionReply(new(1), id, 1, IsOver: false, null, null) { Point = point };
        PeerMessage[] messages =
        [
            new TransactionRequest(new(1), id, 1, 100, new("main", Caller.Node, default, null), null) { Resumption = new(point, work, 9) },
            reply,
            reply with
            {
                Grant = new(new(4), point.Context),
            },
        ];

        messages.Select(message => (int)Encode([message])[0]).Should().Equal(46, 47, 47);
        PeerMessageCodec.ReadAll(Encode(messages), _from, _to).Skip(1).Should().Equal(messages.Skip(1));
        Encode(PeerMessageCodec.ReadAll(Encode(messages), _from, _to)).Should().Equal(Encode(messages));
    }

    [Fact]
    public void Group_of_commits_is_one_message()
    {
        var (random, first, second) = (new RandomCommands(9), Guid.AllBitsSet, new Guid($"{2:x32}"));
        var work = new DelegatedWork([new(new("SELECT 1", StatementParameters.None), UInt128.MaxValue)], SpentMs: 7, Master: null);
        var successor = new GroupPlace.Successor(first, first, new() { WithoutForeignKeys = true, HidesIds = true });
        var group = new ForwardedWrite(
            new(1),
            1,
            100,
            0,
            new() { Interactive = new(first), Group = new GroupPlace.First(first, 5, second) }
        )
        {
            Successors =
            [
                new(
                    new(1),
                    1,
                    200,
                    0,
                    new()
                    {
                        Interactive = new(second, 6, 7),
                        Delegated = work,
                        Group = successor,
                    }
                ),
            ],
        };

        var copy = (ForwardedWrite)PeerMessageCodec.ReadAll(Encode([group]), _from, _to).Single();

        Encode([group])[0].Should().Be(49);
        (copy.Command.Group, copy.Successors.Single().Command.Group).Should().Be((group.Command.Group, successor));
        Encode([copy]).Should().Equal(Encode([group]));
        for (var i = 0; i < 2000; i++)
        {
            var bytes = random.Damage(Encode([group]));
            CodecTests.OnlyInvalidData(() => PeerMessageCodec.ReadAll(bytes, _from, _to), bytes);
        }
    }

    [Fact]
    public void Messages_of_a_delegated_lock_have_their_own_kinds()
    {
        var (random, id) = (new RandomCommands(8), Guid.AllBitsSet);
        var work = new DelegatedWork([new(new("SELECT 1", StatementParameters.None), UInt128.MaxValue)], SpentMs: 7, Master: 2);
        PeerMessage[] messages =
        [
            new TransactionRequest(new(1), id, 1, 100, new("main", Caller.Node, default, null), null) { RequestsLock = true },
            new TransactionReply(new(1), id, 1, IsOver: false, null, null) { Grant = new(new(5), new(id, 6, ulong.MaxValue)) },
            new TransactionRequest(new(1), id, 2, 100, null, work.Statements[0].Statement) { Delegated = work },
            new ForwardedWrite(new(1), 1, 100, 0, new() { Interactive = new(id), Delegated = work with { Master = null } }),
        ];

        messages.Select(message => (int)Encode([message])[0]).Should().Equal(43, 44, 43, 42);
        messages.Should().OnlyContain(message => message.Protocol == ProtocolVersion.Oldest);
        Encode(PeerMessageCodec.ReadAll(Encode(messages), _from, _to)).Should().Equal(Encode(messages));
        for (var i = 0; i < 2000; i++)
        {
            var bytes = random.Damage(Encode(messages));
            CodecTests.OnlyInvalidData(() => PeerMessageCodec.ReadAll(bytes, _from, _to), bytes);
        }
    }

    [Fact]
    public void Internal_error_is_sent_as_an_SQL_error_with_a_flag()
    {
        var refused = new WriteRefused(new(1, 2, 3), new(4), new(FailureCode.Internal, "bug"));
        var bytes = Encode([refused]);
        PeerMessageCodec.ReadAll(bytes, _from, _to).Should().Equal(refused);

        bytes[^1] &= 31;
        bytes.Should().Equal(Encode([refused with { Failure = new(FailureCode.SqlError, "bug") }]));
    }

    [Fact]
    [Trait("Suite", "extended")]
    public void Damaged_frames_are_rejected_as_invalid_data()
    {
        var random = new RandomCommands(6);
        for (var i = 0; i < 40_000; i++)
        {
            var bytes = random.Damage(Encode([Message(random, i % Kinds), Message(random, random.Next(Kinds))]));
            CodecTests.OnlyInvalidData(() => PeerMessageCodec.ReadAll(bytes, _from, _to), bytes);
        }
    }

    [Fact]
    public void Random_bytes_are_rejected_as_invalid_data()
    {
        var random = new RandomCommands(7);
        for (var i = 0; i < 40_000; i++)
        {
            var bytes = random.Bytes(random.Next(60));
            CodecTests.OnlyInvalidData(() => PeerMessageCodec.ReadAll(bytes, _from, _to), bytes);
        }
    }

    [Theory]
    [InlineData(12)]
    [InlineData(13)]
    [InlineData(14)]
    public void Unused_kinds_are_rejected(byte kind) =>
        FluentActions
            .Invoking(() => PeerMessageCodec.ReadAll([kind, 2, 2], _from, _to))
            .Should()
            .Throw<InvalidDataException>()
            .WithMessage($"Unknown peer message kind {kind}.");

    [Fact]
    public void New_messages_declare_their_protocol_version()
    {
        var random = new RandomCommands(8);
        var messages = Enumerable.Range(0, 20 * Kinds).Select(i => Message(random, i % Kinds));

        var kinds = messages.Where(m => m.Protocol == ProtocolVersion.Oldest).Select(m => (int)Encode([m])[0]);

        int[] known = [.. Enumerable.Range(1, 11), 15, 16, .. Enumerable.Range(20, 19), .. Enumerable.Range(40, 10)];
        kinds.Should().BeSubsetOf(known, "the oldest peer knows only these");
    }

    private const int Kinds = 26;

    /// <summary>Compares lists separately, because record equality compares them by reference.</summary>
    private static void AssertSame(PeerMessage actual, PeerMessage expected)
    {
        switch (actual, expected)
        {
            case (RaftPeerMessage { Message: AppendEntries a }, RaftPeerMessage { Message: AppendEntries e }):
                (a with { Entries = [] }).Should().Be(e with { Entries = [] });
                a.Entries.Select(Describe).Should().Equal(e.Entries.Select(Describe));
                break;
            case (ForwardedWrite a, ForwardedWrite e):
                (a with { Command = e.Command }).Should().Be(e);
                a.Command.Should().BeEquivalentTo(e.Command, options => options.WithStrictOrdering().ComparingByValue<SqlValue>());
                break;
            case (WriteDuplicate a, WriteDuplicate e):
                (a with { Results = [] }).Should().Be(e with { Results = [] });
                a.Results.Should().BeEquivalentTo(e.Results, options => options.WithStrictOrdering().ComparingByValue<SqlValue>());
                break;
            case (SnapshotOffer a, SnapshotOffer e):
                (a with { Positions = e.Positions }).Should().Be(e);
                a.Positions.Should().Equal(e.Positions);
                break;
            case (SnapshotChunk a, SnapshotChunk e):
                (a with { Bytes = e.Bytes, Sha256 = e.Sha256 }).Should().Be(e);
                a.Sha256.ToArray().Should().Equal(e.Sha256.ToArray());
                a.Bytes.ToArray().Should().Equal(e.Bytes.ToArray());
                break;
            case (ComparisonReply a, ComparisonReply e):
                (a with { Reports = default }).Should().Be(e with { Reports = default });
                a.Reports.ToArray().Should().Equal(e.Reports.ToArray());
                break;
            case (VerificationNotice a, VerificationNotice e):
                a.Result.ToArray().Should().Equal(e.Result.ToArray());
                break;
            case (TransactionRequest or TransactionReply, TransactionRequest or TransactionReply):
                Encode([actual]).Should().Equal(Encode([expected]));
                break;
            case (NodeReport a, NodeReport e):
                (a with { Status = default, Suspects = e.Suspects, Marks = e.Marks }).Should().Be(e with { Status = default });
                a.Marks.Should().Equal(e.Marks);
                a.Suspects.Should().Equal(e.Suspects);
                a.Status.ToArray().Should().Equal(e.Status.ToArray());
                break;
            default:
                actual.Should().Be(expected);
                break;
        }

        static string Describe(Entry entry) => $"{entry.Index} {entry.Term} {entry.Kind} {Convert.ToHexString(entry.Data.Span)}";
    }

    private static byte[] Encode(IEnumerable<PeerMessage> messages)
    {
        var writer = new WireWriter();
        foreach (var message in messages)
        {
            PeerMessageCodec.Write(writer, message);
        }

        return writer.ToArray();
    }

    private static PeerMessage Message(RandomCommands random, int kind)
    {
        bool Bool() => random.Next(2) == 0;

        TransactionRules Rules() =>
            new()
            {
                WithoutForeignKeys = Bool(),
                MayTakeLong = Bool(),
                IsConcurrent = Bool(),
                LocksAtFirstWrite = Bool(),
                HidesIds = Bool(),
                HidesRowids = Bool(),
            };
        LogIndex Index() => new(random.Next(1000));
        Term Term() => new(random.Next(1000));
        WriteId Id() => new(random.Next(9), (ulong)random.Long(), random.Long());
        var term = Term();
        return kind switch
        {
            0 => new RaftPeerMessage(new RequestVote(_from, _to, term, Index(), Term(), Bool())),
            1 => new RaftPeerMessage(new RequestVoteResponse(_from, _to, term, (ulong)random.Long(), Bool(), Index(), new(random.Long()))),
            2 => new RaftPeerMessage(new PreVote(_from, _to, term, Index(), Term())),
            3 => new RaftPeerMessage(new PreVoteResponse(_from, _to, term, (ulong)random.Long(), Bool(), Index(), new(random.Long()))),
            4 => new RaftPeerMessage(Append()),
            5 => new RaftPeerMessage(
                new AppendEntriesAccepted(_from, _to, term, (ulong)random.Long(), Index(), random.Long(), Bool()) { IsFull = Bool() }
            ),
            6 => new RaftPeerMessage(
                new AppendEntriesRejected(_from, _to, term, (ulong)random.Long(), Index(), Index(), Term(), random.Long(), Bool())
            ),
            7 => new RaftPeerMessage(new ReadIndexRequest(_from, _to, term, random.Long(), random.Long() % 2 == 0)),
            8 => new RaftPeerMessage(new ReadIndexResponse(_from, _to, term, random.Long(), Index(), random.Long() % 2 == 0)),
            9 => new RaftPeerMessage(new TimeoutNow(_from, _to, term)),
            10 => new ForwardedWrite(
                term,
                random.Long(),
                random.Next(10_000),
                random.Long(),
                random.Command() with
                {
                    TokenId = Caller().TokenId,
                    AsOf = Bool() ? null : random.Next(1000),
                },
                random.Next(2) == 0
                    ? default
                    : new(ActivityTraceId.CreateRandom(), ActivitySpanId.CreateRandom(), ActivityTraceFlags.Recorded, isRemote: true)
            )
            {
                IsDetached = Bool(),
                Predecessor = random.Long(),
            },
            11 => new WriteRefused(
                Id(),
                term,
                new(FailureCode.Constraint, random.Text(), Bool() ? null : random.Next(5000), Bool() ? null : random.Next(9))
                {
                    Counters = Bool() ? null : new(Bool() ? null : random.Long(), Bool() ? null : random.Long()),
                }
            ),
            12 => new WriteDuplicate(Id(), term, Index(), random.Results()),
            13 => new RaftPeerMessage(new InstallSnapshot(_from, _to, term, Index(), new(random.Long()), random.Long())),
            14 => new SnapshotRequest(Index(), random.Text()),
            15 => new SnapshotOffer((ulong)random.Long(), random.Text(), Index(), term, Term(), 1 + random.Next(1000))
            {
                IsConfirmed = Bool(),
                EntryBytes = random.Next(2) * random.Next(1000),
                Positions = new Dictionary<string, long> { [random.Text()] = Index().Value },
            },
            16 => new SnapshotChunkRequest((ulong)random.Long(), random.Long()),
            17 => new SnapshotChunk((ulong)random.Long(), random.Long(), random.Bytes(random.Next(40)))
            {
                Offset = random.Long(),
                Sha256 = random.Bytes(32),
            },
            18 when Bool() => new ComparisonRequest(Index(), Bool() ? random.Text() : null),
            18 => new ComparisonReply(Index(), (ComparisonStage)random.Next(4))
            {
                Reports = random.Bytes(random.Next(40)),
                Problem = random.Text(),
            },
            19 => new VerificationRequest(Index()),
            20 => new VerificationNotice(random.Bytes(random.Next(40))),
            21 or 22 => new ComparisonEnd(Index()),
            23 => new TransactionRequest(
                term,
                new(random.Bytes(16)),
                random.Next(9),
                random.Next(10_000),
                Bool()
                    ? null
                    : new(random.Text(), Caller(), Rules(), Bool() ? null : random.Next(1000))
                    {
                        AsOf = Bool() ? null : random.Next(1000),
                        DurationMs = random.Next(1000),
                    },
                Bool() ? null
                    : random.Command().Statements is [var statement, ..] ? statement
                    : null
            )
            {
                IsKeepAlive = Bool(),
            },
            24 => new TransactionReply(
                term,
                new(random.Bytes(16)),
                random.Next(9),
                Bool(),
                Bool() ? null : new(random.Long(), random.Long(), Bool() ? null : Rows()),
                Bool() ? null : new(FailureCode.Busy, random.Text(), 517)
            ),
            _ => new NodeReport(
                random.Long(),
                random.Next(1000),
                random.Bytes(random.Next(40)),
                new(random.Long(), random.Long(), random.Next(2) == 0, new(random.Next(1000)))
            )
            {
                Suspects = [random.Text()],
                Holdings = new(Index(), Index(), random.Next(1000)),
                Marks = [new(random.Text(), Index(), Index(), Bool(), random.Text())],
                IsCopying = Bool(),
            },
        };

        Caller Caller() =>
            new(Bool() ? null : random.Text(), Bool() ? null : random.Text())
            {
                TokenId = Bool() ? null : random.Text(),
                Role = random.Role(),
            };

        RowSet Rows() =>
            new(
                [random.Text(), random.Text()],
                [random.Text(), random.Text()],
                [
                    [SqlValue.From(1), SqlValue.Null],
                ]
            )
            {
                Declared = [null, random.Text()],
            };

        AppendEntries Append()
        {
            var prev = Index();
            var entries = Enumerable
                .Range(1, random.Next(4))
                .Select(i => new Entry(prev + i, Term(), Bool() ? EntryKind.NoOp : EntryKind.Command, random.Bytes(random.Next(30))))
                .ToArray();
            return new(_from, _to, term, prev, Term(), entries, Index(), random.Long(), Bool());
        }
    }
}
