using DistDb.Data.Core;

namespace DistDb.Node.Commands;

/// <summary>
/// Encodes the results of a write, to store them with its idempotency key and to send them to other nodes.
/// <code>
/// results  count, count x (rows affected: signed, last insert id: signed, flags: byte (1 rows, 2 counters), [row set], [counters])
/// row set  columns: count, count x (name: text, type: text), rows: count, count x (value per column)
/// </code>
/// </summary>
internal static class StatementResultCodec
{
    public static void Write(WireWriter writer, IReadOnlyList<StatementResult> results)
    {
        writer.WriteUnsigned((ulong)results.Count);
        foreach (var result in results)
        {
            writer.WriteSigned(result.RowsAffected);
            writer.WriteSigned(result.LastInsertId);
            writer.WriteByte((byte)((result.Rows is null ? 0 : 1) | (result.Counters is null ? 0 : 2)));
            if (result.Rows is { } rows)
            {
                WriteRows(writer, rows);
            }

            if (result.Counters is { } counters)
            {
                writer.WriteCounters(counters);
            }
        }
    }

    /// <exception cref="InvalidDataException">The bytes are damaged.</exception>
    public static IReadOnlyList<StatementResult> Read(ref WireReader reader) =>
        reader.ReadList(
            (ref r) =>
            {
                var (rowsAffected, lastInsertId, has) = (r.ReadSigned(), r.ReadSigned(), r.ReadByte());
                return new StatementResult(rowsAffected, lastInsertId, (has & 1) != 0 ? ReadRows(ref r) : null)
                {
                    Counters = (has & 2) != 0 ? r.ReadCounters() : null,
                };
            }
        );

    private static void WriteRows(WireWriter writer, RowSet rows)
    {
        writer.WriteUnsigned((ulong)rows.Columns.Count);
        for (var i = 0; i < rows.Columns.Count; i++)
        {
            writer.WriteText(rows.Columns[i]);
            writer.WriteText(rows.Types[i]);
        }

        writer.WriteUnsigned((ulong)rows.Rows.Count);
        foreach (var row in rows.Rows)
        {
            foreach (var value in row)
            {
                writer.WriteValue(value);
            }
        }
    }

    private static RowSet ReadRows(ref WireReader reader)
    {
        var columns = new string[reader.ReadCount()];
        var types = new string[columns.Length];
        for (var i = 0; i < columns.Length; i++)
        {
            columns[i] = reader.ReadText();
            types[i] = reader.ReadText();
        }

        return new(columns, types, reader.ReadList((ref r) => r.ReadValues(columns.Length)));
    }
}
