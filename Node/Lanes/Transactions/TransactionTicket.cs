using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Transport;

namespace DistDb.Node.Lanes.Transactions;

/// <summary>
/// What another node needs to resume a transaction, apart from its statements (docs/design/transactions.md). Clients only receive it in
/// signed form.
/// </summary>
/// <param name="Context">The id for the log, the seed and the time. The time is 0 if no statement has run in a lane.</param>
/// <param name="BegunAtMs">When the transaction's age was zero, by the cluster's clock, in milliseconds since 1970 UTC.</param>
/// <param name="AsOf">See <see cref="WriteCommand.AsOf"/>.</param>
/// <param name="Position">See <see cref="Database.Writes.TransactionJournal.Position"/>.</param>
/// <param name="Claim">The claim to the transaction's write lock, or null.</param>
internal sealed record TransactionTicket(TransactionContext Context, long BegunAtMs, long AsOf, long Position, LockClaim? Claim)
{
    /// <summary>The length of an encoded ticket, which is enough for the largest values.</summary>
    public const int Bytes = 120;

    /// <summary>Reverses <see cref="Encode"/>.</summary>
    public static TransactionTicket Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new WireReader(bytes);
        return new(
            new(new(reader.ReadRaw(16)), reader.ReadSigned(), reader.ReadFixed64()),
            reader.ReadSigned(),
            reader.ReadSigned(),
            reader.ReadSigned(),
            PeerMessageCodec.ReadClaim(ref reader)
        );
    }

    /// <summary>Encodes the fields in order, padded with zeros to <see cref="Bytes"/>.</summary>
    public byte[] Encode()
    {
        var writer = new WireWriter();
        writer.WriteRaw(Context.Transaction.ToByteArray());
        writer.WriteSigned(Context.TimeMs);
        writer.WriteFixed64(Context.Seed);
        writer.WriteSigned(BegunAtMs);
        writer.WriteSigned(AsOf);
        writer.WriteSigned(Position);
        PeerMessageCodec.WriteClaim(writer, Claim);
        var bytes = new byte[Bytes];
        writer.Written.Span.CopyTo(bytes);
        return bytes;
    }
}
