using DistDb.Node.Api.Pipeline;

namespace DistDb.Node.Api.Csv;

/// <summary>
/// Reads the rows of a CSV file with a known layout, without the header and the empty rows. An empty field without quotes is NULL, as an
/// export writes it. All methods throw a <see cref="RequestRejectedException"/> if the file is not valid.
/// </summary>
internal sealed class CsvRows(CsvSource source, CsvLayout layout) : IDisposable
{
    private readonly CsvFile _file = new(source, layout.Separator);
    private readonly int _width = layout.Columns.Count;
    private long? _headerLine;

    /// <summary>Empty lines that are returned as NULL before the file's current record.</summary>
    private long _nullsLeft = -1;

    /// <summary>The line, from 1, on which the current row begins.</summary>
    public long Line => _file.Line - Math.Max(0, _nullsLeft);

    /// <inheritdoc cref="CsvFile.Position"/>
    public long Position => _file.Position;

    /// <summary>The skipped records that have no value, but are not blank lines either.</summary>
    public long EmptyCount { get; private set; }

    /// <summary>Moves to the next row; returns false at the end.</summary>
    public bool Read()
    {
        if (_nullsLeft > 0)
        {
            _nullsLeft--;
            return true;
        }

        var blankCount = 0L;
        while (_file.Read())
        {
            var isBeforeRows = layout.Header is not null && _headerLine is null;
            var isBlank = _file.FieldCount < Math.Min(2, _width);
            if (isBeforeRows)
            {
                _headerLine = _file.UsedCount > 0 ? _file.Line : null;
            }
            else if (_file.UsedCount > 0 || (source.Options.KeepsEmptyRows && !isBlank))
            {
                // With one column, an empty line between values is a missing value. Those at the end are left by editors.
                (_nullsLeft, EmptyCount) = (blankCount, EmptyCount - blankCount);
                Check();
                return true;
            }
            else if (!isBlank)
            {
                (EmptyCount, blankCount) = (EmptyCount + 1, _width == 1 ? blankCount + 1 : 0);
            }
        }

        return false;
    }

    /// <summary>Gets a field of the current row, valid until the next call; returns false for NULL.</summary>
    public bool TryGet(int column, out ReadOnlySpan<char> field, out bool isQuoted)
    {
        isQuoted = _nullsLeft <= 0 && _file.IsQuoted(column);
        field = _nullsLeft > 0 ? default : _file[column];
        if (layout.IsPadded && !isQuoted)
        {
            field = field.Trim() is not ['"', ..] and var trimmed
                ? trimmed
                : throw CsvFile.Refusal($"Line {Line}, column {column + 1}: there is a space before the opening quote.", "Remove it.");
        }

        foreach (var text in source.Options.Nulls)
        {
            if (field.Trim().SequenceEqual(text))
            {
                field = default;
                return false;
            }
        }

        return isQuoted || !field.IsEmpty;
    }

    public void Dispose() => _file.Dispose();

    private void Check()
    {
        if (_file.UsedCount > _width || _file.FieldCount < _width)
        {
            var count = _file.UsedCount > _width ? _file.UsedCount : _file.FieldCount;
            throw CsvFile.Refusal(
                $"Line {_file.Line} has {count} fields, but the {(_headerLine is null ? "table" : "header")} has {_width}.",
                "Put fields that contain the separator in quotes, or name another one as in `separator=,`. "
                    + (_headerLine is { } line && _file.Line <= line + 10 ? layout.HeaderAdvice : "")
            );
        }

        // In a new table, the names would turn every column into text.
        var same = 0;
        while (_width > 1 && same < _width && layout.Header is { } header && _file[same].TrimStart('\ufeff').SequenceEqual(header[same]))
        {
            same++;
        }

        if (same == _width && source.Options.HasHeader is null)
        {
            throw CsvFile.Refusal($"Line {_file.Line} repeats the header.", "Remove that line. If it is a row, use `header=true`.");
        }
    }
}
