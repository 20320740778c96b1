using System.Collections;
using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Engine.Statements;

namespace DistDb.Node.Database.Reads;

/// <summary>
/// The rows of a large buffered result. All but the first stay in the format of <see cref="WireWriter.WriteValue"/> until they are
/// enumerated, because moving millions of objects through its generations takes the garbage collector longer than the query takes SQLite.
/// Not thread safe.
/// </summary>
internal sealed class PackedRows : IReadOnlyList<SqlValue[]>
{
    /// <summary>With ordinary rows, the buffer of such a page stays out of the heap for large objects.</summary>
    private const int PageBytes = 60 * 1024;

    private readonly List<WireWriter> _pages = [];
    private IReadOnlyList<SqlValue[]> _first = [];
    private SqlValue[][]? _unpacked;

    public int Count { get; private set; }

    public SqlValue[] this[int index] => (_unpacked ??= [.. Unpack()])[index];

    /// <summary>Takes the collector's next row. Call it after the first row, and before each row from then on.</summary>
    public void Receive(RowCollector rows)
    {
        if (rows.Packed is not { BytesWritten: < PageBytes })
        {
            _pages.Add(rows.Packed = new());
        }
    }

    /// <summary>Returns the collector's result with the rows that this object has taken.</summary>
    public RowSet ToRowSet(RowCollector rows)
    {
        var result = rows.ToRowSet();
        (_first, Count) = (result.Rows, rows.Count);
        return result with { Rows = this };
    }

    public IEnumerator<SqlValue[]> GetEnumerator() => Unpack().GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    private IEnumerable<SqlValue[]> Unpack() => _first.Concat(_pages.SelectMany(Unpack));

    private List<SqlValue[]> Unpack(WireWriter page)
    {
        List<SqlValue[]> rows = [];
        for (var reader = new WireReader(page.Written.Span); !reader.AtEnd; )
        {
            rows.Add(reader.ReadValues(_first[0].Length));
        }

        return rows;
    }
}
