using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using DistDb.Data.Core;

namespace DistDb.Data;

/// <summary>
/// Parses a node's response as it arrives: a single result or an array of <c>results</c>. Rows of a query are returned before the response
/// is complete, so memory use depends only on the largest row.
/// </summary>
internal sealed class AnswerReader(HttpResponseMessage response, Stream stream) : IDisposable
{
    private const int BufferBytes = 32 * 1024;

    private readonly List<string> _texts = [];
    private byte[] _buffer = ArrayPool<byte>.Shared.Rent(BufferBytes);
    private int _start;
    private int _end;
    private bool _isLast;
    private JsonReaderState _state;

    /// <summary>JSON depth of a result's fields: 1, or 3 within <c>results</c>.</summary>
    private int _depth = 1;

    private string _field = "";
    private string _counter = "";
    private StatementResult? _result;
    private SqlValue[]? _row;
    private int _column;
    private SqlValue[]? _finished;
    private bool _hasEnded;

    private enum Piece
    {
        /// <summary>More data is needed.</summary>
        None,

        /// <summary>The columns of a result; its rows follow.</summary>
        Head,
        Row,

        /// <summary>The end of a result.</summary>
        Result,
        End,
    }

    /// <summary>The log index that the response reflects. Known only at the end.</summary>
    public long Index { get; private set; }

    /// <summary>Whether it is the result of an offline write that is not committed. Known only at the end.</summary>
    public bool IsTentative { get; private set; }

    /// <summary>The connection's new counters; null if they are unchanged. Known only at the end.</summary>
    public SessionCounters? Counters { get; private set; }

    /// <summary>Reads the response to a single statement: a write to its end, a query to its end or first row.</summary>
    /// <param name="streams">Whether to stop at the first row of a query.</param>
    /// <param name="cancellation">Cancels the reading.</param>
    /// <returns>The result. If its <see cref="StatementResult.Rest"/> is set, the result owns this reader.</returns>
    public async Task<StatementResult> ReadResultAsync(bool streams, CancellationToken cancellation)
    {
        while (true)
        {
            switch (await NextAsync(cancellation).ConfigureAwait(false))
            {
                case Piece.Head when streams && _result!.RowsAffected is null:
                    var query = _result;
                    query.Rest = this;
                    if (await ReadRowAsync(cancellation).ConfigureAwait(false) is { } first)
                    {
                        query.Rows.Add(first);
                    }
                    else
                    {
                        query.Rest = null;
                    }

                    return query;
                case Piece.Row:
                    _result!.Rows.Add(_finished!);
                    break;
                case Piece.End:
                    return _result!;
            }
        }
    }

    /// <summary>Reads a response with all its results, and closes it.</summary>
    public static async Task<Answer> ReadAllAsync(Uri server, HttpResponseMessage response, CancellationToken cancellation)
    {
        using var reader = new AnswerReader(response, await response.Content.ReadAsStreamAsync(cancellation).ConfigureAwait(false));
        return await reader.ReadResultsAsync(cancellation).ConfigureAwait(false);
    }

    private async Task<Answer> ReadResultsAsync(CancellationToken cancellation)
    {
        var results = new List<StatementResult>();
        while (true)
        {
            switch (await NextAsync(cancellation).ConfigureAwait(false))
            {
                case Piece.Row:
                    _result!.Rows.Add(_finished!);
                    break;
                case Piece.Result:
                    results.Add(_result!);
                    break;
                case Piece.End:
                    return new(results, Index, Counters, IsTentative);
            }
        }
    }

    /// <summary>Reads the next row of a query; returns null at the end.</summary>
    /// <exception cref="IOException">The connection was lost.</exception>
    /// <exception cref="HttpRequestException">The connection was lost.</exception>
    public async ValueTask<SqlValue[]?> ReadRowAsync(CancellationToken cancellation) =>
        _hasEnded
            ? null
            : await NextAsync(cancellation).ConfigureAwait(false) switch
            {
                Piece.Row => _finished,
                Piece.End => null,
                var piece => throw new FormatException($"Expected a row, not {piece}."),
            };

    /// <summary>Returns the next row if it is already buffered; false if more data must be read or there are no more rows.</summary>
    public bool TryReadRow([NotNullWhen(true)] out SqlValue[]? row)
    {
        row = null;
        if (_hasEnded)
        {
            return false;
        }

        var piece = Take();
        _hasEnded = piece == Piece.End;
        row = piece == Piece.Row ? _finished : null;
        return row is not null;
    }

    public void Dispose()
    {
        response.Dispose();
        if (_buffer.Length > 0)
        {
            ArrayPool<byte>.Shared.Return(_buffer);
            _buffer = [];
        }

        (_hasEnded, _start, _end) = (true, 0, 0);
    }

