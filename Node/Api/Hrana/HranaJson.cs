using System.Globalization;
using System.Text.Json;
using System.Text.Unicode;
using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Commands;
using DistDb.Node.Engine.Statements;

namespace DistDb.Node.Api.Hrana;

/// <summary>Hrana's JSON: values, statements, conditions and results. Invalid input throws an <see cref="HranaException"/>.</summary>
internal static class HranaJson
{
    /// <summary>Hrana's values: objects with a type.</summary>
    public static ValueFormat Values { get; } = new(WriteValue, BeginValue, PadsBase64: false);

    // The writer would otherwise search each of these for characters to escape, for each value of a result.
    private static readonly JsonEncodedText _type = JsonEncodedText.Encode("type");
    private static readonly JsonEncodedText _text = JsonEncodedText.Encode("text");
    private static readonly JsonEncodedText _blob = JsonEncodedText.Encode("blob");
    private static readonly JsonEncodedText _value = JsonEncodedText.Encode("value");
    private static readonly JsonEncodedText _base64 = JsonEncodedText.Encode("base64");

    /// <summary>Parses the body of a request, which must be an object.</summary>
    public static JsonDocument Parse(byte[] body)
    {
        // A document checks its strings only when they are read, which may be after the first statements were executed.
        StrictJson.ReadBody(body, Check);
        try
        {
            return JsonDocument.Parse(body, new() { AllowDuplicateProperties = false });
        }
        catch (JsonException)
        {
            throw new HranaException("An object in the body has the same member twice. Nothing was done; remove one of them.");
        }

        static bool Check(ReadOnlySpan<byte> json)
        {
            var reader = new Utf8JsonReader(json);
            reader.Read();
            StrictJson.Expect(ref reader, JsonTokenType.StartObject, "The body", "a JSON object");
            while (reader.Read())
            {
                if (
                    reader.TokenType is JsonTokenType.String or JsonTokenType.PropertyName
                    && (reader.ValueIsEscaped || !Utf8.IsValid(reader.ValueSpan))
                )
                {
                    _ = reader.GetString();
                }
            }

            return true;
        }
    }

    /// <summary>Reads the text of one or several statements; null as for <see cref="HranaStream.FindSql"/>.</summary>
    /// <param name="stream">Provides the stored texts; null to check only the form of the element.</param>
    public static string? ReadSql(JsonElement element, HranaStream? stream)
    {
        if (Member(element, "sql") is { } sql)
        {
            return Text(sql, "sql");
        }

        var id = Int(Member(element, "sql_id") ?? throw new HranaException("A statement must have \"sql\" or \"sql_id\"."), "sql_id");
        return stream?.FindSql(id);
    }

    public static HranaStatement ReadStatement(JsonElement? statement, HranaStream? stream)
    {
        if (statement is not { ValueKind: JsonValueKind.Object } element)
        {
            throw new HranaException("\"stmt\" is missing, or is not an object.");
        }

        List<SqlValue> positional = [.. Items(element, "args").Select(ReadValue)];
        List<KeyValuePair<string, SqlValue>> named =
        [
            .. Items(element, "named_args")
                .Select(a =>
                    KeyValuePair.Create(
                        Text(Member(a, "name"), "name"),
                        ReadValue(Member(a, "value") ?? throw new HranaException("A named argument must have a \"value\"."))
                    )
                ),
        ];
        var wantRows = Member(element, "want_rows") is not { ValueKind: JsonValueKind.False };
        if (ReadSql(element, stream) is not { } sql)
        {
            return new(new("", StatementParameters.None), wantRows) { IsTextMissing = true };
        }

        if (positional.Count > 0 && named.Count > 0)
        {
            return new(
                new(sql, StatementParameters.None),
                wantRows,
                new("ARGS_BOTH_POSITIONAL_AND_NAMED", "A statement can have positional or named arguments, not both.")
            );
        }

        try
        {
            return new(
                NumberedParameters.Arrange(
                    new(sql, named.Count > 0 ? StatementParameters.FromNamed(named) : StatementParameters.FromPositional(positional))
                ),
                wantRows
            );
        }
        catch (ArgumentException e)
        {
            return new(new(sql, StatementParameters.None), wantRows, new("ARGS_INVALID", e.Message));
        }
    }

    public static List<HranaStep> ReadBatch(JsonElement? batch, HranaStream? stream)
    {
        var steps = new List<HranaStep>();
        foreach (var step in Items(batch ?? throw new HranaException("\"batch\" is missing."), "steps"))
        {
            var condition = Member(step, "condition") is { } c ? ReadCondition(c, steps.Count, 0) : null;
            steps.Add(new(condition, ReadStatement(Member(step, "stmt"), stream)));
        }

        return steps;
    }

