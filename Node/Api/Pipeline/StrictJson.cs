using System.Text.Json;
using DistDb.Data.Core;
using DistDb.Node.Commands;

namespace DistDb.Node.Api.Pipeline;

/// <summary>
/// Reads single JSON values strictly. A wrong type, or a number that cannot be represented exactly, is an error, because guessing could
/// lose or change data. Each method expects the reader at the value's first token and leaves it at the last.
/// </summary>
internal static class StrictJson
{
    public static readonly JsonReaderOptions Options = new() { MaxDepth = 16 };

    public delegate T ValueReader<T>(ref Utf8JsonReader reader, string where);

    public static RequestRejectedException Bad(string detail) => new(FailureCode.BadRequest, detail);

    /// <summary>Reads a whole body. For invalid JSON, the error names the position.</summary>
    /// <exception cref="RequestRejectedException">The body is not valid JSON, or <paramref name="read"/> rejects it.</exception>
    public static T ReadBody<T>(ReadOnlySpan<byte> body, RequestBody.Parser<T> read)
    {
        try
        {
            return body.TrimStart(" \t\r\n"u8).IsEmpty ? throw Bad("The body is empty; send a JSON object.") : read(body);
        }
        catch (JsonException e)
        {
            throw Invalid(body, e);
        }
        catch (InvalidOperationException)
        {
            // The reader throws this exception for strings whose escapes are not valid Unicode.
            throw Bad("A string in the body is not valid Unicode text (half of a surrogate pair, or broken UTF-8).");
        }
    }

    public static RequestRejectedException Invalid(ReadOnlySpan<byte> body, JsonException error)
    {
        var at = 0;
        for (var line = 0; line < error.LineNumber; line++)
        {
            at += body[at..].IndexOf((byte)'\n') + 1;
        }

        at = (int)Math.Min(at + (error.BytePositionInLine ?? 0), body.Length);
        var advice = (char)(at < body.Length ? body[at] : 0) switch
        {
            _ when body.TrimStart(" \t\r\n"u8) is not [(byte)'{', ..] => "Send a JSON object in UTF-8, not a form or plain SQL.",
            '\r' or '\n' => @"A string contains a line break, or lacks its closing quote. Write a line break as \n.",
            '\t' => @"A string contains a tab. Write it as \t.",
            '}' or ']' when body[..at].TrimEnd(" \t\r\n"u8) is [.., (byte)','] => "Remove the trailing comma before this position.",
            _ => "Check the quotes and commas.",
        };
        return Bad($"The body is not valid JSON (line {error.LineNumber + 1}, byte {error.BytePositionInLine + 1}). {advice}");
    }

    /// <exception cref="RequestRejectedException">More data follows.</exception>
    public static void RequireEnd(ref Utf8JsonReader reader)
    {
        if (reader.Read())
        {
            throw Bad("The body has more than one JSON value.");
        }
    }

    /// <exception cref="RequestRejectedException">The value is not a string.</exception>
    public static string ReadText(ref Utf8JsonReader reader, string where)
    {
        Expect(ref reader, JsonTokenType.String, $"\"{where}\"", "a string");
        return reader.GetString()!;
    }

    /// <summary>Reads a string or null.</summary>
    /// <exception cref="RequestRejectedException">The value has another type.</exception>
    public static string? ReadOptionalText(ref Utf8JsonReader reader, string where) =>
        reader.TokenType == JsonTokenType.Null ? null : ReadText(ref reader, where);

    /// <summary>Reads the next name of an object and moves to its value. Returns null at the object's end.</summary>
    public static string? ReadName(ref Utf8JsonReader reader)
    {
        if (!reader.Read() || reader.TokenType != JsonTokenType.PropertyName)
        {
            return null;
        }

        var name = reader.GetString()!;
        reader.Read();
        return name;
    }

    /// <summary>Reads the items of an array, whose start the reader is at.</summary>
    public static List<T> ReadItems<T>(ref Utf8JsonReader reader, string where, ValueReader<T> read)
    {
        List<T> items = [];
        while (reader.Read() && reader.TokenType != JsonTokenType.EndArray)
        {
            items.Add(read(ref reader, $"{where}[{items.Count}]"));
        }

        return items;
    }

    /// <summary>Reads a boolean; null is false.</summary>
    /// <exception cref="RequestRejectedException">The value has another type.</exception>
    public static bool ReadFlag(ref Utf8JsonReader reader, string where) =>
        reader.TokenType switch
        {
            JsonTokenType.True => true,
            JsonTokenType.False or JsonTokenType.Null => false,
            var other => throw Bad($"\"{where}\" must be true or false, not {Describe(other)}."),
        };

