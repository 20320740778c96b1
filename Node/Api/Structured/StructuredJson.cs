using System.Text.Json;
using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;

namespace DistDb.Node.Api.Structured;

/// <summary>
/// Reads the fields of structured commands. Each method expects the reader at the value's first token and leaves it at the last.
/// </summary>
internal static class StructuredJson
{
    /// <summary>Reads a row: an object from column to value.</summary>
    /// <exception cref="RequestRejectedException">The value is invalid, or a column is repeated.</exception>
    public static List<ColumnValue> ReadRow(ref Utf8JsonReader reader, string where)
    {
        StrictJson.Expect(ref reader, JsonTokenType.StartObject, $"\"{where}\"", "a row: an object that maps columns to values");
        var row = new List<ColumnValue>();
        var seen = new HashSet<string>(Identifier.Comparer);
        while (ReadName(ref reader, where, seen) is { } column)
        {
            row.Add(new(column, StrictJson.ReadValue(ref reader, $"{where}.{column}")));
        }

        return row;
    }

    /// <summary>Reads one row, or an array of at least one.</summary>
    /// <exception cref="RequestRejectedException">The value is invalid.</exception>
    public static List<IReadOnlyList<ColumnValue>> ReadRows(ref Utf8JsonReader reader, string where)
    {
        var rows =
            reader.TokenType == JsonTokenType.StartArray
                ? StrictJson.ReadItems<IReadOnlyList<ColumnValue>>(ref reader, where, ReadRow)
                : [ReadRow(ref reader, where)];
        return rows.Count > 0 ? rows : throw StrictJson.Bad($"\"{where}\" is empty; it needs at least one row.");
    }

    /// <summary>Reads conditions: an object from column to value or operators.</summary>
    /// <exception cref="RequestRejectedException">The value is invalid, or a column is repeated.</exception>
    public static List<Comparison> ReadCondition(ref Utf8JsonReader reader, string where)
    {
        StrictJson.Expect(ref reader, JsonTokenType.StartObject, $"\"{where}\"", "an object that maps columns to values");
        var conditions = new List<Comparison>();
        var seen = new HashSet<string>(Identifier.Comparer);
        while (ReadName(ref reader, where, seen) is { } column)
        {
            ReadComparisons(ref reader, $"{where}.{column}", column, conditions);
        }

        return conditions;
    }

    /// <summary>Reads column definitions: an object from column to type and constraints, as text or as an object; at least one.</summary>
    /// <exception cref="RequestRejectedException">The value is invalid, or a column is repeated.</exception>
    public static List<ColumnDefinition> ReadDefinitions(ref Utf8JsonReader reader, string where)
    {
        StrictJson.Expect(ref reader, JsonTokenType.StartObject, $"\"{where}\"", "an object that maps columns to types");
        var columns = new List<ColumnDefinition>();
        var seen = new HashSet<string>(Identifier.Comparer);
        while (ReadName(ref reader, where, seen) is { } column)
        {
            columns.Add(
                reader.TokenType == JsonTokenType.StartObject
                    ? ReadDefinition(ref reader, $"{where}.{column}", column)
                    : ColumnDefinitionParser.Parse(column, StrictJson.ReadText(ref reader, $"{where}.{column}"), $"{where}.{column}")
            );
        }

        return columns.Count > 0 ? columns : throw StrictJson.Bad($"\"{where}\" is empty; a table needs at least one column.");
    }

    /// <summary>Reads an array of at least one column.</summary>
    /// <exception cref="RequestRejectedException">The value is invalid, or a column is repeated.</exception>
    public static List<string> ReadNames(ref Utf8JsonReader reader, string where)
    {
        StrictJson.Expect(ref reader, JsonTokenType.StartArray, $"\"{where}\"", "an array of columns");
        var seen = new HashSet<string>(Identifier.Comparer);
        var names = StrictJson.ReadItems(ref reader, where, (ref r, at) =>
            StrictJson.ReadText(ref r, at) is var name && seen.Add(name) ? name : throw Twice(at)
        );
        return names.Count > 0 ? names : throw StrictJson.Bad($"\"{where}\" is empty; omit it to return all columns.");
    }