    public static SqlValue ReadValue(JsonElement element)
    {
        switch (Text(Member(element, "type"), "type"))
        {
            case "null":
                return SqlValue.Null;
            case "integer":
                var integer = Member(element, "value");
                return integer is { ValueKind: JsonValueKind.String } text
                    && long.TryParse(text.GetString(), NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var parsed)
                        ? SqlValue.From(parsed)
                    : integer is { ValueKind: JsonValueKind.Number } number && number.TryGetInt64(out var given) ? SqlValue.From(given)
                    : throw new HranaException("The \"value\" of an \"integer\" must be a string with a 64-bit decimal integer.");
            case "float":
                return Member(element, "value") is { ValueKind: JsonValueKind.Number } real ? SqlValue.From(real.GetDouble())
                    : Member(element, "value") is null or { ValueKind: JsonValueKind.Null } ? SqlValue.Null
                    : throw new HranaException("The \"value\" of a \"float\" must be a number.");
            case "text":
                return SqlValue.From(Text(Member(element, "value"), "value"));
            case "blob":
                return SqlValue.From(ReadBase64(Text(Member(element, "base64"), "base64")));
            case var type:
                throw new HranaException($"Unknown value type \"{type}\".");
        }
    }

    private static void WriteValue(Utf8JsonWriter json, SqlValue value)
    {
        switch (value.Kind)
        {
            case SqlValueKind.Null:
                json.WriteRawValue("""{"type":"null"}"""u8, skipInputValidation: true);
                break;
            case SqlValueKind.Integer or SqlValueKind.Real:
                WriteNumber(json, value);
                break;
            case SqlValueKind.Text:
                BeginValue(json, value.Kind);
                json.WriteStringValue(value.Text);
                json.WriteEndObject();
                break;
            case SqlValueKind.Blob:
                BeginValue(json, value.Kind);
                json.WriteStringValue(Base64Of(value));
                json.WriteEndObject();
                break;
            default:
                throw new ArgumentOutOfRangeException(nameof(value), value.Kind, null);
        }
    }

    /// <summary>Writes the whole object of a number as one token, because each token costs more than the formatting.</summary>
    private static void WriteNumber(Utf8JsonWriter json, SqlValue number)
    {
        // The longest object has 51 bytes.
        Span<byte> text = stackalloc byte[64];
        int length;
        if (number.Kind == SqlValueKind.Integer)
        {
            _ = Utf8.TryWrite(text, CultureInfo.InvariantCulture, $$"""{"type":"integer","value":"{{number.Integer}}"}""", out length);
        }
        else
        {
            // JSON has no infinity. libSQL's server and Turso write null too.
            var real = double.IsFinite(number.Real)
                ? SqlValueJson.FormatReal(number.Real, stackalloc char[SqlValueJson.RealCharsMax])
                : "null";
            _ = Utf8.TryWrite(text, $$"""{"type":"float","value":{{real}}}""", out length);
        }

        json.WriteRawValue(text[..length], skipInputValidation: true);
    }

    /// <summary>Encodes the bytes of a blob. libSQL's clients expect no padding.</summary>
    public static string Base64Of(SqlValue blob) => Convert.ToBase64String(blob.Blob).TrimEnd('=');

    public static async ValueTask WriteResultAsync(JsonOutput output, StatementResult result, bool wantRows, double elapsedMs)
    {
        var json = output.Json;
        json.WriteStartObject();
        await WriteColumnsAsync(output, result.Rows);
        json.WriteStartArray("rows"u8);
        await output.WriteRowsAsync(wantRows ? result.Rows?.Rows ?? [] : [], Values);
        json.WriteEndArray();
        WriteCounts(json, result);
        json.WriteNull("replication_index"u8);
        WriteStatistics(json, result, elapsedMs);
        json.WriteEndObject();
    }

    /// <summary>Writes the members with a statement's cost. The rows that it has read are not counted.</summary>
    public static void WriteStatistics(Utf8JsonWriter json, StatementResult result, double elapsedMs)
    {
        json.WriteNumber("rows_read"u8, 0);
        json.WriteNumber("rows_written"u8, result.RowsAffected);
        json.WriteNumber("query_duration_ms"u8, Math.Round(elapsedMs, 3));
    }

    public static async ValueTask WriteBatchAsync(
        JsonOutput output,
        List<HranaStep> steps,
        IReadOnlyList<HranaOutcome> outcomes,
        double elapsedMs
    )
    {
        var json = output.Json;
        json.WriteStartObject();
        json.WriteStartArray("step_results"u8);
        for (var i = 0; i < outcomes.Count; i++)
        {
            if (outcomes[i].Result is { } result)
            {
                await WriteResultAsync(output, result, steps[i].Statement.WantRows, elapsedMs);
            }
            else
            {
                json.WriteNullValue();
            }

            await output.SendIfFullAsync();
        }

        json.WriteEndArray();
        json.WriteStartArray("step_errors"u8);
        foreach (var outcome in outcomes)
        {
            if (outcome.Failure is { } failure)
            {
                failure.Write(json);
            }
            else
            {
                json.WriteNullValue();
            }

            await output.SendIfFullAsync();
        }

        json.WriteEndArray();
        json.WriteNull("replication_index"u8);
        json.WriteEndObject();
    }

