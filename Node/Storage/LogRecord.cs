using DistDb.Node.Raft;

namespace DistDb.Node.Storage;

/// <summary>
/// One atomic change of the Raft log. Numbers are little endian; the sizes are in bytes. A field after a false "has" is omitted.
/// <code>
/// record: clears entries (1), has state (1: 0 no, 1 yes, 2 with a commit index), state, entries up to the end
/// state:  node (4), log id (8), has cluster (1), cluster id (16), suspended (1), term (8), has vote (1), vote (4),
///         base index (8), base term (8), length of the membership (4), membership, commit index (8)
/// entry:  index (8), term (8), kind (1), length (4), data
/// </code>
/// </summary>
/// <param name="State">The new state; null if it is unchanged.</param>
/// <param name="Entries">Consecutive entries, which replace all from the first one's index on.</param>
/// <param name="ClearsEntries">Whether all earlier entries are deleted, even those after the base.</param>
internal readonly record struct LogRecord(LogState? State, IReadOnlyList<Entry> Entries, bool ClearsEntries = false)
{
    /// <summary>The bytes of an encoded entry before its data.</summary>
    public const int EntryHeaderBytes = 21;

    private const byte NoState = 0;
    private const byte StateWithCommitIndex = 2;

    public int EntriesBytes => Entries.Sum(e => EntryHeaderBytes + e.Data.Length);

    /// <summary>Reads the result of <see cref="Encode"/>, whose checksum was verified. The entries refer to the array.</summary>
    public static LogRecord Decode(byte[] bytes)
    {
        var stream = new MemoryStream(bytes);
        using var reader = new BinaryReader(stream);
        var clearsEntries = reader.ReadBoolean();
        var state = reader.ReadByte() is not NoState and var form ? ReadState(reader, form) : null;
        List<Entry> entries = [];
        while (stream.Position < bytes.Length)
        {
            var (index, term, kind, length) = (reader.ReadInt64(), reader.ReadInt64(), reader.ReadByte(), reader.ReadInt32());
            entries.Add(new(new(index), new(term), (EntryKind)kind, bytes.AsMemory((int)stream.Position, length)));
            stream.Position += length;
        }

        return new(state, entries, clearsEntries);
    }

    public ReadOnlyMemory<byte> Encode()
    {
        var stream = new MemoryStream(2 + EntriesBytes);
        using var writer = new BinaryWriter(stream);
        writer.Write(ClearsEntries);
        writer.Write(State is null ? NoState : StateWithCommitIndex);
        if (State is not null)
        {
            WriteState(writer, State);
        }

        foreach (var entry in Entries)
        {
            writer.Write(entry.Index.Value);
            writer.Write(entry.Term.Value);
            writer.Write((byte)entry.Kind);
            writer.Write(entry.Data.Length);
            writer.Write(entry.Data.Span);
        }

        return stream.GetBuffer().AsMemory(0, (int)stream.Length);
    }

    private static LogState ReadState(BinaryReader reader, byte form) =>
        new(
            Node: new(reader.ReadInt32()),
            LogId: reader.ReadUInt64(),
            ClusterId: reader.ReadBoolean() ? new Guid(reader.ReadBytes(16)) : null,
            IsVotingSuspended: reader.ReadBoolean(),
            HardState: new(new(reader.ReadInt64()), reader.ReadBoolean() ? new NodeId(reader.ReadInt32()) : null),
            BaseIndex: new(reader.ReadInt64()),
            BaseTerm: new(reader.ReadInt64()),
            BaseMembership: reader.ReadInt32() is > 0 and var length ? MembershipCodec.Decode(reader.ReadBytes(length)) : null,
            CommitIndex: new(form == StateWithCommitIndex ? reader.ReadInt64() : 0)
        );

    private static void WriteState(BinaryWriter writer, LogState state)
    {
        writer.Write(state.Node.Value);
        writer.Write(state.LogId);
        writer.Write(state.ClusterId is not null);
        writer.Write(state.ClusterId?.ToByteArray() ?? []);
        writer.Write(state.IsVotingSuspended);
        writer.Write(state.HardState.Term.Value);
        writer.Write(state.HardState.VotedFor is not null);
        if (state.HardState.VotedFor is { } vote)
        {
            writer.Write(vote.Value);
        }

        writer.Write(state.BaseIndex.Value);
        writer.Write(state.BaseTerm.Value);
        var membership = state.BaseMembership is null ? [] : MembershipCodec.Encode(state.BaseMembership);
        writer.Write(membership.Length);
        writer.Write(membership);
        writer.Write(state.CommitIndex.Value);
    }
}
