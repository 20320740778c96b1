using System.Text.Json;
using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Commands;

namespace DistDb.Node.Api.Query;

/// <summary>Parses parameters that refer to an earlier result, such as <c>{"statement": 0, "column": "id"}</c>.</summary>
internal static class ReferenceParser
{
    /// <summary>Whether the value at the reader is meant as a reference. Does not move the caller's reader.</summary>
    public static bool IsReference(Utf8JsonReader reader) =>
        reader.TokenType == JsonTokenType.StartObject
        && reader.Read()
        && reader.TokenType == JsonTokenType.PropertyName
        && (reader.ValueTextEquals("statement"u8) || reader.ValueTextEquals("column"u8));

    /// <summary>Reads a reference. The caller sets its <see cref="ParameterReference.Parameter"/>.</summary>
    /// <param name="earlier">The statements before this one; null if references are not allowed.</param>
    /// <exception cref="RequestRejectedException">The reference is invalid or not allowed.</exception>
    public static ParameterReference Read(ref Utf8JsonReader reader, string where, IReadOnlyList<Statement>? earlier)
    {
        if (earlier is null)
        {
            throw StrictJson.Bad(
                $"\"{where}\" refers to an earlier result, which is valid only in the \"transaction\" of POST /query. Nothing was done; "
                    + "send the value itself."
            );
        }

        int? statement = null;
        (int Position, string? Name)? column = null;
        while (StrictJson.ReadName(ref reader) is { } name)
        {
            switch (name)
            {
                case "statement" when statement is null:
                    statement =
                        PositionAt(ref reader) is { } position && position < earlier.Count
                            ? position
                            : throw StrictJson.Bad($"\"{where}.statement\" must be the position of an earlier statement, counting from 0.");
                    break;
                case "column" when column is null:
                    column =
                        reader.TokenType == JsonTokenType.String ? (0, reader.GetString())
                        : PositionAt(ref reader) is { } number ? (number, null)
                        : throw StrictJson.Bad($"\"{where}.column\" must be the name of a column, or its position, counting from 0.");
                    break;
                case "statement" or "column":
                    throw StrictJson.Bad($"The field \"{where}.{name}\" is given twice.");
                default:
                    throw StrictJson.Bad($"Unknown field \"{where}.{name}\". Known fields: statement, column.");
            }
        }

        if (statement is null || column is null)
        {
            throw StrictJson.Bad($"\"{where}\" needs both \"statement\" and \"column\".");
        }

        RequireRepeatable(earlier[statement.Value].Sql, where);
        return new(Parameter: 0, statement.Value, column.Value.Position, column.Value.Name);
    }

    /// <summary>Rejects a dependency on rows that describe a node's file or SQLite, because they can differ between replicas.</summary>
    /// <exception cref="RequestRejectedException">The statement returns such rows.</exception>
    public static void RequireRepeatable(string sql, string where)
    {
        if (new StatementShape(sql).FirstWord is "PRAGMA" or "EXPLAIN")
        {
            throw StrictJson.Bad(
                $"\"{where}\" depends on the result of PRAGMA or EXPLAIN, which can differ between nodes. Nothing was done; use SELECT."
            );
        }
    }

    private static int? PositionAt(ref Utf8JsonReader reader) =>
        reader.TokenType == JsonTokenType.Number && reader.TryGetInt32(out var position) && position >= 0 ? position : null;
}