    public static async ValueTask WriteColumnsAsync(JsonOutput output, RowSet? rows)
    {
        output.Json.WriteStartArray("cols"u8);
        for (var i = 0; i < (rows?.Columns.Count ?? 0); i++)
        {
            await WriteColumnAsync(output, rows!.Columns[i], i < rows.Declared.Count ? rows.Declared[i] : null);
        }

        output.Json.WriteEndArray();
    }

    public static void WriteCounts(Utf8JsonWriter json, StatementResult result)
    {
        json.WriteNumber("affected_row_count"u8, result.RowsAffected);
        json.WritePropertyName("last_insert_rowid"u8);
        if (result.LastInsertId != 0)
        {
            json.WriteStringValue(result.LastInsertId.ToString(CultureInfo.InvariantCulture));
        }
        else
        {
            json.WriteNullValue();
        }
    }

    public static async ValueTask WriteDescriptionAsync(JsonOutput output, StatementDescription description)
    {
        var json = output.Json;
        json.WriteStartObject();
        json.WriteStartArray("params"u8);
        foreach (var name in description.Parameters)
        {
            json.WriteStartObject();
            json.WritePropertyName("name"u8);
            await output.WriteAsync(name);
            json.WriteEndObject();
        }

        json.WriteEndArray();
        json.WriteStartArray("cols"u8);
        foreach (var (name, declared) in description.Columns)
        {
            await WriteColumnAsync(output, name, declared);
        }

        json.WriteEndArray();
        json.WriteBoolean("is_explain"u8, description.IsExplain);
        json.WriteBoolean("is_readonly"u8, description.IsReadOnly);
        json.WriteEndObject();
    }

    public static JsonElement? Member(JsonElement element, string name) =>
        element.ValueKind == JsonValueKind.Object && element.TryGetProperty(name, out var member) && member.ValueKind != JsonValueKind.Null
            ? member
            : null;

    public static string Text(JsonElement? element, string name) =>
        element is { ValueKind: JsonValueKind.String } text ? text.GetString()! : throw new HranaException($"\"{name}\" must be a string.");

    public static int Int(JsonElement? element, string name) =>
        element is { ValueKind: JsonValueKind.Number } number && number.TryGetInt32(out var value)
            ? value
            : throw new HranaException($"\"{name}\" must be an integer.");

    public static IEnumerable<JsonElement> Items(JsonElement element, string name) =>
        Member(element, name) switch
        {
            null => [],
            { ValueKind: JsonValueKind.Array } array => array.EnumerateArray(),
            _ => throw new HranaException($"\"{name}\" must be an array."),
        };

    private static bool BeginValue(Utf8JsonWriter json, SqlValueKind kind)
    {
        json.WriteStartObject();
        json.WriteString(_type, kind == SqlValueKind.Text ? _text : _blob);
        json.WritePropertyName(kind == SqlValueKind.Text ? _value : _base64);
        return true;
    }

    private static async ValueTask WriteColumnAsync(JsonOutput output, string name, string? declared)
    {
        output.Json.WriteStartObject();
        output.Json.WritePropertyName("name"u8);
        await output.WriteAsync(name);
        output.Json.WritePropertyName("decltype"u8);
        await output.WriteAsync(declared);
        output.Json.WriteEndObject();
    }

    private static HranaCondition ReadCondition(JsonElement element, int step, int depth)
    {
        if (depth > 64)
        {
            throw new HranaException("A condition is nested too deeply.");
        }

        switch (Text(Member(element, "type"), "type"))
        {
            case "ok":
            case "error":
                var other = Int(Member(element, "step"), "step");
                return other >= 0 && other < step
                    ? element.GetProperty("type").ValueEquals("ok")
                        ? new HranaCondition.Ok(other)
                        : new HranaCondition.Error(other)
                    : throw new HranaException($"The condition of step {step} refers to step {other}, which is not an earlier step.");
            case "not":
                return new HranaCondition.Not(
                    ReadCondition(Member(element, "cond") ?? throw new HranaException("\"not\" must have a \"cond\"."), step, depth + 1)
                );
            case "and":
                return new HranaCondition.All([.. Items(element, "conds").Select(c => ReadCondition(c, step, depth + 1))]);
            case "or":
                return new HranaCondition.Any([.. Items(element, "conds").Select(c => ReadCondition(c, step, depth + 1))]);
            case "is_autocommit":
                return new HranaCondition.IsAutocommit();
            case var type:
                throw new HranaException($"Unknown condition type \"{type}\".");
        }
    }

    /// <summary>Decodes base64 with or without padding.</summary>
    public static byte[] ReadBase64(string text)
    {
        var padded = text.TrimEnd('=');
        padded += (padded.Length % 4) switch
        {
            2 => "==",
            3 => "=",
            _ => "",
        };
        try
        {
            return Convert.FromBase64String(padded);
        }
        catch (FormatException)
        {
            throw new HranaException("A \"blob\" must be base64 in the standard alphabet.");
        }
    }
}
