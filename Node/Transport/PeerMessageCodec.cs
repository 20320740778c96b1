using System.Diagnostics;
using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Raft;

namespace DistDb.Node.Transport;

/// <summary>
/// Encodes the messages between nodes. A frame contains one or more messages, each beginning with its <see cref="MessageKind"/>. Raft
/// messages are encoded without sender and receiver, which are known from the connection. Integers are encoded by <see cref="WireWriter"/>.
/// <code>
///  1 RequestVote            term last-index last-term transfer:bool
///  2 RequestVoteResponse    term log-id:8 bytes granted:bool commit-index commit-term
///  3 PreVote                term last-index last-term
///  4 PreVoteResponse        term log-id:8 bytes granted:bool commit-index commit-term
///  5 AppendEntries          term prev-index prev-term commit read-round wants-answer:bool count count x (term kind:byte data:bytes)
///  6 AppendEntriesAccepted  term log-id:8 bytes match read-round may-vote:bool is-full:bool
///  7 AppendEntriesRejected  term log-id:8 bytes prev-index hint-index hint-term read-round may-vote:bool
///  8 ReadIndexRequest       term context
///  9 ReadIndexResponse      term context index
/// 10 TimeoutNow             term
/// 11 InstallSnapshot        term base-index base-term read-round
/// 15 LeaseRequest           as 8, and asks for a lease
/// 16 LeaseResponse          as 9, and grants it
/// 20 ForwardedWrite         term oldest-pending remaining-ms result-bytes-max command token-id:optional text as-of (-1 for none)
///                           trace:bytes (empty, or trace-id:16 span-id:8 flags:1) is-detached:bool predecessor
/// 21 WriteRefused           write-id term failure
/// 22 WriteDuplicate         write-id term index results
/// 23 NodeReport             clock-ms trouble status:bytes free-bytes reserve-bytes is-stalled:bool applied-index
///                           suspects:texts committed-index last-index missing-count is-copying:bool
///                           count count x (database:text as-of since is-of-rejection:bool reason:text)
/// 24 SnapshotRequest        min-index database:text
/// 25 SnapshotOffer          id:8 bytes database:text index term made-in byte-count is-confirmed:bool count count x (name:text position)
///                           entry-bytes
/// 26 SnapshotChunkRequest   id:8 bytes number
/// 27 SnapshotChunk          id:8 bytes number bytes offset sha256:bytes
/// 30 ComparisonRequest      index database:optional text
/// 31 ComparisonReply        index stage:byte reports:bytes problem:optional text
/// 35 ComparisonEnd          index
/// 36 VerificationRequest    after
/// 37 VerificationNotice     result:bytes
/// 40 MembershipRequest      number kind:byte (1 join, 2 remove, 3 address) node [log-id:8 bytes address | address] caller
/// 41 MembershipRefused      number failure
///    failure                code:byte detail flags:byte (1 SQLite code, 2 statement, 4 result bytes, 8 counters, 16 address,
///                           32 the code is Internal, and was sent as SqlError)
///                           [SQLite code] [statement] [result bytes] [counters] [address]
///    caller                 client token token-id (each an optional text) role:byte
/// 50 LockRequest            term lock:16 bytes action:byte holder:16 bytes remaining-ms count
///                           [database caller as-of (-1 for none) has-claim:bool [lock:16 bytes term position predecessor:optional id]]
/// 51 LockReply              term lock:16 bytes is-granted:bool (position time-ms | failure) is-question:bool is-awaited:bool
/// 52 Commits                count count x (as 20, then journal)
///    journal                time-ms seed:8 bytes without-foreign-keys:bool hides-ids:bool hides-rowids:bool count count x step
///                           rows last-id position protocol master (-1 for none) lock:optional id keeps-lock:bool predecessor:optional id
///                           (only a commit group of release 0.7 has several journals, keeps its lock, or has a predecessor)
///    step                   flags:byte (1 digest, 2 logged, 4 failed, 8 continues rowid) statement [digest:16 bytes] [failed statement]
///    optional id            bool [16 bytes]
/// </code>
/// A released kind never changes. A new kind needs a gate in <see cref="ProtocolVersion"/>.
/// </summary>
internal static class PeerMessageCodec
{
    /// <summary>The size of an encoded W3C trace context, in bytes.</summary>
    private const int TraceBytes = 25;

    /// <summary>The maximum size of an encoded integer, in bytes.</summary>
    private const int IntegerBytesMax = 10;