    /// <summary>Reads a sort order: a column, <c>-column</c>, <c>{"column": "desc"}</c>, or an array of these.</summary>
    /// <exception cref="RequestRejectedException">The value is invalid.</exception>
    public static List<Ordering> ReadOrder(ref Utf8JsonReader reader, string where)
    {
        var order =
            reader.TokenType == JsonTokenType.StartArray
                ? StrictJson.ReadItems(ref reader, where, ReadOrdering)
                : [ReadOrdering(ref reader, where)];
        return order.Count > 0 ? order : throw StrictJson.Bad($"\"{where}\" is empty; omit it if the order does not matter.");
    }

    private static Ordering ReadOrdering(ref Utf8JsonReader reader, string where)
    {
        if (reader.TokenType != JsonTokenType.StartObject)
        {
            if (reader.TokenType != JsonTokenType.String)
            {
                throw StrictJson.Bad(
                    $"\"{where}\" must be a column, \"-column\" for descending, or an object such as {{\"column\": "
                        + $"\"desc\"}}, not {StrictJson.Describe(reader.TokenType)}."
                );
            }

            var name = reader.GetString()!;
            return name.StartsWith('-') ? new(name[1..], IsDescending: true) : new(name, IsDescending: false);
        }

        var order = new List<Ordering>();
        while (StrictJson.ReadName(ref reader) is { } column)
        {
            order.Add(
                new(
                    column,
                    StrictJson.ReadText(ref reader, $"{where}.{column}").ToUpperInvariant() switch
                    {
                        "ASC" => false,
                        "DESC" => true,
                        _ => throw StrictJson.Bad($"\"{where}.{column}\" must be \"asc\" or \"desc\"."),
                    }
                )
            );
        }

        return order.Count == 1
            ? order[0]
            : throw StrictJson.Bad($"\"{where}\" must contain only one column; for several, use an array in order of priority.");
    }

    /// <summary>Reads a value that the column must equal, or an object of operators that must all be true.</summary>
    private static void ReadComparisons(ref Utf8JsonReader reader, string where, string column, List<Comparison> conditions)
    {
        // An object is either a blob or a set of operators; its first name shows which.
        if (reader.TokenType != JsonTokenType.StartObject || IsBlob(reader))
        {
            conditions.Add(new(column, ComparisonOperator.Equal, [StrictJson.ReadValue(ref reader, where)]));
            return;
        }

        var seen = new HashSet<string>(StringComparer.Ordinal);
        while (ReadName(ref reader, where, seen) is { } name)
        {
            conditions.Add(ReadComparison(ref reader, $"{where}.{name}", column, name));
        }

        if (seen.Count == 0)
        {
            throw StrictJson.Bad($"\"{where}\" is an empty object; use a value, or an operator such as {{\"gt\": 5}}.");
        }
    }

    private static Comparison ReadComparison(ref Utf8JsonReader reader, string where, string column, string name) =>
        name switch
        {
            "eq" => new(column, ComparisonOperator.Equal, [StrictJson.ReadValue(ref reader, where)]),
            "ne" => new(column, ComparisonOperator.NotEqual, [StrictJson.ReadValue(ref reader, where)]),
            "gt" => new(column, ComparisonOperator.Greater, [ReadComparable(ref reader, where)]),
            "gte" => new(column, ComparisonOperator.GreaterOrEqual, [ReadComparable(ref reader, where)]),
            "lt" => new(column, ComparisonOperator.Less, [ReadComparable(ref reader, where)]),
            "lte" => new(column, ComparisonOperator.LessOrEqual, [ReadComparable(ref reader, where)]),
            "like" => new(column, ComparisonOperator.Like, [SqlValue.From(StrictJson.ReadText(ref reader, where))]),
            "contains" => new(column, ComparisonOperator.Contains, [SqlValue.From(StrictJson.ReadText(ref reader, where))]),
            "in" => new(column, ComparisonOperator.In, ReadValues(ref reader, where)),
            "not_in" => new(column, ComparisonOperator.NotIn, ReadValues(ref reader, where)),
            "between" => new(column, ComparisonOperator.Between, ReadRange(ref reader, where)),
            _ => throw StrictJson.Bad(
                $"Unknown operator \"{where}\". Known operators: eq, ne, gt, gte, lt, lte, like, contains, in, not_in, between. "
                    + $"For a blob, use {{\"base64\": \"...\"}}."
            ),
        };

