using System.Buffers;
using System.Text.Json;
using DistDb.Data.Core;
using DistDb.Node.Cluster;

namespace DistDb.Node.Api.Pipeline;

/// <summary>
/// Writes JSON at the speed at which the client receives it, in every protocol (docs/design/resources.md). So a response needs little
/// memory beyond that of its values, which are reserved. Their JSON can be much larger: escaped text is up to six times as long, and rows
/// as objects repeat the names of their columns. Not thread safe.
/// </summary>
internal sealed class JsonOutput : IDisposable
{
    /// <summary>
    /// Bytes to buffer before they are passed to ASP.NET Core, which buffers about as many before it waits for the client.
    /// </summary>
    public const int FlushBytes = 64 * 1024;

    /// <summary>
    /// Longer texts and blobs are written in pieces of this length. A multiple of three, so that base64 needs no padding.
    /// </summary>
    private const int PieceLength = 12 * 1024;

    private readonly IBufferWriter<byte> _buffer;
    private readonly HttpContext? _context;
    private long _lineBytes;
    private long _sentBytes;

    /// <summary>Writes the body of a response.</summary>
    public JsonOutput(HttpContext context, bool isPretty = false)
        : this(context.Response.BodyWriter, isPretty) => _context = context;

    private JsonOutput(IBufferWriter<byte> buffer, bool isPretty) => (_buffer, Json) = (buffer, new(buffer, Options(isPretty)));

    /// <summary>For short content. Call <see cref="SendIfFullAsync"/> in each loop whose length depends on a client.</summary>
    public Utf8JsonWriter Json { get; }

    /// <summary>
    /// Ends the wait for the client with an <see cref="OperationCanceledException"/>. If it is null, the connection is closed when the
    /// client has read nothing for the node's time limit.
    /// </summary>
    public CancellationToken? Stopped { get; set; }

    private long WrittenBytes => _lineBytes + Json.BytesCommitted + Json.BytesPending;

    /// <summary>
    /// Options for responses. Characters such as emoji are not escaped, because the response is not embedded in a web page.
    /// </summary>
    public static JsonWriterOptions Options(bool isPretty) => new() { Encoder = MinimalJsonEncoder.Instance, Indented = isPretty };

    /// <summary>Returns JSON that is part of another response. The caller limits its size.</summary>
    public static JsonElement ToElement(Func<JsonOutput, ValueTask> write)
    {
        var buffer = new ArrayBufferWriter<byte>();
        using (var output = new JsonOutput(buffer, isPretty: false))
        {
            // Without a client, nothing waits.
            write(output).AsTask().GetAwaiter().GetResult();
        }

        return JsonElement.Parse(buffer.WrittenSpan);
    }

    /// <summary>Writes a value of any size.</summary>
    public ValueTask WriteAsync(SqlValue value, ValueFormat format)
    {
        if (value is { Kind: SqlValueKind.Text, Text.Length: > PieceLength } or { Kind: SqlValueKind.Blob, Blob.Length: > PieceLength })
        {
            return WriteLongAsync(value, format);
        }

        format.Write(Json, value);
        return SendIfFullAsync();
    }

    /// <summary>Writes a text of any size, or null.</summary>
    public ValueTask WriteAsync(string? text) => WriteAsync(text is null ? SqlValue.Null : SqlValue.From(text), ValueFormat.Plain);

    /// <summary>Writes an array of texts.</summary>
    public async ValueTask WriteAsync(IReadOnlyList<string> texts)
    {
        Json.WriteStartArray();
        for (var i = 0; i < texts.Count; i++)
        {
            await WriteAsync(texts[i]);
        }

        Json.WriteEndArray();
    }