    public static void Write(WireWriter writer, PeerMessage message)
    {
        switch (message)
        {
            case RaftPeerMessage { Message: var raft }:
                WriteRaft(writer, raft);
                break;
            case ForwardedWrite { Command.Commit: not null } m:
                writer.WriteByte((byte)MessageKind.Commits);
                WriteCommit(writer, m);
                break;
            case ForwardedWrite m:
                writer.WriteByte((byte)MessageKind.ForwardedWrite);
                WriteForwarded(writer, m);
                break;
            case WriteRefused m:
                writer.WriteByte((byte)MessageKind.WriteRefused);
                LogCommandCodec.WriteId(writer, m.Id);
                writer.WriteSigned(m.Term.Value);
                WriteFailure(writer, m.Failure);
                break;
            case WriteDuplicate m:
                writer.WriteByte((byte)MessageKind.WriteDuplicate);
                LogCommandCodec.WriteId(writer, m.Id);
                writer.WriteSigned(m.Term.Value);
                writer.WriteSigned(m.Index.Value);
                StatementResultCodec.Write(writer, m.Results);
                break;
            case NodeReport m:
                writer.WriteByte((byte)MessageKind.NodeReport);
                writer.WriteSigned(m.ClockMs);
                writer.WriteSigned(m.Trouble);
                writer.WriteBytes(m.Status.Span);
                writer.WriteSigned(m.Disk.FreeBytes);
                writer.WriteSigned(m.Disk.ReserveBytes);
                writer.WriteBool(m.Disk.IsStalled);
                writer.WriteSigned(m.Disk.Applied.Value);
                writer.WriteSigned(m.Disk.KeptBytes);
                writer.WriteTexts(m.Suspects);
                writer.WriteSigned(m.Holdings.Committed.Value);
                writer.WriteSigned(m.Holdings.Last.Value);
                writer.WriteSigned(m.Holdings.MissingCount);
                writer.WriteBool(m.IsCopying);
                writer.WriteBool(m.IsBehind);
                writer.WriteUnsigned((ulong)m.Marks.Count);
                foreach (var mark in m.Marks)
                {
                    writer.WriteText(mark.Database);
                    writer.WriteSigned(mark.AsOf.Value);
                    writer.WriteSigned(mark.Since.Value);
                    writer.WriteBool(mark.IsOfRejection);
                    writer.WriteText(mark.Reason);
                }

                break;
            case SnapshotRequest m:
                writer.WriteByte((byte)MessageKind.SnapshotRequest);
                writer.WriteSigned(m.MinIndex.Value);
                writer.WriteText(m.Database);
                break;
            case SnapshotOffer m:
                writer.WriteByte((byte)MessageKind.SnapshotOffer);
                writer.WriteFixed64(m.Id);
                writer.WriteText(m.Database);
                writer.WriteSigned(m.Index.Value);
                writer.WriteSigned(m.Term.Value);
                writer.WriteSigned(m.CreatedIn.Value);
                writer.WriteSigned(m.ByteCount);
                writer.WriteBool(m.IsConfirmed);
                writer.WriteUnsigned((ulong)m.Positions.Count);
                foreach (var (name, position) in m.Positions)
                {
                    writer.WriteText(name);
                    writer.WriteSigned(position);
                }

                writer.WriteSigned(m.EntryBytes);
                break;
            case SnapshotChunkRequest m:
                writer.WriteByte((byte)MessageKind.SnapshotChunkRequest);
                writer.WriteFixed64(m.Id);
                writer.WriteSigned(m.Number);
                break;
            case SnapshotChunk m:
                writer.WriteByte((byte)MessageKind.SnapshotChunk);
                writer.WriteFixed64(m.Id);
                writer.WriteSigned(m.Number);
                writer.WriteBytes(m.Bytes.Span);
                writer.WriteSigned(m.Offset);
                writer.WriteBytes(m.Sha256.Span);
                break;
            case LockRequest m:
                WriteLockRequest(writer, m);
                break;
            case LockReply m:
                WriteLockReply(writer, m);
                break;
            case ComparisonRequest m:
                writer.WriteByte((byte)MessageKind.ComparisonRequest);
                writer.WriteSigned(m.Index.Value);
                writer.WriteOptionalText(m.Database);
                break;
            case ComparisonReply m:
                writer.WriteByte((byte)MessageKind.ComparisonReply);
                writer.WriteSigned(m.Index.Value);
                writer.WriteByte((byte)m.Stage);
                writer.WriteBytes(m.Reports.Span);
                writer.WriteOptionalText(m.Problem);
                break;
            case ComparisonEnd m:
                writer.WriteByte((byte)MessageKind.ComparisonEnd);
                writer.WriteSigned(m.Index.Value);
                break;
            case VerificationRequest m:
                writer.WriteByte((byte)MessageKind.VerificationRequest);
                writer.WriteSigned(m.After.Value);
                break;
            case VerificationNotice m:
                writer.WriteByte((byte)MessageKind.VerificationNotice);
                writer.WriteBytes(m.Result.Span);
                break;
            case MembershipRequest m:
                writer.WriteByte((byte)MessageKind.MembershipRequest);
                writer.WriteSigned(m.Number);
                WriteChange(writer, m.Change);
                WriteCaller(writer, m.Caller);
                break;
            case MembershipRefused m:
                writer.WriteByte((byte)MessageKind.MembershipRefused);
                writer.WriteSigned(m.Number);
                WriteFailure(writer, m.Failure);
                break;
            default:
                throw new ArgumentException($"No layout for {message.GetType().Name}.", nameof(message));
        }
    }

