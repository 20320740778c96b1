using DistDb.Data.Core;

namespace DistDb.Node.Commands;

/// <summary>What a statement does for an import of rows.</summary>
internal enum ImportStep : byte
{
    /// <summary>Stores a piece of the rows in the database, where clients cannot see it.</summary>
    Stage = 1,

    /// <summary>Inserts the rows of all pieces, followed by its own rows, and deletes the pieces.</summary>
    Insert = 2,

    /// <summary>Deletes the pieces.</summary>
    Discard = 3,
}

/// <summary>
/// Marks the last statement of a write as a step of an import (docs/design/backups.md). The rows of an import may not fit into one log
/// entry, but must appear at once, so they are replicated in pieces first. The statement's only parameter is a blob with the values of
/// whole rows, as <see cref="WireWriter.WriteValue"/> writes them. Clients cannot send such a statement.
/// </summary>
/// <param name="Attempt">Identifies the pieces that belong together.</param>
/// <param name="Request">A hash of the request and its file. It is the same if a client repeats the import with its key.</param>
/// <param name="Number">The number of pieces before the statement's own rows.</param>
/// <param name="ColumnCount">The values in each row, from 1.</param>
/// <param name="BatchRows">The rows that one execution of the <c>INSERT</c> adds, from 1. Its SQL has the parameters of one row.</param>
internal sealed record ImportPart(ImportStep Step, Guid Attempt, Guid Request, int Number, int ColumnCount, int BatchRows)
{
    /// <summary>The step of a write; null if it is not part of an import.</summary>
    public static ImportPart? Of(WriteCommand write) => write.Statements is [.., var last] ? last.Import : null;

    /// <summary>Whether a write only handles pieces, which users know nothing of.</summary>
    public static bool IsHidden(WriteCommand write) => Of(write) is { Step: not ImportStep.Insert };

    /// <exception cref="InvalidDataException">The bytes are damaged.</exception>
    public static ImportPart Read(ref WireReader reader)
    {
        ImportPart part = new(
            (ImportStep)reader.ReadByte(),
            new(reader.ReadRaw(16)),
            new(reader.ReadRaw(16)),
            reader.ReadInt32(),
            reader.ReadInt32(),
            reader.ReadInt32()
        );
        return Enum.IsDefined(part.Step) && part is { Number: >= 0, ColumnCount: > 0, BatchRows: > 0 }
            ? part
            : throw new InvalidDataException("A step of an import is not valid.");
    }

    public void Write(WireWriter writer)
    {
        writer.WriteByte((byte)Step);
        writer.WriteRaw(Attempt.ToByteArray());
        writer.WriteRaw(Request.ToByteArray());
        writer.WriteSigned(Number);
        writer.WriteSigned(ColumnCount);
        writer.WriteSigned(BatchRows);
    }

    /// <summary>Creates the statement for this step.</summary>
    public Statement ToStatement(string sql, byte[] rows) =>
        new(sql, StatementParameters.FromPositional([SqlValue.From(rows)])) { Import = this };
}