    /// <summary>Reads a non-negative integer or null.</summary>
    /// <param name="what">The meaning of the number, for the error message.</param>
    /// <exception cref="RequestRejectedException">The value is something else.</exception>
    public static long? ReadCount(ref Utf8JsonReader reader, string where, string what)
    {
        if (reader.TokenType == JsonTokenType.Null)
        {
            return null;
        }

        return reader.TokenType == JsonTokenType.Number && reader.TryGetInt64(out var count) && count >= 0
            ? count
            : throw Bad($"\"{where}\" must be {what}: an integer of at least 0.");
    }

    /// <summary>Reads a positive integer or null.</summary>
    /// <exception cref="RequestRejectedException">The value is something else.</exception>
    public static long? ReadPositive(ref Utf8JsonReader reader, string where, long max, string unit)
    {
        if (reader.TokenType == JsonTokenType.Null)
        {
            return null;
        }

        return reader.TokenType == JsonTokenType.Number && reader.TryGetInt64(out var count) && count >= 1 && count <= max
            ? count
            : throw Bad($"\"{where}\" must be a number of {unit}: an integer from 1 to {max}.");
    }

    /// <summary>Reads an SQL value: null, a boolean as 1 or 0, a number, a string, or a blob as <c>{"base64": "..."}</c>.</summary>
    /// <exception cref="RequestRejectedException">The value is something else, or an integer of more than 64 bits.</exception>
    public static SqlValue ReadValue(ref Utf8JsonReader reader, string where)
    {
        switch (reader.TokenType)
        {
            case JsonTokenType.Null:
                return SqlValue.Null;
            case JsonTokenType.True:
                return SqlValue.From(1);
            case JsonTokenType.False:
                return SqlValue.From(0);
            case JsonTokenType.String:
                return SqlValue.From(reader.GetString()!);
            case JsonTokenType.Number:
                return ReadNumber(ref reader, where);
            case JsonTokenType.StartObject:
                return ReadBlob(ref reader, where);
            default:
                throw Bad(
                    $"\"{where}\" is {Describe(reader.TokenType)}; a value must be null, a boolean, a number, a "
                        + $"string, or {{\"base64\": \"...\"}} for a blob. To store JSON, send it as a string."
                );
        }
    }

    /// <exception cref="RequestRejectedException">The reader is at another type of token.</exception>
    public static void Expect(ref Utf8JsonReader reader, JsonTokenType type, string what, string expected)
    {
        if (reader.TokenType != type)
        {
            throw Bad($"{what} must be {expected}, not {Describe(reader.TokenType)}.");
        }
    }

    /// <summary>The name of a type, for error messages.</summary>
    public static string Describe(JsonTokenType type) =>
        type switch
        {
            JsonTokenType.Null => "null",
            JsonTokenType.True or JsonTokenType.False => "a boolean",
            JsonTokenType.Number => "a number",
            JsonTokenType.String => "a string",
            JsonTokenType.StartArray => "an array",
            _ => "an object",
        };

    private static SqlValue ReadNumber(ref Utf8JsonReader reader, string where)
    {
        if (reader.TryGetInt64(out var integer))
        {
            return SqlValue.From(integer);
        }

        // An integer of more than 64 bits. Converting it to a double would silently change it.
        return reader.ValueSpan.IndexOfAny("."u8[0], "e"u8[0], "E"u8[0]) < 0
            ? throw Bad(
                $"\"{where}\" is an integer of more than 64 bits. Send it as a string, or as a floating-point "
                    + "number (such as 1e20) if an approximation is sufficient."
            )
            : SqlValue.From(reader.GetDouble());
    }

    private static SqlValue ReadBlob(ref Utf8JsonReader reader, string where)
    {
        byte[]? bytes = null;
        if (
            reader.Read()
            && reader.TokenType == JsonTokenType.PropertyName
            && reader.ValueTextEquals("base64"u8)
            && reader.Read()
            && reader.TokenType == JsonTokenType.String
        )
        {
            bytes = reader.TryGetBytesFromBase64(out var decoded) ? decoded : throw Bad($"\"{where}.base64\" is not valid base64.");
        }

        return bytes is not null && reader.Read() && reader.TokenType == JsonTokenType.EndObject
            ? SqlValue.From(bytes)
            : throw Bad(
                $"\"{where}\" is an object; the only object allowed as a value is {{\"base64\": \"...\"}}. To store "
                    + "JSON, send it as a string."
            );
    }
}