    /// <summary>Reads all messages of a frame.</summary>
    /// <exception cref="InvalidDataException">The bytes are damaged, or of a newer version.</exception>
    public static List<PeerMessage> ReadAll(ReadOnlySpan<byte> frame, NodeId from, NodeId to)
    {
        var reader = new WireReader(frame);
        var messages = new List<PeerMessage>();
        while (!reader.AtEnd)
        {
            var kind = (MessageKind)reader.ReadByte();
            for (var count = kind == MessageKind.Commits ? reader.ReadCount() : 1; count > 0; count--)
            {
                messages.Add(Read(kind, ref reader, from, to));
            }
        }

        return messages;
    }

    /// <summary>The term of the <see cref="AppendEntries"/> that an incomplete frame begins with; null for other messages.</summary>
    /// <exception cref="InvalidDataException">The bytes are damaged.</exception>
    public static Term? PeekEntriesTerm(ReadOnlySpan<byte> frame) =>
        frame is [(byte)MessageKind.AppendEntries, .. { Length: >= IntegerBytesMax } rest]
            ? new Term(new WireReader(rest).ReadSigned())
            : null;

    /// <summary>Whether an incomplete frame begins with a <see cref="SnapshotOffer"/> or <see cref="SnapshotChunk"/>.</summary>
    public static bool BeginsWithSnapshot(ReadOnlySpan<byte> frame) =>
        frame is [var kind, ..] && (MessageKind)kind is MessageKind.SnapshotOffer or MessageKind.SnapshotChunk;

    private static void WriteForwarded(WireWriter writer, ForwardedWrite write)
    {
        writer.WriteSigned(write.Term.Value);
        writer.WriteSigned(write.OldestPending);
        writer.WriteSigned(write.RemainingMs);
        writer.WriteSigned(write.ResultBytesMax);
        LogCommandCodec.WriteCommand(writer, write.Command);
        writer.WriteOptionalText(write.Command.TokenId);
        writer.WriteSigned(write.Command.AsOf ?? -1);
        WriteTrace(writer, write.Trace);
        writer.WriteByte((byte)((write.IsDetached ? 1 : 0) | (write.Command.RefusesLocalTime ? 2 : 0)));
        writer.WriteSigned(write.Predecessor);
    }

    private static ForwardedWrite ReadForwarded(ref WireReader reader)
    {
        var (term, oldest, remainingMs, resultBytesMax) = (
            reader.ReadSigned(),
            reader.ReadSigned(),
            reader.ReadInt32(),
            reader.ReadSigned()
        );
        var command = LogCommandCodec.ReadCommand(ref reader);
        var (tokenId, asOf, trace, flags) = (
            reader.ReadOptionalText(),
            ReadOptionalIndex(ref reader),
            ReadTrace(ref reader),
            reader.ReadByte()
        );
        command = command with { TokenId = tokenId, AsOf = asOf, RefusesLocalTime = (flags & 2) != 0 };
        return new(new(term), oldest, remainingMs, resultBytesMax, command, trace)
        {
            IsDetached = (flags & 1) != 0,
            Predecessor = reader.ReadSigned(),
        };
    }

    private static void WriteCommit(WireWriter writer, ForwardedWrite write)
    {
        var commit = write.Command.Commit!;
        writer.WriteUnsigned(1);
        WriteForwarded(writer, write);
        writer.WriteSigned(commit.Context.TimeMs);
        writer.WriteFixed64(commit.Context.Seed);
        writer.WriteBool(commit.Rules.WithoutForeignKeys);
        writer.WriteBool(commit.Rules.HidesIds);
        writer.WriteBool(commit.Rules.HidesRowids);
        writer.WriteList(commit.Steps, WriteStep);
        writer.WriteSigned(commit.Effect.RowsAffected);
        writer.WriteSigned(commit.Effect.LastInsertId);
        writer.WriteSigned(commit.Position);
        writer.WriteSigned(commit.Protocol);
        writer.WriteSigned(commit.Master ?? -1);
        WriteOptionalId(writer, commit.Lock);
        writer.WriteBool(false);
        WriteOptionalId(writer, null);
    }

