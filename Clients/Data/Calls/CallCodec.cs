using DistDb.Data.Core;

namespace DistDb.Data.Calls;

/// <summary>
/// Encodes the messages between the provider and a node; docs/design/protocol.md has the layouts. All methods that read throw an
/// <see cref="InvalidDataException"/> for a malformed message, and nothing else.
/// </summary>
internal static class CallCodec
{
    public static void Write(WireWriter writer, Call call)
    {
        writer.WriteSigned(call.ItemCount);
        writer.WriteByte((byte)call.Kind);
        writer.WriteByte((byte)call.Options);
        writer.WriteByte((byte)call.Mode);
        writer.WriteSigned(call.TimeoutMs);
        writer.WriteSigned(call.DurationMs);
        writer.WriteSigned(call.MinIndex);
        writer.WriteText(call.Database);
        writer.WriteOptionalText(call.Id);
        writer.WriteOptionalText(call.Transaction);
        writer.WriteOptionalText(call.Via);
        writer.WriteOptionalText(call.TraceParent);
        writer.WriteOptionalText(call.TraceState);
        WriteOptional(writer, call.Counters);
        writer.WriteList(call.Statements, WriteStatement);
    }

    /// <summary>
    /// Reads only the <see cref="Call.ItemCount"/> of a call, so that a node can reserve memory before it reads the rest.
    /// </summary>
    public static long ItemCountOf(ReadOnlySpan<byte> message) =>
        new WireReader(message).ReadSigned() is >= 0 and var count && count <= message.Length ? count : throw Malformed("item count");

    /// <summary>Reads a call. It allocates no more items than <see cref="ItemCountOf"/> returns.</summary>
    public static Call ReadCall(ReadOnlySpan<byte> message)
    {
        var reader = new WireReader(message);
        var itemsLeft = reader.ReadSigned();
        var (kind, options, mode) = ((CallKind)reader.ReadByte(), (CallOptions)reader.ReadByte(), (TransactionMode)reader.ReadByte());
        var (timeoutMs, durationMs, minIndex) = (reader.ReadInt32(), reader.ReadInt32(), reader.ReadSigned());
        if (kind is < CallKind.Query or > CallKind.Rollback || mode > TransactionMode.ReadOnly)
        {
            throw Malformed("kind or mode");
        }

        var (database, id, transaction) = (reader.ReadText(), reader.ReadOptionalText(), reader.ReadOptionalText());
        var (via, traceParent, traceState) = (reader.ReadOptionalText(), reader.ReadOptionalText(), reader.ReadOptionalText());
        var counters = ReadOptionalCounters(ref reader);
        var statements = new CallStatement[ReadItemCount(ref reader, ref itemsLeft)];
        for (var i = 0; i < statements.Length; i++)
        {
            statements[i] = ReadStatement(ref reader, ref itemsLeft);
        }

        RequireEnd(ref reader);
        return timeoutMs < 0 || durationMs < 0 || minIndex < 0 || counters?.Changes < 0
            ? throw Malformed("negative number")
            : new(kind, statements)
            {
                Options = options,
                Mode = mode,
                TimeoutMs = timeoutMs,
                DurationMs = durationMs,
                MinIndex = minIndex,
                Database = database,
                Id = id,
                Transaction = transaction,
                Via = via,
                TraceParent = traceParent,
                TraceState = traceState,
                Counters = counters,
            };
    }

    public static void Write(WireWriter writer, Answer answer)
    {
        writer.WriteSigned(answer.Index);
        writer.WriteSigned(answer.Node);
        writer.WriteSigned(answer.Leader ?? -1);
        writer.WriteBool(answer.IsTentative);
        writer.WriteBool(answer.HasMoreRows);
        writer.WriteOptionalText(answer.Transaction);
        WriteOptional(
            writer,
            answer is { IndirectRows: > 0, Counters: { } known } ? known with { TotalChanges = answer.IndirectRows } : answer.Counters
        );
        writer.WriteUnsigned((ulong)answer.Results.Count);
        for (var i = 0; i < answer.Results.Count; i++)
        {
            var result = answer.Results[i];
            writer.WriteSigned(result.RowsAffected ?? -1);
            writer.WriteTexts(result.Columns ?? []);
            if (result.Columns is { Count: > 0 })
            {
                writer.WriteTexts(result.Types);
                WriteRows(writer, result.Rows);
            }
        }

        WritePoint(writer, answer.Point);
    }

    public static Answer ReadAnswer(ReadOnlySpan<byte> message)
    {
        var reader = new WireReader(message);
        var (index, node, leader) = (reader.ReadSigned(), reader.ReadInt32(), reader.ReadInt32());
        var (isTentative, hasMoreRows, transaction) = (reader.ReadBool(), reader.ReadBool(), reader.ReadOptionalText());
        var counters = ReadOptionalCounters(ref reader);
        var results = new StatementResult[reader.ReadCount()];
        for (var i = 0; i < results.Length; i++)
        {
            var result = results[i] = new() { RowsAffected = reader.ReadSigned() is >= 0 and var count ? count : null };
            if (reader.ReadTexts() is [_, ..] columns)
            {
                (result.Columns, result.Types) = (columns, reader.ReadTexts());
                ReadRows(ref reader, result.Types.Count == columns.Length ? columns.Length : throw Malformed("list of types"), result.Rows);
            }
        }

        var point = ReadPoint(ref reader);
        RequireEnd(ref reader);
        return hasMoreRows && results is not [{ Columns: not null }]
            ? throw Malformed("beginning of rows")
            : new(results, index)
            {
                Node = node,
                Leader = leader < 0 ? null : leader,
                IsTentative = isTentative,
                HasMoreRows = hasMoreRows,
                Point = point,
                Transaction = transaction,
                Counters = counters?.TotalChanges is null ? counters : counters with { TotalChanges = null },
                IndirectRows = counters?.TotalChanges ?? 0,
            };
    }

