using System.Buffers.Binary;
using DistDb.Data.Core;
using DistDb.Node.Api.Sessions;
using DistDb.Node.Commands;
using DistDb.Node.Raft;

namespace DistDb.Node.Api.Hrana;

/// <summary>
/// The state of a stream between two requests, which its client keeps. Any node can continue the stream from it at any time
/// (docs/design/dotnet.md). It is signed for one database and one token.
/// <code>
/// 0   transaction: 1 byte
/// 1   settings: 1 byte
/// 2   whether rowid and changes have a value: 1 byte each
/// 4   flags: 1 byte (1 kept has a value, 4 stores a boundary)
/// 5   index: 8 bytes
/// 13  last inserted rowid: 8 bytes
/// 21  changes: 8 bytes
/// 29  creation of the database, or -1: 8 bytes
/// 37  kept: 24 bytes
/// 61  total changes: 8 bytes
/// </code>
/// </summary>
/// <param name="Index">The stream has seen no later entry of the log, and must not see an earlier state.</param>
/// <param name="Kept">Where the stream's open transaction and stored texts are; null if it has neither.</param>
internal sealed record Baton(SessionState Transaction, SessionSettings Settings, LogIndex Index, SessionCounters Counters, StreamId? Kept)
{
    private const int KeptOffset = 37;
    private const int TotalChangesOffset = KeptOffset + StreamId.Bytes;
    private const int Bytes = TotalChangesOffset + sizeof(long);

    /// <summary>The state of a new stream.</summary>
    public static Baton Initial { get; } = new(SessionState.Autocommit, SessionSettings.None, LogIndex.Zero, SessionCounters.Initial, null);

    /// <summary>The state of a new stream that may replace a failed one, so that it accepts the ROLLBACK of that stream.</summary>
    public static Baton Reconnected { get; } = Initial with { Transaction = SessionState.MayRollBack };

    /// <summary>The number of rows that the stream's statements have changed.</summary>
    public long TotalChanges { get; init; }

    /// <summary>The creation of the database that the stream has used; null if it has found none yet.</summary>
    public long? AsOf { get; init; }

    /// <summary>Whether one of the stream's stored texts may begin or end a transaction.</summary>
    public bool StoresBoundary { get; init; }

    /// <summary>Reads a client's baton.</summary>
    /// <param name="shownToken">The client's token as sent, or null.</param>
    /// <exception cref="HranaException">The baton is not valid for this request.</exception>
    public static Baton Read(string text, StreamTokenSigner signer, DatabaseName database, string? shownToken)
    {
        ReadOnlySpan<byte> bytes = signer.Verify(text, Bytes, ScopeOf(database, shownToken))
            ?? throw new HranaException(
                "The baton belongs to another token or another database, or was not signed with this cluster's secret. "
                    + "Nothing was done; open a new connection."
            );
        return new(
            (SessionState)bytes[0],
            (SessionSettings)bytes[1],
            new(BinaryPrimitives.ReadInt64LittleEndian(bytes[5..])),
            new(
                bytes[2] == 0 ? null : BinaryPrimitives.ReadInt64LittleEndian(bytes[13..]),
                bytes[3] == 0 ? null : BinaryPrimitives.ReadInt64LittleEndian(bytes[21..])
            ),
            (bytes[4] & 1) == 0 ? null : StreamId.Read(bytes[KeptOffset..])
        )
        {
            AsOf = BinaryPrimitives.ReadInt64LittleEndian(bytes[29..]) is >= 0 and var asOf ? asOf : null,
            TotalChanges = BinaryPrimitives.ReadInt64LittleEndian(bytes[TotalChangesOffset..]),
            StoresBoundary = (bytes[4] & 4) != 0,
        };
    }

    /// <summary>Returns the text for the client.</summary>
    /// <param name="shownToken">The client's token as sent, or null.</param>
    public string Write(StreamTokenSigner signer, DatabaseName database, string? shownToken)
    {
        Span<byte> bytes = stackalloc byte[Bytes];
        bytes[0] = (byte)Transaction;
        bytes[1] = (byte)Settings;
        bytes[2] = Convert.ToByte(Counters.LastInsertRowid is not null);
        bytes[3] = Convert.ToByte(Counters.Changes is not null);
        bytes[4] = (byte)((Kept is null ? 0 : 1) | (StoresBoundary ? 4 : 0));
        BinaryPrimitives.WriteInt64LittleEndian(bytes[5..], Index.Value);
        BinaryPrimitives.WriteInt64LittleEndian(bytes[13..], Counters.LastInsertRowid ?? 0);
        BinaryPrimitives.WriteInt64LittleEndian(bytes[21..], Counters.Changes ?? 0);
        BinaryPrimitives.WriteInt64LittleEndian(bytes[29..], AsOf ?? -1);
        Kept.GetValueOrDefault().Write(bytes[KeptOffset..]);
        BinaryPrimitives.WriteInt64LittleEndian(bytes[TotalChangesOffset..], TotalChanges);
        return signer.Sign(bytes, ScopeOf(database, shownToken));
    }

    // The name of a database has no slash.
    private static string ScopeOf(DatabaseName database, string? shownToken) => $"{database.Value}/{shownToken}";
}
