namespace DistDb.Node.Engine;

/// <summary>
/// Reads a table with any number of result columns. SQLite has the same column limit for results and tables, so a query that adds the rowid
/// or key can exceed it. The columns are then spread over several statements that scan the table in lockstep.
/// </summary>
/// <param name="connection">Must be in a transaction if there may be other writers.</param>
/// <param name="source">The rest of the query, from <c>FROM</c> on; its order must not depend on the columns.</param>
internal sealed class WideQuery(Connection connection, IReadOnlyList<string> columns, string source) : IDisposable
{
    private readonly InternalStatement[] _parts =
    [
        .. columns.Chunk(connection.ColumnCountMax).Select(part => connection.CreateInternal($"SELECT {string.Join(", ", part)} {source}")),
    ];
    private readonly int _partColumnCount = connection.ColumnCountMax;

    public int ColumnCount { get; } = columns.Count;

    /// <summary>Moves to the next row.</summary>
    /// <returns>False if there are no more rows.</returns>
    /// <exception cref="StorageFailedException">The table cannot be read.</exception>
    public bool Step()
    {
        var isRow = _parts[0].Step();
        foreach (var part in _parts.AsSpan(1))
        {
            if (part.Step() != isRow)
            {
                throw new InvalidOperationException("The table was changed during the read.");
            }
        }

        return isRow;
    }

    /// <summary>The statement that contains a column, and the column's position in it.</summary>
    public (InternalStatement Statement, int Column) Locate(int column)
    {
        var part = column < _partColumnCount ? 0 : column / _partColumnCount;
        return (_parts[part], column - (part * _partColumnCount));
    }

    public void Dispose()
    {
        foreach (var part in _parts)
        {
            part.Dispose();
        }
    }
}