    private static ForwardedWrite ReadCommit(ref WireReader reader)
    {
        var write = ReadForwarded(ref reader);
        var id = write.Command.Interactive?.Transaction ?? throw new InvalidDataException("A journal must belong to a commit.");
        var commit = new CommitRequest(
            new(id, reader.ReadSigned(), reader.ReadFixed64()),
            new()
            {
                WithoutForeignKeys = reader.ReadBool(),
                HidesIds = reader.ReadBool(),
                HidesRowids = reader.ReadBool(),
            },
            reader.ReadList(ReadStep),
            new(reader.ReadSigned(), reader.ReadSigned()),
            reader.ReadSigned(),
            reader.ReadInt32()
        )
        {
            Master = reader.ReadInt32() is >= 0 and var master ? master : null,
            Lock = ReadOptionalId(ref reader),
        };

        // A node of release 0.7 may ask to keep the lock. Ignoring that is safe, because the position of each commit is checked.
        _ = reader.ReadBool();
        commit = commit with { HasSeenUncommitted = ReadOptionalId(ref reader) is not null };
        return write with { Command = write.Command with { Commit = commit } };
    }

    private static void WriteStep(WireWriter writer, JournalStep step)
    {
        writer.WriteByte(
            (byte)((step.Digest is null ? 0 : 1) | (step.Logged is null ? 0 : 2) | (step.HasFailed ? 4 : 0) | (step.ContinuesRowid ? 8 : 0))
        );
        LogCommandCodec.WriteStatement(writer, step.Statement);
        if (step.Digest is { } digest)
        {
            writer.WriteFixed64((ulong)(digest >> 64));
            writer.WriteFixed64((ulong)digest);
        }

        if (step.HasFailed)
        {
            LogCommandCodec.WriteStatement(writer, step.Logged!);
        }
    }

    private static JournalStep ReadStep(ref WireReader reader)
    {
        var (has, statement) = (reader.ReadByte(), LogCommandCodec.ReadStatement(ref reader));
        UInt128? digest = (has & 1) != 0 ? new(reader.ReadFixed64(), reader.ReadFixed64()) : null;
        var logged = (has & 4) != 0 ? LogCommandCodec.ReadStatement(ref reader) : statement;
        return new(statement, digest, (has & 2) != 0 ? logged : null, ContinuesRowid: (has & 8) != 0);
    }

    private static void WriteLockRequest(WireWriter writer, LockRequest request)
    {
        writer.WriteByte((byte)MessageKind.LockRequest);
        writer.WriteSigned(request.Term.Value);
        writer.WriteRaw(request.Lock.ToByteArray());
        writer.WriteByte((byte)request.Action);
        writer.WriteRaw(request.Holder.ToByteArray());
        writer.WriteSigned(request.RemainingMs);
        writer.WriteSigned(request.Count);
        if (request.Target is var (database, caller, asOf, claim))
        {
            writer.WriteText(database);
            WriteCaller(writer, caller);
            writer.WriteSigned(asOf ?? -1);
            WriteClaim(writer, claim);
        }
    }

    private static LockRequest ReadLockRequest(ref WireReader reader)
    {
        var (term, id, action) = (new Term(reader.ReadSigned()), new Guid(reader.ReadRaw(16)), (LockAction)reader.ReadByte());
        return new(term, id, Enum.IsDefined(action) ? action : throw new InvalidDataException("A lock request has an unknown action."))
        {
            Holder = new(reader.ReadRaw(16)),
            RemainingMs = reader.ReadInt32(),
            Count = reader.ReadInt32(),
            Target = action is LockAction.Acquire or LockAction.Resume
                ? new(reader.ReadText(), ReadCaller(ref reader), ReadOptionalIndex(ref reader), ReadClaim(ref reader))
                : null,
        };
    }

    /// <summary>Writes a claim, or that there is none. Tickets contain claims too.</summary>
    internal static void WriteClaim(WireWriter writer, LockClaim? claim)
    {
        WriteOptionalId(writer, claim?.Lock);
        if (claim is not null)
        {
            writer.WriteSigned(claim.Term.Value);
            writer.WriteSigned(claim.Position);
            WriteOptionalId(writer, null);
        }
    }

