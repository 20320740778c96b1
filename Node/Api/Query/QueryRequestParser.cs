using System.Text.Json;
using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Api.Structured;
using DistDb.Node.Commands;
using DistDb.Node.Engine.Statements;

namespace DistDb.Node.Api.Query;

/// <summary>
/// Parses requests strictly. Unknown, misplaced and repeated fields, wrong types, and numbers that cannot be represented exactly are
/// errors, because guessing could lose or change data.
/// </summary>
internal static class QueryRequestParser
{
    /// <exception cref="RequestRejectedException">The request is invalid.</exception>
    public static QueryRequest Parse(ReadOnlySpan<byte> body) => StrictJson.ReadBody(body, Read);

    private static QueryRequest Read(ReadOnlySpan<byte> body)
    {
        // The meaning of a field depends on the command, which may follow it.
        var form = CommandSchema.Find(FindCommand(body));
        var reader = new Utf8JsonReader(body, StrictJson.Options);
        reader.Read();
        var fields = ReadFields(ref reader, form);
        StrictJson.RequireEnd(ref reader);
        if (fields is { Query: { } sql, Parameters: { } values })
        {
            fields.Parameters = Arrange(new(sql, values)).Parameters;
        }

        var request = fields.ToRequest();
        CheckTypedSql(request.Statements);
        return request;
    }

    /// <summary>Checks the statements of a request before the first one runs.</summary>
    /// <exception cref="RequestRejectedException">One of them is refused by <see cref="TypedSql"/>.</exception>
    public static void CheckTypedSql(IReadOnlyList<Statement> statements)
    {
        for (var i = 0; i < statements.Count; i++)
        {
            if (TypedSql.FindRefusal(statements[i].Sql) is { } refusal)
            {
                throw new RequestRejectedException(
                    SqliteErrors.Rejected(refusal) with
                    {
                        StatementIndex = statements.Count > 1 ? i : null,
                    }
                );
            }
        }
    }

    private static string? FindCommand(ReadOnlySpan<byte> body)
    {
        var reader = new Utf8JsonReader(body, StrictJson.Options);
        reader.Read();
        StrictJson.Expect(ref reader, JsonTokenType.StartObject, "The body", "a JSON object");
        string? implied = null;
        while (reader.Read() && reader.TokenType == JsonTokenType.PropertyName)
        {
            var isCommand = reader.ValueTextEquals("command"u8);
            implied = reader.ValueTextEquals("transaction"u8) ? "exec" : implied;
            reader.Read();
            if (isCommand)
            {
                return StrictJson.ReadText(ref reader, "command");
            }

            reader.Skip();
        }

        return implied;
    }

    private static RequestFields ReadFields(ref Utf8JsonReader reader, CommandSchema form)
    {
        var fields = new RequestFields(form.Kind);
        var seen = new HashSet<string>(StringComparer.Ordinal);
        while (reader.Read() && reader.TokenType == JsonTokenType.PropertyName)
        {
            var name = reader.GetString()!;
            if (!seen.Add(name))
            {
                throw StrictJson.Bad($"The field \"{name}\" is given twice.");
            }

            form.Require(name);
            reader.Read();
            ReadField(ref reader, name, fields);
        }

        return fields;
    }

    private static void ReadField(ref Utf8JsonReader reader, string name, RequestFields fields)
    {
        switch (name)
        {
            case "command":
                // Read above.
                break;
            case "query":
                fields.Query = StrictJson.ReadText(ref reader, name);
                break;
            case "params":
                fields.Parameters = ReadParameters(ref reader, name, earlier: null, []);
                break;
            case "transaction":
                fields.Transaction = ReadStatements(ref reader, name, isOneWrite: true);
                break;
            case SessionCountersJson.Name:
                fields.Counters = ReadCounters(ref reader);
                break;
            case "database":
                fields.Database = StrictJson.ReadOptionalText(ref reader, name);
                break;
            case "id":
                fields.Id = StrictJson.ReadOptionalText(ref reader, name);
                break;
            case "consistency":
                fields.Consistency = StrictJson.ReadOptionalText(ref reader, name);
                break;
            case "min_index":
                fields.MinIndex = StrictJson.ReadCount(ref reader, name, "the log index of an earlier response") ?? 0;
                break;
            case "max_staleness_ms":
                fields.StalenessMaxMs = StrictJson.ReadPositive(ref reader, name, int.MaxValue, "milliseconds");
                break;
            case "timeout_ms":
                fields.TimeoutMs = StrictJson.ReadPositive(ref reader, name, int.MaxValue, "milliseconds");
                break;
            case "max_rows":
                fields.RowsMax = StrictJson.ReadPositive(ref reader, name, long.MaxValue, "rows");
                break;
            case "is_master" or "is_replicated":
                if (StrictJson.ReadFlag(ref reader, name))
                {
                    throw new RequestRejectedException(
                        FailureCode.PrivilegedFlag,
                        $"\"{name}\": true is reserved for the links between cluster nodes. Nothing was done; omit "
                            + "it. The cluster checks the master's authority and replicates writes by itself."
                    );
                }

                break;
            case "table":
                fields.Table = StrictJson.ReadText(ref reader, name);
                break;
            case "template":
                fields.Template = StrictJson.ReadOptionalText(ref reader, name);
                break;
            case "if_exists" or "if_not_exists":
                fields.IsLenient = StrictJson.ReadFlag(ref reader, name);
                break;
            case "foreign_keys":
                fields.ForeignKeys = reader.TokenType == JsonTokenType.Null || StrictJson.ReadFlag(ref reader, name);
                break;
            case "wait":
                fields.Waits = reader.TokenType == JsonTokenType.Null || StrictJson.ReadFlag(ref reader, name);
                break;
            case "offline":
                fields.IsOffline = StrictJson.ReadFlag(ref reader, name);
                break;
            case "all":
                fields.IsForAll = StrictJson.ReadFlag(ref reader, name);
                break;
            case "limit":
                fields.Limit = StrictJson.ReadCount(ref reader, name, "the maximum number of rows");
                break;
            case "offset":
                fields.Offset = StrictJson.ReadCount(ref reader, name, "the number of rows to skip") ?? 0;
                break;
            case "data" or "columns" or "condition" or "order_by":
                // Null has the same meaning as a missing field.
                if (reader.TokenType != JsonTokenType.Null)
                {
                    ReadStructure(ref reader, name, fields);
                }

                break;
            default:
                throw new System.Diagnostics.UnreachableException(name);
        }
    }