    public static void Write(WireWriter writer, CallError error)
    {
        writer.WriteText(error.Code);
        writer.WriteSigned(error.Status);
        writer.WriteText(error.Detail);
        writer.WriteSigned(error.SqliteCode);
        writer.WriteSigned(error.Statement ?? -1);
        WriteOptional(writer, error.Counters);
        writer.WriteOptionalText(error.Master);
        writer.WriteOptionalText(error.TransactionState);
        writer.WriteOptionalText(error.Transaction);
        writer.WriteOptionalText(error.Address);
        WritePoint(writer, error.Point);
    }

    public static CallError ReadError(ReadOnlySpan<byte> message)
    {
        var reader = new WireReader(message);
        var error = new CallError(reader.ReadText(), reader.ReadInt32(), reader.ReadText())
        {
            SqliteCode = reader.ReadInt32(),
            Statement = reader.ReadInt32() is >= 0 and var position ? position : null,
            Counters = ReadOptionalCounters(ref reader),
            Master = reader.ReadOptionalText(),
            TransactionState = reader.ReadOptionalText(),
            Transaction = reader.ReadOptionalText(),
            Address = reader.ReadOptionalText(),
            Point = ReadPoint(ref reader),
        };
        RequireEnd(ref reader);
        return error;
    }

    /// <summary>It is the last part of its message, and takes no byte if it is null. So clients that do not know it never get it.</summary>
    private static void WritePoint(WireWriter writer, ResumePoint? point)
    {
        if (point is not null)
        {
            writer.WriteText(point.Ticket);
            writer.WriteFixed64(point.Digest);
        }
    }

    private static ResumePoint? ReadPoint(ref WireReader reader) => reader.AtEnd ? null : new(reader.ReadText(), reader.ReadFixed64());

    private static void WriteStatement(WireWriter writer, CallStatement statement)
    {
        writer.WriteText(statement.Sql);
        writer.WriteSigned(statement.ExpectedRows ?? -1);
        writer.WriteValues(statement.Values);
        writer.WriteUnsigned((ulong)(statement.References?.Count ?? 0));
        foreach (var (parameter, reference) in statement.References ?? Enumerable.Empty<KeyValuePair<int, ResultReference>>())
        {
            writer.WriteSigned(parameter);
            writer.WriteSigned(reference.Statement);
            writer.WriteSigned(reference.Column);
        }
    }

    private static CallStatement ReadStatement(ref WireReader reader, ref long itemsLeft)
    {
        var (sql, expectedRows) = (reader.ReadText(), reader.ReadSigned());
        var values = PackedValues.Read(ref reader, ReadItemCount(ref reader, ref itemsLeft));
        Dictionary<int, ResultReference>? references = null;
        for (var count = ReadItemCount(ref reader, ref itemsLeft); count > 0; count--)
        {
            (references ??= [])[reader.ReadInt32()] = new(reader.ReadInt32(), reader.ReadInt32());
        }

        return new(sql, values, expectedRows < 0 ? null : expectedRows, references);
    }

    private static int ReadItemCount(ref WireReader reader, ref long itemsLeft)
    {
        var count = reader.ReadCount();
        itemsLeft = count <= itemsLeft ? itemsLeft - count : throw Malformed("item count");
        return count;
    }

    private static void WriteRows(WireWriter writer, List<SqlValue[]> rows)
    {
        writer.WriteUnsigned((ulong)rows.Count);
        for (var i = 0; i < rows.Count; i++)
        {
            foreach (var value in rows[i])
            {
                writer.WriteValue(value);
            }
        }
    }

    private static void ReadRows(ref WireReader reader, int columnCount, List<SqlValue[]> rows)
    {
        rows.Capacity = reader.ReadCount();
        while (rows.Count < rows.Capacity)
        {
            rows.Add(reader.ReadValues(columnCount));
        }
    }

    private static void WriteOptional(WireWriter writer, SessionCounters? counters)
    {
        writer.WriteBool(counters is not null);
        if (counters is not null)
        {
            writer.WriteCounters(counters);
        }
    }

    private static SessionCounters? ReadOptionalCounters(ref WireReader reader) => reader.ReadBool() ? reader.ReadCounters() : null;

    private static void RequireEnd(ref WireReader reader)
    {
        if (!reader.AtEnd)
        {
            throw Malformed("end");
        }
    }

    private static InvalidDataException Malformed(string what) => new($"A message has an invalid {what}.");
}