    internal static LockClaim? ReadClaim(ref WireReader reader)
    {
        LockClaim? claim = ReadOptionalId(ref reader) is { } id ? new(id, new(reader.ReadSigned()), reader.ReadSigned()) : null;

        // Release 0.7 may name an uncommitted predecessor. The claim holds only without its rows, and a result that had them differs then.
        _ = claim is null ? null : ReadOptionalId(ref reader);
        return claim;
    }

    private static void WriteLockReply(WireWriter writer, LockReply reply)
    {
        writer.WriteByte((byte)MessageKind.LockReply);
        writer.WriteSigned(reply.Term.Value);
        writer.WriteRaw(reply.Lock.ToByteArray());
        writer.WriteBool(reply.Grant is not null);
        if (reply.Grant is var (position, timeMs))
        {
            writer.WriteSigned(position.Value);
            writer.WriteSigned(timeMs);
        }
        else
        {
            WriteFailure(writer, reply.Failure!);
        }

        writer.WriteBool(reply.IsQuestion);
        writer.WriteBool(reply.IsAwaited);
    }

    private static LockReply ReadLockReply(ref WireReader reader)
    {
        var (term, id) = (new Term(reader.ReadSigned()), new Guid(reader.ReadRaw(16)));
        LockGrant? grant = reader.ReadBool() ? new(ReadIndex(ref reader), reader.ReadSigned()) : null;
        return new(term, id, grant, grant is null ? ReadFailure(ref reader) : null)
        {
            IsQuestion = reader.ReadBool(),
            IsAwaited = reader.ReadBool(),
        };
    }

    private static void WriteOptionalId(WireWriter writer, Guid? id)
    {
        writer.WriteBool(id is not null);
        writer.WriteRaw(id?.ToByteArray() ?? []);
    }

    private static Guid? ReadOptionalId(ref WireReader reader) => reader.ReadBool() ? new(reader.ReadRaw(16)) : null;

    private static void WriteCaller(WireWriter writer, Caller caller)
    {
        writer.WriteOptionalText(caller.Client);
        writer.WriteOptionalText(caller.Token);
        writer.WriteOptionalText(caller.TokenId);
        writer.WriteByte((byte)caller.Role);
    }

    private static Caller ReadCaller(ref WireReader reader) =>
        new(reader.ReadOptionalText(), reader.ReadOptionalText())
        {
            TokenId = reader.ReadOptionalText(),
            Role = LogCommandCodec.ReadRole(ref reader),
        };

    private static long? ReadOptionalIndex(ref WireReader reader) => reader.ReadSigned() is >= 0 and var index ? index : null;

    private static void WriteTrace(WireWriter writer, ActivityContext trace)
    {
        Span<byte> bytes = stackalloc byte[TraceBytes];
        if (trace == default)
        {
            writer.WriteBytes([]);
            return;
        }

        trace.TraceId.CopyTo(bytes[..16]);
        trace.SpanId.CopyTo(bytes[16..24]);
        bytes[24] = (byte)trace.TraceFlags;
        writer.WriteBytes(bytes);
    }

    private static ActivityContext ReadTrace(ref WireReader reader) =>
        reader.ReadBytes() switch
        {
            [] => default,
            { Length: TraceBytes } bytes => new(
                ActivityTraceId.CreateFromBytes(bytes.AsSpan(0, 16)),
                ActivitySpanId.CreateFromBytes(bytes.AsSpan(16, 8)),
                (ActivityTraceFlags)bytes[24],
                isRemote: true
            ),
            var bytes => throw new InvalidDataException($"Invalid trace length of {bytes.Length} bytes."),
        };

