using System.Buffers;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using DistDb.Data.Core;
using DistDb.Node.Api.Query;

namespace DistDb.Tools.Shell;

/// <summary>Prints rows as an array of JSON objects, with values in the nodes' format.</summary>
internal sealed class JsonPrinter(TextWriter output) : RowsPrinter(output)
{
    private static readonly JsonWriterOptions _options = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    private readonly ArrayBufferWriter<byte> _buffer = new();
    private IReadOnlyList<string>? _keys;

    public override void End() => Output.WriteLine(Count > 0 ? "]" : "[]");

    protected override void Take(SqlValue[] row)
    {
        _keys ??= ResultJson.KeysOf(Columns);
        _buffer.ResetWrittenCount();
        using var json = new Utf8JsonWriter(_buffer, _options);
        json.WriteStartObject();
        for (var i = 0; i < row.Length; i++)
        {
            json.WritePropertyName(_keys[i]);
            SqlValueJson.Write(json, row[i]);
        }

        json.WriteEndObject();
        json.Flush();
        Output.Write(Count > 1 ? ",\n" : "[");
        Output.Write(Encoding.UTF8.GetString(_buffer.WrittenSpan));
    }
}
