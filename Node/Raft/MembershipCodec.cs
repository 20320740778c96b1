using System.Buffers.Binary;
using System.Text;

namespace DistDb.Node.Raft;

/// <summary>
/// Encodes configuration entries. They are stored as long as the log, so the format must never change. Integers are little endian.
/// <code>
/// count: 4 bytes, count x member, count: 4 bytes, count x removed
/// member    id: 4 bytes, role: byte, log id: 8 bytes, length: 4 bytes, address: length bytes of UTF-8
/// role      0 learner, 1 voter, 2 voter in a configuration that announces a change
/// removed   id: 4 bytes, log id: 8 bytes
/// </code>
/// </summary>
internal static class MembershipCodec
{
    private const byte Learner = 0;
    private const byte Voter = 1;
    private const byte VoterBeforeChange = 2;

    public static byte[] Encode(Membership membership)
    {
        var bytes = new List<byte>();
        var voter = membership.AnnouncesChange ? VoterBeforeChange : Voter;
        WriteInt32(bytes, membership.Members.Count);
        foreach (var member in membership.Members)
        {
            WriteInt32(bytes, member.Id.Value);
            bytes.Add(member.IsVoter ? voter : Learner);
            WriteUInt64(bytes, member.LogId);
            var address = Encoding.UTF8.GetBytes(member.Address);
            WriteInt32(bytes, address.Length);
            bytes.AddRange(address);
        }

        WriteInt32(bytes, membership.Removed.Count);
        foreach (var (id, logId) in membership.Removed)
        {
            WriteInt32(bytes, id.Value);
            WriteUInt64(bytes, logId);
        }

        return [.. bytes];
    }

    /// <exception cref="FormatException">The bytes are damaged.</exception>
    public static Membership Decode(ReadOnlySpan<byte> bytes)
    {
        var members = new Member[ReadCount(ref bytes)];
        var announcesChange = false;
        for (var i = 0; i < members.Length; i++)
        {
            var id = new NodeId(BinaryPrimitives.ReadInt32LittleEndian(Take(ref bytes, 4)));
            var role = Take(ref bytes, 1)[0];
            announcesChange |= role == VoterBeforeChange;
            var logId = BinaryPrimitives.ReadUInt64LittleEndian(Take(ref bytes, 8));
            members[i] = new(id, role != Learner, logId, Encoding.UTF8.GetString(Take(ref bytes, ReadCount(ref bytes))));
        }

        var removed = new KeyValuePair<NodeId, ulong>[ReadCount(ref bytes)];
        for (var i = 0; i < removed.Length; i++)
        {
            var id = new NodeId(BinaryPrimitives.ReadInt32LittleEndian(Take(ref bytes, 4)));
            removed[i] = new(id, BinaryPrimitives.ReadUInt64LittleEndian(Take(ref bytes, 8)));
        }

        if (!bytes.IsEmpty)
        {
            throw new FormatException("A configuration entry has extra bytes at its end.");
        }

        try
        {
            return new Membership(members, removed).WithAnnouncement(announcesChange);
        }
        catch (ArgumentException e)
        {
            throw new FormatException("A configuration entry contains a node twice.", e);
        }
    }

    public static bool CanDecode(ReadOnlySpan<byte> bytes)
    {
        try
        {
            Decode(bytes);
            return true;
        }
        catch (FormatException)
        {
            return false;
        }
    }

    private static void WriteInt32(List<byte> bytes, int value)
    {
        Span<byte> buffer = stackalloc byte[4];
        BinaryPrimitives.WriteInt32LittleEndian(buffer, value);
        bytes.AddRange(buffer);
    }

    private static void WriteUInt64(List<byte> bytes, ulong value)
    {
        Span<byte> buffer = stackalloc byte[8];
        BinaryPrimitives.WriteUInt64LittleEndian(buffer, value);
        bytes.AddRange(buffer);
    }

    /// <summary>Reads a count of items that take at least one byte each.</summary>
    private static int ReadCount(ref ReadOnlySpan<byte> bytes)
    {
        var count = BinaryPrimitives.ReadInt32LittleEndian(Take(ref bytes, 4));
        return count >= 0 && count <= bytes.Length
            ? count
            : throw new FormatException($"The count {count} exceeds the remaining {bytes.Length} bytes.");
    }

    private static ReadOnlySpan<byte> Take(ref ReadOnlySpan<byte> bytes, int count)
    {
        if (count > bytes.Length)
        {
            throw new FormatException($"{count} bytes are required, but only {bytes.Length} remain.");
        }

        var taken = bytes[..count];
        bytes = bytes[count..];
        return taken;
    }
}