    private static void WriteRaft(WireWriter writer, Message message)
    {
        void Begin(MessageKind kind)
        {
            writer.WriteByte((byte)kind);
            writer.WriteSigned(message.Term.Value);
            if (message is Answer { LogId: var logId })
            {
                writer.WriteFixed64(logId);
            }
        }

        switch (message)
        {
            case RequestVote m:
                Begin(MessageKind.RequestVote);
                writer.WriteSigned(m.LastLogIndex.Value);
                writer.WriteSigned(m.LastLogTerm.Value);
                writer.WriteBool(m.IsTransfer);
                break;
            case RequestVoteResponse m:
                Begin(MessageKind.RequestVoteResponse);
                writer.WriteBool(m.Granted);
                writer.WriteSigned(m.CommitIndex.Value);
                writer.WriteSigned(m.CommitTerm.Value);
                break;
            case PreVote m:
                Begin(MessageKind.PreVote);
                writer.WriteSigned(m.LastLogIndex.Value);
                writer.WriteSigned(m.LastLogTerm.Value);
                break;
            case PreVoteResponse m:
                Begin(MessageKind.PreVoteResponse);
                writer.WriteBool(m.Granted);
                writer.WriteSigned(m.CommitIndex.Value);
                writer.WriteSigned(m.CommitTerm.Value);
                break;
            case AppendEntries m:
                Begin(MessageKind.AppendEntries);
                writer.WriteSigned(m.PrevLogIndex.Value);
                writer.WriteSigned(m.PrevLogTerm.Value);
                writer.WriteSigned(m.LeaderCommit.Value);
                writer.WriteSigned(m.ReadRound);
                writer.WriteBool(m.WantsAnswer);
                writer.WriteList(m.Entries, WriteEntry);
                break;
            case AppendEntriesAccepted m:
                Begin(MessageKind.AppendEntriesAccepted);
                writer.WriteSigned(m.MatchIndex.Value);
                writer.WriteSigned(m.ReadRound);
                writer.WriteBool(m.MayVote);
                writer.WriteBool(m.IsFull);
                break;
            case AppendEntriesRejected m:
                Begin(MessageKind.AppendEntriesRejected);
                writer.WriteSigned(m.PrevLogIndex.Value);
                writer.WriteSigned(m.HintIndex.Value);
                writer.WriteSigned(m.HintTerm.Value);
                writer.WriteSigned(m.ReadRound);
                writer.WriteBool(m.MayVote);
                break;
            case ReadIndexRequest m:
                Begin(m.WantsLease ? MessageKind.LeaseRequest : MessageKind.ReadIndexRequest);
                writer.WriteSigned(m.Context);
                break;
            case ReadIndexResponse m:
                Begin(m.IsLease ? MessageKind.LeaseResponse : MessageKind.ReadIndexResponse);
                writer.WriteSigned(m.Context);
                writer.WriteSigned(m.Index.Value);
                break;
            case TimeoutNow:
                Begin(MessageKind.TimeoutNow);
                break;
            case InstallSnapshot m:
                Begin(MessageKind.InstallSnapshot);
                writer.WriteSigned(m.BaseIndex.Value);
                writer.WriteSigned(m.BaseTerm.Value);
                writer.WriteSigned(m.ReadRound);
                break;
            default:
                throw new ArgumentException($"No layout for {message.GetType().Name}.", nameof(message));
        }
    }

    private static PeerMessage Read(MessageKind kind, ref WireReader reader, NodeId from, NodeId to) =>
        kind switch
        {
            <= MessageKind.InstallSnapshot or MessageKind.LeaseRequest or MessageKind.LeaseResponse => new RaftPeerMessage(
                ReadRaft(kind, ref reader, from, to, new(reader.ReadSigned()))
            ),
            MessageKind.ForwardedWrite => ReadForwarded(ref reader),
            MessageKind.Commits => ReadCommit(ref reader),
            MessageKind.WriteRefused => new WriteRefused(
                LogCommandCodec.ReadId(ref reader),
                new(reader.ReadSigned()),
                ReadFailure(ref reader)
            ),
            MessageKind.WriteDuplicate => new WriteDuplicate(
                LogCommandCodec.ReadId(ref reader),
                new(reader.ReadSigned()),
                new(reader.ReadSigned()),
                StatementResultCodec.Read(ref reader)
            ),
            MessageKind.NodeReport => new NodeReport(
                reader.ReadSigned(),
                reader.ReadInt32(),
                reader.ReadBytes(),
                new(reader.ReadSigned(), reader.ReadSigned(), reader.ReadBool(), ReadIndex(ref reader), reader.ReadSigned())
            )
            {
                Suspects = reader.ReadTexts(),
                Holdings = new(ReadIndex(ref reader), ReadIndex(ref reader), reader.ReadInt32()),
                IsCopying = reader.ReadBool(),
                IsBehind = reader.ReadBool(),
                Marks = reader.ReadList(ReadMark),
            },
            MessageKind.SnapshotRequest => new SnapshotRequest(ReadIndex(ref reader), reader.ReadText()),
            MessageKind.SnapshotOffer => new SnapshotOffer(
                reader.ReadFixed64(),
                reader.ReadText(),
                ReadIndex(ref reader),
                new(reader.ReadSigned()),
                new(reader.ReadSigned()),
                ReadSnapshotBytes(ref reader)
            )
            {
                IsConfirmed = reader.ReadBool(),
                Positions = ReadPositions(ref reader),
                EntryBytes = ReadSnapshotBytes(ref reader, min: 0),
            },
            MessageKind.SnapshotChunkRequest => new SnapshotChunkRequest(reader.ReadFixed64(), reader.ReadSigned()),
            MessageKind.SnapshotChunk => new SnapshotChunk(reader.ReadFixed64(), reader.ReadSigned(), reader.ReadBytes())
            {
                Offset = reader.ReadSigned(),
                Sha256 = reader.ReadBytes(),
            },
            MessageKind.LockRequest => ReadLockRequest(ref reader),
            MessageKind.LockReply => ReadLockReply(ref reader),
            MessageKind.ComparisonRequest => new ComparisonRequest(ReadIndex(ref reader), reader.ReadOptionalText()),
            MessageKind.ComparisonReply => new ComparisonReply(ReadIndex(ref reader), (ComparisonStage)reader.ReadByte())
            {
                Reports = reader.ReadBytes(),
                Problem = reader.ReadOptionalText(),
            },
            MessageKind.ComparisonEnd => new ComparisonEnd(ReadIndex(ref reader)),
            MessageKind.VerificationRequest => new VerificationRequest(ReadIndex(ref reader)),
            MessageKind.VerificationNotice => new VerificationNotice(reader.ReadBytes()),
            MessageKind.MembershipRequest => new MembershipRequest(reader.ReadSigned(), ReadChange(ref reader))
            {
                Caller = ReadCaller(ref reader),
            },
            MessageKind.MembershipRefused => new MembershipRefused(reader.ReadSigned(), ReadFailure(ref reader)),
            _ => throw new InvalidDataException($"Unknown peer message kind {kind}."),
        };

