using DistDb.Data.Core;
using DistDb.Node.Database;
using DistDb.Node.Database.Comparison;
using DistDb.Node.Raft;

namespace DistDb.Node.Repair.Integrity;

/// <summary>
/// Encodes reports and results for other nodes. Texts in brackets are optional.
/// <code>
/// reports     count, count x (hash: 16 bytes, [damage], has all rows: bool, [problem], mark: bytes, copy arrival,
///             tables: bytes)
/// result      index, duration in ms, repairs: bool, outcome: byte, count, count x verdict, count, count x difference,
///             scope: byte, [database], first index, listed at, database count, checks indexes: bool, needs a verdict: bool
/// verdict     node, health: byte, [damage], [problem]
/// difference  database: text, table: text, count, count x node, detail: text
/// </code>
/// </summary>
internal static class VerificationCodec
{
    public static byte[] Encode(IReadOnlyList<DatabaseReport> reports)
    {
        var writer = new WireWriter();
        writer.WriteList(reports, (writer, report) =>
        {
            ContentCodec.WriteHash(writer, report.Hash);
            writer.WriteOptionalText(report.Damage);
            writer.WriteBool(report.HasAllRows);
            writer.WriteOptionalText(report.Problem);
            writer.WriteBytes(report.Mark?.Encode() ?? []);
            writer.WriteSigned(report.CopyArrival);
            writer.WriteBytes(report.Tables.Span);
        });
        return writer.ToArray();
    }

    /// <exception cref="InvalidDataException">The bytes are damaged.</exception>
    public static IReadOnlyList<DatabaseReport> DecodeReports(ReadOnlySpan<byte> bytes)
    {
        var reader = new WireReader(bytes);
        return reader.ReadList<DatabaseReport>(
            (ref r) =>
                new(ContentCodec.ReadHash(ref r), r.ReadOptionalText(), r.ReadBool(), r.ReadOptionalText())
                {
                    Mark = FileMark.Decode(r.ReadBytes()),
                    CopyArrival = r.ReadSigned(),
                    Tables = r.ReadBytes(),
                }
        );
    }

    public static byte[] Encode(VerificationResult result)
    {
        var writer = new WireWriter();
        writer.WriteSigned(result.Index.Value);
        writer.WriteSigned((long)result.Duration.TotalMilliseconds);
        writer.WriteBool(result.Repairs);
        writer.WriteByte((byte)result.Outcome);
        writer.WriteList(result.Nodes, (writer, verdict) =>
        {
            writer.WriteSigned(verdict.Node.Value);
            writer.WriteByte((byte)verdict.Health);
            writer.WriteOptionalText(verdict.Damage);
            writer.WriteOptionalText(verdict.Problem);
        });
        writer.WriteList(result.Differences, (writer, difference) =>
        {
            writer.WriteText(difference.Database);
            writer.WriteText(difference.Table);
            writer.WriteList(difference.Nodes, (w, node) => w.WriteSigned(node.Value));
            writer.WriteText(difference.Detail);
        });
        writer.WriteByte((byte)result.Scope);
        writer.WriteOptionalText(result.Database);
        writer.WriteSigned(result.FirstIndex.Value);
        writer.WriteSigned(result.ListedAt);
        writer.WriteSigned(result.DatabaseCount);
        writer.WriteBool(result.ChecksIndexes);
        writer.WriteBool(result.NeedsVerdict);
        return writer.ToArray();
    }

    /// <param name="at">When it arrived. The sender's clock may be different.</param>
    /// <exception cref="InvalidDataException">The bytes are damaged.</exception>
    public static VerificationResult DecodeResult(ReadOnlySpan<byte> bytes, DateTimeOffset at)
    {
        var reader = new WireReader(bytes);
        return new(
            new(reader.ReadSigned()),
            at,
            TimeSpan.FromMilliseconds(reader.ReadSigned()),
            reader.ReadBool(),
            (VerificationOutcome)reader.ReadByte(),
            reader.ReadList<NodeVerdict>(
                (ref r) => new(ReadNode(ref r), (ComparisonVerdict)r.ReadByte(), r.ReadOptionalText(), r.ReadOptionalText())
            ),
            reader.ReadList<TableDifference>((ref r) => new(r.ReadText(), r.ReadText(), r.ReadList(ReadNode), r.ReadText()))
        )
        {
            Scope = (VerificationScope)reader.ReadByte(),
            Database = reader.ReadOptionalText(),
            FirstIndex = new(reader.ReadSigned()),
            ListedAt = reader.ReadSigned(),
            DatabaseCount = reader.ReadInt32(),
            ChecksIndexes = reader.ReadBool(),
            NeedsVerdict = reader.ReadBool(),
        };
    }

    private static NodeId ReadNode(ref WireReader reader) => new(reader.ReadInt32());
}