    private static void ReadStructure(ref Utf8JsonReader reader, string name, RequestFields fields)
    {
        switch (name, fields.Kind)
        {
            case ("data" or "columns", CommandKind.CreateTable):
                fields.Definitions = fields.Definitions is null
                    ? StructuredJson.ReadDefinitions(ref reader, name)
                    : throw StrictJson.Bad("\"data\" and \"columns\" cannot be used together.");
                break;
            case ("data", CommandKind.Insert):
                fields.Rows = StructuredJson.ReadRows(ref reader, name);
                break;
            case ("data", CommandKind.Update):
                fields.Row = StructuredJson.ReadRow(ref reader, name);
                break;
            case ("columns", CommandKind.Search):
                fields.Columns = StructuredJson.ReadNames(ref reader, name);
                break;
            case ("condition", _):
                fields.Conditions = StructuredJson.ReadCondition(ref reader, name);
                break;
            case ("order_by", _):
                fields.Order = StructuredJson.ReadOrder(ref reader, name);
                break;
            default:
                throw new System.Diagnostics.UnreachableException($"{name} of {fields.Kind}");
        }
    }

    /// <summary>Reads the counters of a client's connection, or null.</summary>
    /// <exception cref="RequestRejectedException">The value is invalid.</exception>
    public static SessionCounters? ReadCounters(ref Utf8JsonReader reader)
    {
        if (reader.TokenType == JsonTokenType.Null)
        {
            return null;
        }

        StrictJson.Expect(ref reader, JsonTokenType.StartObject, "\"counters\"", "an object with \"last_insert_rowid\" and \"changes\"");
        var counters = SessionCounters.Unknown;
        var seen = new HashSet<string>(StringComparer.Ordinal);
        while (StrictJson.ReadName(ref reader) is { } name)
        {
            counters = name switch
            {
                _ when !seen.Add(name) => throw StrictJson.Bad($"The field \"counters.{name}\" is given twice."),
                "changes" => counters with { Changes = StrictJson.ReadCount(ref reader, "counters.changes", "a number of rows") },
                "last_insert_rowid" => reader.TokenType switch
                {
                    JsonTokenType.Null => counters,
                    JsonTokenType.Number when reader.TryGetInt64(out var rowid) => counters with { LastInsertRowid = rowid },
                    _ => throw StrictJson.Bad("\"counters.last_insert_rowid\" must be a 64-bit integer."),
                },
                _ => throw StrictJson.Bad($"Unknown field \"counters.{name}\". Known fields: last_insert_rowid, changes."),
            };
        }

        return counters;
    }

    /// <summary>Reads an array of statements with at least one element.</summary>
    /// <param name="isOneWrite">Whether they are a whole transaction. Only then can they have expected rows and references.</param>
    /// <exception cref="RequestRejectedException">The value is invalid.</exception>
    public static List<Statement> ReadStatements(ref Utf8JsonReader reader, string where, bool isOneWrite = false)
    {
        StrictJson.Expect(ref reader, JsonTokenType.StartArray, $"\"{where}\"", "an array of objects with \"query\" and \"params\"");
        var statements = new List<Statement>();
        while (reader.Read() && reader.TokenType != JsonTokenType.EndArray)
        {
            if (statements.Count == HttpLimits.StatementsMax)
            {
                throw new RequestRejectedException(
                    FailureCode.TooLarge,
                    $"\"{where}\" has more than {HttpLimits.StatementsMax} statements. Nothing was done; split the request."
                );
            }

            statements.Add(ReadStatement(ref reader, $"{where}[{statements.Count}]", isOneWrite ? statements : null));
        }

        return statements.Count > 0 ? statements : throw StrictJson.Bad($"\"{where}\" is empty; it needs at least one statement.");
    }