    private static MarkReport ReadMark(ref WireReader reader) =>
        new(reader.ReadText(), ReadIndex(ref reader), ReadIndex(ref reader), reader.ReadBool(), reader.ReadText());

    private static Message ReadRaft(MessageKind kind, ref WireReader reader, NodeId from, NodeId to, Term term) =>
        kind switch
        {
            MessageKind.RequestVote => new RequestVote(from, to, term, ReadIndex(ref reader), new(reader.ReadSigned()), reader.ReadBool()),
            MessageKind.RequestVoteResponse => new RequestVoteResponse(
                from,
                to,
                term,
                reader.ReadFixed64(),
                reader.ReadBool(),
                ReadIndex(ref reader),
                new(reader.ReadSigned())
            ),
            MessageKind.PreVote => new PreVote(from, to, term, ReadIndex(ref reader), new(reader.ReadSigned())),
            MessageKind.PreVoteResponse => new PreVoteResponse(
                from,
                to,
                term,
                reader.ReadFixed64(),
                reader.ReadBool(),
                ReadIndex(ref reader),
                new(reader.ReadSigned())
            ),
            MessageKind.AppendEntries => ReadAppendEntries(ref reader, from, to, term),
            MessageKind.AppendEntriesAccepted => new AppendEntriesAccepted(
                from,
                to,
                term,
                reader.ReadFixed64(),
                ReadIndex(ref reader),
                reader.ReadSigned(),
                reader.ReadBool()
            )
            {
                IsFull = reader.ReadBool(),
            },
            MessageKind.AppendEntriesRejected => new AppendEntriesRejected(
                from,
                to,
                term,
                reader.ReadFixed64(),
                ReadIndex(ref reader),
                ReadIndex(ref reader),
                new(reader.ReadSigned()),
                reader.ReadSigned(),
                reader.ReadBool()
            ),
            MessageKind.ReadIndexRequest => new ReadIndexRequest(from, to, term, reader.ReadSigned()),
            MessageKind.ReadIndexResponse => new ReadIndexResponse(from, to, term, reader.ReadSigned(), ReadIndex(ref reader)),
            MessageKind.LeaseRequest => new ReadIndexRequest(from, to, term, reader.ReadSigned(), WantsLease: true),
            MessageKind.LeaseResponse => new ReadIndexResponse(from, to, term, reader.ReadSigned(), ReadIndex(ref reader), IsLease: true),
            MessageKind.TimeoutNow => new TimeoutNow(from, to, term),
            MessageKind.InstallSnapshot => new InstallSnapshot(
                from,
                to,
                term,
                ReadIndex(ref reader),
                new(reader.ReadSigned()),
                reader.ReadSigned()
            ),
            _ => throw new InvalidDataException($"Unknown Raft message kind {kind}."),
        };

    private static AppendEntries ReadAppendEntries(ref WireReader reader, NodeId from, NodeId to, Term term)
    {
        var prevLogIndex = ReadIndex(ref reader);
        var prevLogTerm = new Term(reader.ReadSigned());
        var commit = ReadIndex(ref reader);
        var readRound = reader.ReadSigned();
        var wantsAnswer = reader.ReadBool();
        return new(from, to, term, prevLogIndex, prevLogTerm, ReadEntries(ref reader, prevLogIndex), commit, readRound, wantsAnswer);
    }