    /// <summary>Writes rows, one after the other.</summary>
    /// <param name="keys">The keys of rows as objects; null for arrays.</param>
    public async ValueTask WriteRowsAsync(IEnumerable<SqlValue[]> rows, ValueFormat format, IReadOnlyList<string>? keys = null)
    {
        foreach (var row in rows)
        {
            if (keys is null)
            {
                Json.WriteStartArray();
            }
            else
            {
                Json.WriteStartObject();
            }

            for (var i = 0; i < row.Length; i++)
            {
                if (keys is not null)
                {
                    Json.WritePropertyName(keys[i]);
                }

                await WriteAsync(row[i], format);
            }

            if (keys is null)
            {
                Json.WriteEndArray();
            }
            else
            {
                Json.WriteEndObject();
            }
        }
    }

    /// <summary>Ends a line, after which another JSON value can begin.</summary>
    public ValueTask EndLineAsync()
    {
        EndLine();
        return SendIfFullAsync();
    }

    /// <summary>Sends what was written if that is enough, and waits if the client is slow.</summary>
    public ValueTask SendIfFullAsync() => WrittenBytes - _sentBytes < FlushBytes ? default : SendAsync();

    /// <summary>Sends what was written, and waits if the client is slow.</summary>
    /// <exception cref="OperationCanceledException">The client has disconnected, or <see cref="Stopped"/> is cancelled.</exception>
    /// <exception cref="ResponseAbortedException">The client has read nothing for too long.</exception>
    public async ValueTask SendAsync()
    {
        Json.Flush();
        _sentBytes = WrittenBytes;
        if (_context is null)
        {
            return;
        }

        var flush = _context.Response.BodyWriter.FlushAsync(Stopped ?? _context.RequestAborted);
        if (flush.IsCompleted || Stopped is not null)
        {
            await flush;
            return;
        }

        try
        {
            await flush.AsTask().WaitAsync(_context.RequestServices.GetRequiredService<RequestTimeouts>().Default);
        }
        catch (TimeoutException)
        {
            _context.Abort();
            throw new ResponseAbortedException("The client did not read the response within the time limit.");
        }
    }

    /// <summary>Sends the end of a response that was written only through this object.</summary>
    /// <inheritdoc cref="SendAsync" path="/exception"/>
    public ValueTask EndAsync()
    {
        if (!_context!.Response.HasStarted)
        {
            // FinalNewline cannot extend a response whose length is set.
            if (WrittenBytes > _lineBytes)
            {
                EndLine();
            }

            // Otherwise the response needs a second packet, which marks its end.
            _context.Response.ContentLength = WrittenBytes;
        }

        return SendAsync();
    }

    public void Dispose() => Json.Dispose();

    private void EndLine()
    {
        Json.Flush();
        _lineBytes += Json.BytesCommitted + 1;
        Json.Reset();
        _buffer.Write("\n"u8);
    }

    private async ValueTask WriteLongAsync(SqlValue value, ValueFormat format)
    {
        var isInObject = format.BeginLong(Json, value.Kind);
        var length = value.Kind == SqlValueKind.Text ? value.Text.Length : value.Blob.Length;
        for (var start = 0; start < length; start += PieceLength)
        {
            WritePiece(value, start, Math.Min(PieceLength, length - start), isLast: length - start <= PieceLength, format);
            await SendIfFullAsync();
        }

        if (isInObject)
        {
            Json.WriteEndObject();
        }
    }

    private void WritePiece(SqlValue value, int start, int length, bool isLast, ValueFormat format)
    {
        if (value.Kind == SqlValueKind.Text)
        {
            Json.WriteStringValueSegment(value.Text.AsSpan(start, length), isLast);
            return;
        }

        Span<char> base64 = stackalloc char[PieceLength / 3 * 4];
        _ = Convert.TryToBase64Chars(value.Blob.AsSpan(start, length), base64, out var count);
        Json.WriteStringValueSegment(format.PadsBase64 ? base64[..count] : base64[..count].TrimEnd('='), isLast);
    }
}

/// <summary>The connection was closed during a response.</summary>
/// <param name="reason">A sentence for the log.</param>
internal sealed class ResponseAbortedException(string reason) : Exception(reason);