    private static SqlValue ReadComparable(ref Utf8JsonReader reader, string where) =>
        reader.TokenType == JsonTokenType.Null
            ? throw StrictJson.Bad($"\"{where}\" is null, which cannot be compared; to find all other values, use {{\"ne\": null}}.")
            : StrictJson.ReadValue(ref reader, where);

    private static List<SqlValue> ReadValues(ref Utf8JsonReader reader, string where)
    {
        StrictJson.Expect(ref reader, JsonTokenType.StartArray, $"\"{where}\"", "an array of values");
        return StrictJson.ReadItems(ref reader, where, StrictJson.ReadValue);
    }

    private static List<SqlValue> ReadRange(ref Utf8JsonReader reader, string where)
    {
        var range = ReadValues(ref reader, where);
        return range.Count == 2 && range.All(v => v.Kind != SqlValueKind.Null)
            ? range
            : throw StrictJson.Bad($"\"{where}\" must contain two values, the lower and the upper bound; neither can be null.");
    }

    private static ColumnDefinition ReadDefinition(ref Utf8JsonReader reader, string where, string name)
    {
        var column = new ColumnDefinition { Name = name, Type = "" };
        var seen = new HashSet<string>(StringComparer.Ordinal);
        while (ReadName(ref reader, where, seen) is { } field)
        {
            var here = $"{where}.{field}";
            column = field switch
            {
                "type" => column with { Type = ColumnDefinitionParser.ParseType(StrictJson.ReadText(ref reader, here), here) },
                "primary_key" => column with { IsPrimaryKey = StrictJson.ReadFlag(ref reader, here) },
                "autoincrement" => column with { IsAutoincrement = StrictJson.ReadFlag(ref reader, here) },
                "not_null" => column with { IsNotNull = StrictJson.ReadFlag(ref reader, here) },
                "unique" => column with { IsUnique = StrictJson.ReadFlag(ref reader, here) },
                "default" => column with { Default = ReadDefault(ref reader, here) },
                "collate" => column with { Collation = ColumnDefinitionParser.ParseCollation(StrictJson.ReadText(ref reader, here), here) },
                "references" => column with
                {
                    References = ColumnDefinitionParser.ParseReference(StrictJson.ReadText(ref reader, here), here),
                },
                _ => throw StrictJson.Bad(
                    $"Unknown field \"{here}\". Known fields: type, primary_key, autoincrement, not_null, unique, "
                        + "default, collate, references."
                ),
            };
        }

        return column.Type.Length == 0 ? throw StrictJson.Bad($"\"{where}.type\" is missing.")
            : column.IsAutoincrement && !column.IsPrimaryKey
                ? throw StrictJson.Bad($"\"{where}.autoincrement\" requires \"primary_key\": true.")
            : column;
    }

    private static string ReadDefault(ref Utf8JsonReader reader, string where) =>
        StrictJson.ReadValue(ref reader, where) is var value
        && value.Kind == SqlValueKind.Text
        && ColumnDefinitionParser.Instants.Contains(value.Text)
            ? value.Text
            : SqlLiteral.Of(value, where);

    /// <summary>Like <see cref="StrictJson.ReadName"/>, but rejects a name that is repeated.</summary>
    private static string? ReadName(ref Utf8JsonReader reader, string where, HashSet<string> seen) =>
        StrictJson.ReadName(ref reader) is var name && (name is null || seen.Add(name)) ? name : throw Twice($"{where}.{name}");

    /// <summary>Whether the reader is at a blob. It is passed by value, so the caller's reader does not move.</summary>
    private static bool IsBlob(Utf8JsonReader reader) =>
        reader.Read() && reader.TokenType == JsonTokenType.PropertyName && reader.ValueTextEquals("base64"u8);

    private static RequestRejectedException Twice(string where) =>
        StrictJson.Bad($"\"{where}\" is given twice (column names are not case-sensitive).");
}
