using System.Buffers;
using System.IO.Pipelines;
using System.Text.Json;
using DistDb.Data.Core;

namespace DistDb.Tools.Client;

/// <summary>Receives the rows of a response as they arrive.</summary>
internal interface IRowsSink
{
    /// <param name="columns">Column names; they may contain duplicates.</param>
    void Begin(IReadOnlyList<string> columns);

    void Add(SqlValue[] row);
}

/// <summary>A node's response to a statement, without the rows.</summary>
/// <param name="HasRows">Whether the statement returns rows, even if there were none.</param>
/// <param name="RowsAffected">Number of rows changed by a write; null for a read.</param>
/// <param name="LastInsertId">The rowid of the last insert; null for a read.</param>
/// <param name="Index">The result includes at least all log entries up to this index.</param>
/// <param name="Node">The node that responded.</param>
/// <param name="ElapsedMs">Execution time on the node in milliseconds.</param>
internal sealed record StatementAnswer(bool HasRows, long? RowsAffected, long? LastInsertId, long Index, int Node, double ElapsedMs)
{
    /// <summary>The session's new counters; null if they are unchanged.</summary>
    public SessionCounters? Counters { get; init; }
}

/// <summary>Parses the JSON response to one statement row by row, so memory use does not depend on the size of the result.</summary>
internal sealed class RowStream(IRowsSink sink)
{
    private readonly List<string> _columns = [];
    private readonly List<SqlValue> _row = [];
    private JsonReaderState _state;
    private string _field = "";
    private string _counter = "";
    private SessionCounters? _counters;
    private bool _hasRows;
    private long? _rowsAffected;
    private long? _lastInsertId;
    private long? _index;
    private int _node;
    private double _elapsedMs;

    /// <param name="onProgress">Called when data arrives.</param>
    /// <exception cref="FormatException">The response has an unexpected format.</exception>
    /// <exception cref="JsonException">The response is not valid JSON.</exception>
    /// <exception cref="IOException">The connection was lost.</exception>
    public static async Task<StatementAnswer> ReadAsync(Stream stream, IRowsSink sink, Action onProgress, CancellationToken cancellation)
    {
        var rows = new RowStream(sink);
        var pipe = PipeReader.Create(stream, new(bufferSize: 65_536, leaveOpen: true));
        while (true)
        {
            var read = await pipe.ReadAsync(cancellation);
            onProgress();
            pipe.AdvanceTo(rows.Take(read.Buffer, read.IsCompleted), read.Buffer.End);
            if (read.IsCompleted)
            {
                await pipe.CompleteAsync();
                return rows._index is { } index
                    ? new(rows._hasRows, rows._rowsAffected, rows._lastInsertId, index, rows._node, rows._elapsedMs)
                    {
                        Counters = rows._counters,
                    }
                    : throw new FormatException("The response has no index.");
            }
        }
    }

    private SequencePosition Take(ReadOnlySequence<byte> bytes, bool isLast)
    {
        var json = new Utf8JsonReader(bytes, isLast, _state);
        while (json.Read())
        {
            switch (json.TokenType)
            {
                case JsonTokenType.PropertyName when json.CurrentDepth == 1:
                    _field = json.GetString()!;
                    break;
                case JsonTokenType.PropertyName when _field == SessionCountersJson.Name:
                    _counter = json.GetString()!;
                    break;
                case JsonTokenType.StartArray when _field == "rows" && json.CurrentDepth == 1:
                    _hasRows = true;
                    sink.Begin(_columns);
                    break;
                case JsonTokenType.EndArray when _field == "rows" && json.CurrentDepth == 2:
                    sink.Add([.. _row]);
                    _row.Clear();
                    break;
                case JsonTokenType.Null or JsonTokenType.Number or JsonTokenType.String:
                    TakeValue(ref json);
                    break;
            }
        }

        _state = json.CurrentState;
        return json.Position;
    }

    private void TakeValue(ref Utf8JsonReader json)
    {
        switch (_field)
        {
            case "columns":
                _columns.Add(json.GetString()!);
                break;
            case "rows":
                _row.Add(
                    json switch
                    {
                        { TokenType: JsonTokenType.Null } => SqlValue.Null,
                        { TokenType: JsonTokenType.Number } => SqlValueJson.ReadNumber(
                            json.HasValueSequence ? json.ValueSequence.ToArray() : json.ValueSpan
                        ),
                        // A string inside an object is a blob: {"base64": "..."}.
                        { CurrentDepth: > 3 } => SqlValue.From(json.GetBytesFromBase64()),
                        _ => SqlValue.From(json.GetString()!),
                    }
                );
                break;
            case "rows_affected":
                _rowsAffected = json.GetInt64();
                break;
            case "last_insert_id":
                _lastInsertId = json.GetInt64();
                break;
            case SessionCountersJson.Name:
                _counters = SessionCountersJson.With(_counters ?? SessionCounters.Unknown, _counter, json.GetInt64());
                break;
            case "index":
                _index = json.GetInt64();
                break;
            case "node":
                _node = json.GetInt32();
                break;
            case "elapsed_ms":
                _elapsedMs = json.GetDouble();
                break;
        }
    }
}