    private static void WriteEntry(WireWriter writer, Entry entry)
    {
        writer.WriteSigned(entry.Term.Value);
        writer.WriteByte((byte)entry.Kind);
        writer.WriteBytes(entry.Data.Span);
    }

    private static Entry[] ReadEntries(ref WireReader reader, LogIndex prevLogIndex)
    {
        var entries = new Entry[reader.ReadCount()];
        for (var i = 0; i < entries.Length; i++)
        {
            entries[i] = new(prevLogIndex + i + 1, new(reader.ReadSigned()), (EntryKind)reader.ReadByte(), reader.ReadBytes());
        }

        return entries;
    }

    private static LogIndex ReadIndex(ref WireReader reader) => new(reader.ReadSigned());

    private static void WriteChange(WireWriter writer, MembershipChange change)
    {
        switch (change)
        {
            case JoinChange c:
                writer.WriteByte(1);
                writer.WriteSigned(c.Node.Value);
                writer.WriteFixed64(c.LogId);
                writer.WriteText(c.Address);
                break;
            case RemoveChange c:
                writer.WriteByte(2);
                writer.WriteSigned(c.Node.Value);
                break;
            case AddressChange c:
                writer.WriteByte(3);
                writer.WriteSigned(c.Node.Value);
                writer.WriteText(c.Address);
                break;
            default:
                throw new ArgumentException($"No layout for {change.GetType().Name}.", nameof(change));
        }
    }

    private static MembershipChange ReadChange(ref WireReader reader) =>
        reader.ReadByte() switch
        {
            1 => new JoinChange(new(reader.ReadInt32()), reader.ReadFixed64(), reader.ReadText()),
            2 => new RemoveChange(new(reader.ReadInt32())),
            3 => new AddressChange(new(reader.ReadInt32()), reader.ReadText()),
            var kind => throw new InvalidDataException($"Unknown membership change kind {kind}."),
        };

    private static void WriteFailure(WireWriter writer, Failure failure)
    {
        writer.WriteByte((byte)failure.ToCompatibleCode());
        writer.WriteText(failure.Detail);
        writer.WriteByte(
            (byte)(
                (failure.SqliteCode is null ? 0 : 1)
                | (failure.StatementIndex is null ? 0 : 2)
                | (failure.ResultBytes is null ? 0 : 4)
                | (failure.Counters is null ? 0 : 8)
                | (failure.Address is null ? 0 : 16)
                | (failure.Code == FailureCode.Internal ? 32 : 0)
            )
        );
        if (failure.SqliteCode is { } code)
        {
            writer.WriteSigned(code);
        }

        if (failure.StatementIndex is { } index)
        {
            writer.WriteSigned(index);
        }

        if (failure.ResultBytes is { } bytes)
        {
            writer.WriteSigned(bytes);
        }

        if (failure.Counters is { } counters)
        {
            writer.WriteCounters(counters);
        }

        if (failure.Address is { } address)
        {
            writer.WriteText(address);
        }
    }

    private static Failure ReadFailure(ref WireReader reader)
    {
        var code = (FailureCode)reader.ReadByte();
        var detail = reader.ReadText();
        var has = reader.ReadByte();
        code = (has & 32) != 0 ? FailureCode.Internal : code;
        return new(code, detail, (has & 1) != 0 ? reader.ReadInt32() : null, (has & 2) != 0 ? reader.ReadInt32() : null)
        {
            ResultBytes = (has & 4) != 0 ? reader.ReadSigned() : null,
            Counters = (has & 8) != 0 ? reader.ReadCounters() : null,
            Address = (has & 16) != 0 ? reader.ReadText() : null,
        };
    }

    /// <summary>More than SQLite's largest file (281 TB), but far from an overflow.</summary>
    private const long FileBytesMax = 1L << 49;

    private static SortedDictionary<string, long> ReadPositions(ref WireReader reader)
    {
        SortedDictionary<string, long> positions = new(StringComparer.Ordinal);
        for (var count = reader.ReadCount(); count > 0; count--)
        {
            positions[reader.ReadText()] = ReadIndex(ref reader).Value;
        }

        return positions;
    }

    private static long ReadSnapshotBytes(ref WireReader reader, long min = 1) =>
        reader.ReadSigned() is var count and <= FileBytesMax && count >= min
            ? count
            : throw new InvalidDataException("Invalid size of a snapshot.");
}
