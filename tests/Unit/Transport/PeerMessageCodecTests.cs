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
    public void Commit_keeps_its_journal_and_a_group_of_release_0_7_is_recognized()
    {
        var (random, id) = (new RandomCommands(9), Guid.AllBitsSet);
        var statement = new Statement("SELECT 1", StatementParameters.None);
        JournalStep[] steps =
        [
            new(statement, UInt128.MaxValue, Logged: null, ContinuesRowid: false),
            new(statement, 1, statement, ContinuesRowid: true),
            new(statement, Digest: null, TransactionContext.Failed with { Counters = new(1, 2) }, ContinuesRowid: false),
        ];
        var rules = new TransactionRules { WithoutForeignKeys = true, HidesIds = true };
        var commit = new CommitRequest(new(id, 6, ulong.MaxValue), rules, steps, new(3, 4), 5, 20) { Lock = id, Master = 2 };
        var single = Encode([new ForwardedWrite(new(1), 1, 100, 0, new() { Interactive = new(id), Commit = commit })]);

        // Each commit ends with whether its node keeps the lock, and with its optional predecessor.
        byte[] group = [52, 2, .. single[2..^2], 1, 0, .. single[2..^2], 1, 1, .. id.ToByteArray()];
        var copies = PeerMessageCodec
            .ReadAll([.. single, .. group], _from, _to)
            .Select(copy => ((ForwardedWrite)copy).Command.Commit!)
            .ToList();

        single.Should().StartWith([52, 1]).And.EndWith([0, 0]);
        copies.Select(copy => copy with { Steps = steps }).Should().Equal(commit, commit, commit with { HasSeenUncommitted = true });
        copies[0].Steps.Select(Describe).Should().Equal(steps.Select(Describe));
        for (var i = 0; i < 2000; i++)
        {
            var bytes = random.Damage([.. group]);
            CodecTests.OnlyInvalidData(() => PeerMessageCodec.ReadAll(bytes, _from, _to), bytes);
        }

        static string Describe(JournalStep step) =>
            $"{step.Statement.Sql} {step.Digest} {step.Logged?.Sql ?? "read"} {step.Logged?.Counters} {step.ContinuesRowid}";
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
    public void Damaged_frames_cause_no_other_exception_than_invalid_data()
    {
        var random = new RandomCommands(6);
        for (var i = 0; i < 40_000; i++)
        {
            var bytes = random.Damage(Encode([Message(random, i % Kinds), Message(random, random.Next(Kinds))]));
            CodecTests.OnlyInvalidData(() => PeerMessageCodec.ReadAll(bytes, _from, _to), bytes);
        }
    }

    [Fact]
    public void Random_bytes_cause_no_other_exception_than_invalid_data()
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
    public void The_oldest_peer_knows_all_messages()
    {
        var random = new RandomCommands(8);
        var messages = Enumerable.Range(0, 20 * Kinds).Select(i => Message(random, i % Kinds));

        var kinds = messages.Select(m => (int)Encode([m])[0]);

        int[] known = [.. Enumerable.Range(1, 11), 15, 16, .. Enumerable.Range(20, 8), 30, 31, 35, 36, 37, 40, 41, 50, 51, 52];
        kinds.Should().BeSubsetOf(known, "a new kind needs a gate (docs/design/upgrades.md)");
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

        Guid Uuid() => new(random.Bytes(16));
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
            23 when Bool() => new LockRequest(term, Uuid(), (LockAction)(3 + random.Next(3))) { Holder = Uuid(), Count = random.Next(9) },
            23 => new LockRequest(term, Uuid(), Bool() ? LockAction.Acquire : LockAction.Resume)
            {
                RemainingMs = random.Next(10_000),
                Target = new(
                    random.Text(),
                    Caller(),
                    Bool() ? null : random.Next(1000),
                    Bool() ? null : new(Uuid(), Term(), random.Next(1000))
                ),
            },
            24 when Bool() => new LockReply(term, Uuid(), new(Index(), random.Long())) { IsQuestion = Bool(), IsAwaited = Bool() },
            24 => new LockReply(term, Uuid(), null, new(FailureCode.Busy, random.Text(), 517)),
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
                IsBehind = Bool(),
            },
        };

        Caller Caller() =>
            new(Bool() ? null : random.Text(), Bool() ? null : random.Text())
            {
                TokenId = Bool() ? null : random.Text(),
                Role = random.Role(),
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