    private async ValueTask<Piece> NextAsync(CancellationToken cancellation)
    {
        while (true)
        {
            var piece = Take();
            if (piece == Piece.End)
            {
                _hasEnded = true;
            }

            if (piece != Piece.None)
            {
                return piece;
            }

            if (_isLast)
            {
                throw new JsonException("The response is incomplete.");
            }

            await FillAsync(cancellation).ConfigureAwait(false);
        }
    }

    private async ValueTask FillAsync(CancellationToken cancellation)
    {
        if (_start > 0)
        {
            _buffer.AsSpan(_start, _end - _start).CopyTo(_buffer);
            (_start, _end) = (0, _end - _start);
        }

        if (_end == _buffer.Length)
        {
            // A single value does not fit. The buffer can grow because the size of values is limited.
            var larger = ArrayPool<byte>.Shared.Rent(_buffer.Length * 2);
            _buffer.AsSpan(0, _end).CopyTo(larger);
            ArrayPool<byte>.Shared.Return(_buffer);
            _buffer = larger;
        }

        var count = await stream.ReadAsync(_buffer.AsMemory(_end), cancellation).ConfigureAwait(false);
        _end += count;
        _isLast = count == 0;
    }

    private Piece Take()
    {
        var json = new Utf8JsonReader(_buffer.AsSpan(_start, _end - _start), _isLast, _state);
        var piece = Piece.None;
        while (piece == Piece.None && json.Read())
        {
            piece = TakeToken(ref json);
        }

        _start += (int)json.BytesConsumed;
        _state = json.CurrentState;
        return piece;
    }

    private Piece TakeToken(ref Utf8JsonReader json)
    {
        switch (json.TokenType)
        {
            case JsonTokenType.StartObject when json.CurrentDepth == 0:
                _result = new();
                return Piece.None;
            case JsonTokenType.EndObject when json.CurrentDepth == 0:
                return Piece.End;
            case JsonTokenType.PropertyName when json.CurrentDepth == _depth || json.CurrentDepth == 1:
                _field = json.GetString()!;
                return Piece.None;
            case JsonTokenType.StartObject when _field == SessionCountersJson.Name:
                Counters = SessionCounters.Unknown;
                return Piece.None;
            case JsonTokenType.PropertyName when _field == SessionCountersJson.Name:
                _counter = json.GetString()!;
                return Piece.None;
            case JsonTokenType.StartArray when _field == "results" && json.CurrentDepth == 1:
                _depth = 3;
                return Piece.None;
            case JsonTokenType.EndArray when _depth == 3 && json.CurrentDepth == 1:
                _depth = 1;
                return Piece.None;
            case JsonTokenType.StartObject when _depth == 3 && json.CurrentDepth == 2:
                _result = new();
                return Piece.None;
            case JsonTokenType.EndObject when _depth == 3 && json.CurrentDepth == 2:
                return Piece.Result;
            case JsonTokenType.EndArray when _field is "columns" or "types":
                TakeTexts();
                return Piece.None;
            case JsonTokenType.StartArray when _field == "rows" && json.CurrentDepth == _depth:
                return Piece.Head;
            case JsonTokenType.StartArray when _field == "rows" && json.CurrentDepth == _depth + 1:
                (_row, _column) = (new SqlValue[_result!.Columns!.Count], 0);
                return Piece.None;
            case JsonTokenType.EndArray when _field == "rows" && json.CurrentDepth == _depth + 1:
                _finished = _row;
                return Piece.Row;
            case JsonTokenType.True when _field == "tentative":
                IsTentative = true;
                return Piece.None;
            case JsonTokenType.Null or JsonTokenType.Number or JsonTokenType.String:
                TakeValue(ref json);
                return Piece.None;
            default:
                return Piece.None;
        }
    }

    private void TakeTexts()
    {
        if (_field == "columns")
        {
            _result!.Columns = [.. _texts];
        }
        else
        {
            _result!.Types = [.. _texts];
        }

        _texts.Clear();
    }

    private void TakeValue(ref Utf8JsonReader json)
    {
        switch (_field)
        {
            case "columns" or "types":
                _texts.Add(json.GetString()!);
                break;
            case "rows":
                _row![_column++] = json.TokenType switch
                {
                    JsonTokenType.Null => SqlValue.Null,
                    JsonTokenType.Number => SqlValueJson.ReadNumber(json.ValueSpan),
                    // A string inside an object is a blob: {"base64": "..."}.
                    _ when json.CurrentDepth > _depth + 2 => SqlValue.From(json.GetBytesFromBase64()),
                    _ => SqlValue.From(json.GetString()!),
                };
                break;
            case "rows_affected":
                _result!.RowsAffected = json.GetInt64();
                break;
            case SessionCountersJson.Name:
                Counters = SessionCountersJson.With(Counters!, _counter, json.GetInt64());
                break;
            case "index":
                Index = json.GetInt64();
                break;
        }
    }
}
