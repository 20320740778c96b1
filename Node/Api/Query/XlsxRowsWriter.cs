using System.Text.RegularExpressions;
using DistDb.Data.Core;
using SpreadCheetah;
using SpreadCheetah.Styling;

namespace DistDb.Node.Api.Query;

/// <summary>
/// Writes results as an Excel workbook (.xlsx), whose cells have types, so that text never becomes a formula or a number. The workbook is
/// written to memory, from which the caller takes it piece by piece. Without <see cref="End"/>, it is no valid file. Not thread safe.
/// </summary>
internal sealed partial class XlsxRowsWriter : IDisposable
{
    public const string ContentType = "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet";

    // The limits of Excel. It keeps 15 digits of an integer, and has no infinity and no subnormal numbers.
    private const int SheetRowsMax = 1_048_576;
    private const int CellLengthMax = 32_767;
    private const long IntegerMax = 999_999_999_999_999;

    /// <summary>Wide enough for the longest integer, which would otherwise appear as ####.</summary>
    private const int ColumnWidth = 18;

    private readonly ForwardStream _pending = new();
    private readonly Spreadsheet _workbook;
    private readonly StyleId _integer;
    private IReadOnlyList<string> _columns = [];
    private int _sheetCount;
    private long _rowCount;

    public XlsxRowsWriter()
    {
        var options = new SpreadCheetahOptions { PreserveStringWhitespace = true, DocumentProperties = null };
        _workbook = Spreadsheet.CreateNewAsync(_pending, options).AsTask().GetAwaiter().GetResult();

        // The general format shows integers of more than 11 digits with an exponent.
        _integer = _workbook.AddStyle(new() { Format = NumberFormat.Standard(StandardNumberFormat.NoDecimalPlaces) });
    }

    /// <summary>The number of bytes that <see cref="Take"/> would return.</summary>
    public long PendingBytes => _pending.Length;

    /// <summary>Begins a result on a new sheet.</summary>
    /// <inheritdoc cref="Write" path="/exception"/>
    public void Begin(IReadOnlyList<string> columns)
    {
        (_columns, _rowCount) = (columns, 0);
        BeginSheet();
    }

    /// <summary>Adds a row. When a sheet is full, the result continues on another one.</summary>
    /// <exception cref="InvalidDataException">A value is too long for a cell.</exception>
    public void Write(SqlValue[] row)
    {
        if (_workbook.NextRowNumber > SheetRowsMax)
        {
            BeginSheet();
        }

        _rowCount++;
        Complete(_workbook.AddRowAsync(row.Select(CellOf).ToArray()));
    }

    /// <summary>Completes the workbook, which must have a result.</summary>
    public void End() => Complete(_workbook.FinishAsync());

    /// <summary>Removes and returns the next bytes of the file.</summary>
    public byte[] Take()
    {
        var bytes = _pending.ToArray();
        _pending.SetLength(0);
        return bytes;
    }

    public void Dispose()
    {
        _workbook.Dispose();
        _pending.Dispose();
    }

    /// <summary>The library has only asynchronous methods, but writing to memory never waits.</summary>
    private static void Complete(ValueTask task) => task.AsTask().GetAwaiter().GetResult();

    private void BeginSheet()
    {
        Complete(_workbook.StartWorksheetAsync($"Sheet{++_sheetCount}", new() { FrozenRows = 1, DefaultColumnWidth = ColumnWidth }));
        Complete(_workbook.AddHeaderRowAsync(_columns.Select(TextOf).ToArray()));
    }

    private StyledCell CellOf(SqlValue value, int column) =>
        value switch
        {
            { Kind: SqlValueKind.Integer, Integer: >= -IntegerMax and <= IntegerMax } => new(value.Integer, _integer),
            { Kind: SqlValueKind.Real, Real: var real } when real == 0 || double.IsNormal(real) => new(real, null),
            _ => new(CsvRowsWriter.TextOf(value) is { } text ? TextOf(text, column) : null, null),
        };

    private string TextOf(string text, int column) =>
        text.Length <= CellLengthMax
            ? Unsafe().Replace(text, match => $"_x{(int)match.ValueSpan[0]:X4}_")
            : throw new InvalidDataException(
                $"The value of \"{_columns[column]}\" in row {_rowCount} is longer than the 32,767 characters that fit into a cell of a "
                    + "spreadsheet. The export is incomplete; shorten the value with substr(), omit its column, or export CSV or JSON."
            );

    /// <summary>
    /// The characters that XML cannot contain or would change, which the library drops, and an underscore that would begin their escape
    /// sequence (ST_Xstring in ECMA-376).
    /// </summary>
    [GeneratedRegex(@"[\x00-\x08\x0b-\x1f\ufffe\uffff]|_(?=x[0-9a-fA-F]{1,4}[_\x00-\x1f\ufffe\uffff])")]
    private static partial Regex Unsafe();

    /// <summary>In a stream that can seek, a ZIP archive would go back to change bytes that were already taken.</summary>
    private sealed class ForwardStream : MemoryStream
    {
        public override bool CanSeek => false;
    }
}
