using System.Buffers.Binary;
using System.IO.Hashing;
using DistDb.Node.Commands;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// Digest of a write's effect on one node, in 64 bits that nodes can compare: its position in the entry, whether it succeeded, and its row
/// count, last id and hash, or its error codes. Never 0, which means "as the leader recorded".
/// </summary>
internal static class EffectDigest
{
    private const byte Done = 0;

    public static ulong Of(int ordinal, WriteEffect effect) => Of(ordinal, Done, effect.RowsAffected, effect.LastInsertId, effect.Hash);

    public static ulong Of(int ordinal, Failure failure) => Of(ordinal, (byte)failure.Code, failure.SqliteCode ?? 0, 0);

    /// <summary>The digest of a replayed write; null if it had the effect that the leader recorded.</summary>
    public static ulong? OfDifference(int ordinal, WriteEffect recorded, WriteOutcome outcome) =>
        outcome switch
        {
            WriteOutcome.Succeeded { Effect: var effect } => effect == recorded ? null : Of(ordinal, effect),
            WriteOutcome.Failed { Failure: var failure } => Of(ordinal, failure),
            _ => throw new System.Diagnostics.UnreachableException(outcome.GetType().Name),
        };

    /// <summary>The digest of an entry whose commit SQLite has rejected with this extended result code.</summary>
    public static ulong OfRejectedCommit(int? sqliteCode) => Of(ordinal: 0, (byte)FailureCode.SqlError, sqliteCode ?? 0, 0);

    /// <summary>The digest of a file that is at another entry than the leader's was.</summary>
    public static ulong OfPosition(long index) => Of(ordinal: -1, Done, index, 0);

    /// <summary>The digest of an entry that a node cannot apply. It differs between nodes, so that a bug never gets a majority.</summary>
    public static ulong OfBug(int node) => Of(ordinal: -1, (byte)FailureCode.Internal, node, 0);

    /// <summary>The digest of a node's own result of a non-deterministic write, which no other node can claim to share.</summary>
    public static ulong OfOwnResult(int node) => Of(ordinal: -2, Done, node, 0);

    private static ulong Of(int ordinal, byte kind, long first, long second, ulong hash = 0)
    {
        Span<byte> bytes = stackalloc byte[21];
        BinaryPrimitives.WriteInt32LittleEndian(bytes, ordinal);
        bytes[4] = kind;
        BinaryPrimitives.WriteInt64LittleEndian(bytes[5..], first);
        BinaryPrimitives.WriteInt64LittleEndian(bytes[13..], second);

        // Archives store these digests, and nodes compare them, so the formula must not change.
        return Math.Max(1, XxHash3.HashToUInt64(bytes) ^ hash);
    }
}
