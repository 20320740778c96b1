using DistDb.Node.Commands;

namespace DistDb.Node.Engine.Statements;

/// <summary>
/// Counts the rows of a statement, and can keep the first. Unlike the result for the client, this is the same on all replicas: it depends
/// neither on whether a client waits, nor on the memory that its node has reserved.
/// </summary>
/// <param name="firstBytesMax">The maximum memory for the first row; null if it is not needed.</param>
internal sealed class RowObserver(long? firstBytesMax)
{
    private RowCollector? _first;

    /// <summary>The number of returned rows.</summary>
    public long Count { get; private set; }

    /// <summary>Whether the statement has columns. Known at its end.</summary>
    public bool HasColumns { get; set; }

    /// <summary>The columns and the first row; null if there is no row, or it is not needed.</summary>
    public RowSet? First => field ??= _first?.ToRowSet();

    /// <summary>The memory for the first row. If it exceeds the maximum, the row is incomplete.</summary>
    public long FirstBytes => _first?.Bytes ?? 0;

    public void OnRow(PreparedStatement statement)
    {
        if (Count++ == 0 && firstBytesMax is { } bytesMax)
        {
            _first = new(statement);
            _ = _first.Add(bytesMax);
        }
    }
}
