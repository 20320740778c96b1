using System.Text.Json;
using DistDb.Data.Core;

namespace DistDb.Node.Api.Pipeline;

/// <summary>How a protocol writes SQL values as JSON.</summary>
/// <param name="BeginLong">Writes what precedes the string of a text or blob, and returns whether that has begun an object.</param>
internal sealed record ValueFormat(
    Action<Utf8JsonWriter, SqlValue> Write,
    Func<Utf8JsonWriter, SqlValueKind, bool> BeginLong,
    bool PadsBase64
)
{
    /// <summary>The format of DistDb's own API; see <see cref="SqlValueJson"/>.</summary>
    public static ValueFormat Plain { get; } = new(SqlValueJson.Write, BeginPlain, PadsBase64: true);

    private static bool BeginPlain(Utf8JsonWriter json, SqlValueKind kind)
    {
        if (kind != SqlValueKind.Blob)
        {
            return false;
        }

        json.WriteStartObject();
        json.WritePropertyName("base64"u8);
        return true;
    }
}