    private static Statement ReadStatement(ref Utf8JsonReader reader, string where, List<Statement>? earlier)
    {
        StrictJson.Expect(ref reader, JsonTokenType.StartObject, $"\"{where}\"", "an object with \"query\" and \"params\"");
        string? query = null;
        StatementParameters? parameters = null;
        List<ParameterReference> references = [];
        long? expectedRows = null;
        var hasExpectedRows = false;
        while (StrictJson.ReadName(ref reader) is { } name)
        {
            switch (name)
            {
                case "query" when query is null:
                    query = StrictJson.ReadText(ref reader, $"{where}.query");
                    break;
                case "params" when parameters is null:
                    parameters = ReadParameters(ref reader, $"{where}.params", earlier, references);
                    break;
                case "expected_rows" when earlier is null:
                    throw StrictJson.Bad(
                        $"\"{where}.{name}\" is valid only in the \"transaction\" of POST /query. Nothing was done; in an interactive "
                            + "transaction, check the result before you commit."
                    );
                case "expected_rows" when !hasExpectedRows:
                    expectedRows = StrictJson.ReadCount(ref reader, $"{where}.{name}", "a number of rows");
                    hasExpectedRows = true;
                    break;
                case "query" or "params" or "expected_rows":
                    throw StrictJson.Bad($"The field \"{where}.{name}\" is given twice.");
                default:
                    throw StrictJson.Bad(
                        $"Unknown field \"{where}.{name}\". Known fields: query, params{(earlier is null ? "" : ", expected_rows")}."
                    );
            }
        }

        var sql = query ?? throw StrictJson.Bad($"\"{where}.query\" is missing.");
        if (expectedRows is not null)
        {
            ReferenceParser.RequireRepeatable(sql, $"{where}.expected_rows");
        }

        return Arrange(new(sql, parameters ?? StatementParameters.None) { ExpectedRows = expectedRows, References = references.ToArray() });
    }

    /// <inheritdoc cref="NumberedParameters.Arrange" path="/summary"/>
    /// <exception cref="RequestRejectedException">The numbers of its parameters do not match its values.</exception>
    private static Statement Arrange(Statement statement)
    {
        try
        {
            return NumberedParameters.Arrange(statement);
        }
        catch (ArgumentException e)
        {
            throw StrictJson.Bad(e.Message);
        }
    }

    /// <param name="earlier">The statements that parameters may refer to; null if references are not allowed.</param>
    private static StatementParameters ReadParameters(
        ref Utf8JsonReader reader,
        string where,
        List<Statement>? earlier,
        List<ParameterReference> references
    )
    {
        switch (reader.TokenType)
        {
            case JsonTokenType.Null:
                return StatementParameters.None;
            case JsonTokenType.StartArray:
                var positional = new List<SqlValue>();
                while (reader.Read() && reader.TokenType != JsonTokenType.EndArray)
                {
                    positional.Add(ReadParameter(ref reader, $"{where}[{positional.Count}]", earlier, out var reference));
                    if (reference is not null)
                    {
                        references.Add(reference with { Parameter = positional.Count - 1 });
                    }
                }

                return StatementParameters.FromPositional(positional);
            case JsonTokenType.StartObject:
                var named = new List<KeyValuePair<string, SqlValue>>();
                var byName = new Dictionary<string, ParameterReference>(StringComparer.Ordinal);
                while (StrictJson.ReadName(ref reader) is { } name)
                {
                    named.Add(new(name, ReadParameter(ref reader, $"{where}.{name}", earlier, out var reference)));
                    if (reference is not null)
                    {
                        byName[StatementParameters.BareName(name)] = reference;
                    }
                }

                try
                {
                    var parameters = StatementParameters.FromNamed(named);
                    references.AddRange(
                        parameters
                            .Named!.Keys.Index()
                            .Where(key => byName.ContainsKey(key.Item))
                            .Select(key => byName[key.Item] with { Parameter = key.Index })
                    );
                    return parameters;
                }
                catch (ArgumentException)
                {
                    throw StrictJson.Bad(
                        $"A parameter in \"{where}\" is given twice (\":name\", \"@name\" and \"$name\" are the same as \"name\")."
                    );
                }

            default:
                throw StrictJson.Bad(
                    $"\"{where}\" must be an array of values or an object of named values, not {StrictJson.Describe(reader.TokenType)}."
                );
        }
    }

    /// <summary>Reads a value, or a reference, whose value is NULL for now.</summary>
    private static SqlValue ReadParameter(
        ref Utf8JsonReader reader,
        string where,
        List<Statement>? earlier,
        out ParameterReference? reference
    )
    {
        reference = ReferenceParser.IsReference(reader) ? ReferenceParser.Read(ref reader, where, earlier) : null;
        return reference is null ? StrictJson.ReadValue(ref reader, where) : SqlValue.Null;
    }
}
