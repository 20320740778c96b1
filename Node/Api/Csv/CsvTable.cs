using System.Text.RegularExpressions;
using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;

namespace DistDb.Node.Api.Csv;

/// <summary>
/// A CSV file whose rows were all checked, and whose columns have their types. That takes a first pass, because the meaning of a field
/// such as <c>01/02/2026</c> can depend on the last row.
/// </summary>
internal sealed partial class CsvTable
{
    private readonly CsvSource _source;
    private readonly CsvColumn[] _columns;

    /// <param name="table">The columns of the target table; empty if the import creates it.</param>
    /// <param name="onProgress">Receives the bytes that were read, and may throw to cancel.</param>
    /// <exception cref="RequestRejectedException">The file is not valid, or is ambiguous.</exception>
    public CsvTable(CsvSource source, IReadOnlyList<CsvTarget> table, Action<long> onProgress)
    {
        (_source, Layout) = (source, CsvLayout.Find(source, table));
        var (options, targets) = (source.Options, Layout.Columns);
        CsvValues[] values = [.. targets.Select(_ => new CsvValues(options))];
        Key = table.Count == 0 ? options.Key : null;
        KeyColumn = targets.ToList().FindIndex(target => target.Name.Equals(Key, StringComparison.OrdinalIgnoreCase));
        (long Line, int Column) total = default;
        using var rows = Open();
        while (rows.Read())
        {
            for (var i = 0; i < values.Length; i++)
            {
                if (values[i].IsSettled && i != KeyColumn && !Layout.IsPadded)
                {
                    continue;
                }

                if (rows.TryGet(i, out var field))
                {
                    values[i].Add(field, rows.Line);
                }

                // SQLite would invent a value for an integer key.
                if (i == KeyColumn && field.IsWhiteSpace())
                {
                    throw CsvFile.Refusal($"Line {rows.Line} has no value for the key {SqlName.Quote(Key!)}.", "Choose another key.");
                }
            }

            var label = values.Length > 1 && !rows.TryGet(0, out _) ? 1 : 0;
            total =
                rows.TryGet(label, out var text) && !targets[label].IsChosen && TotalLabel().IsMatch(text) ? (rows.Line, label) : default;
            if (++RowCount % 1024 == 0)
            {
                onProgress(rows.Position);
            }
        }

        if (total.Line > 0 && RowCount > 1 && values.Any(one => one.HasNumber))
        {
            throw CsvFile.Refusal(
                $"Line {total.Line} looks like a row of totals, which would be counted twice.",
                $"Remove that line. If it is an ordinary row, use `type={targets[total.Column].Name}=TEXT`."
            );
        }

        // Programs write all numbers of a file alike, so one column can settle the meaning of another.
        var proofs = values.Where((_, i) => targets[i].Kind is CsvKind.Number or CsvKind.Unknown).Select(one => one.ProvedPoint);
        var proved = proofs.OfType<char>().Distinct().ToList() is [var only] && (only, Layout.Separator) != (',', ',') ? only : (char?)null;
        CsvStyle style = new(Layout.Separator, options.Point ?? proved, options.Dates);
        _columns = [.. targets.Select((target, i) => new CsvColumn(target, values[i], style, isNew: table.Count == 0))];
        EmptyCount = rows.EmptyCount;
    }

    public CsvLayout Layout { get; }

    public IReadOnlyList<CsvColumn> Columns => _columns;

    public long RowCount { get; }

    /// <summary>The definitions of a new table's columns.</summary>
    public IEnumerable<string> Definitions =>
        _columns
            .Select((column, i) => $"{SqlName.Quote(column.Name)} {column.Type}{(i == KeyColumn ? " PRIMARY KEY" : "")}")
            .Prepend(Key is not null && KeyColumn < 0 ? $"{SqlName.Quote(Key)} INTEGER PRIMARY KEY" : null)
            .OfType<string>();

    /// <inheritdoc cref="CsvRows.EmptyCount"/>
    public long EmptyCount { get; }

    private string? Key { get; }

    /// <summary>The position of the <see cref="Key"/> in the file; -1 if it is not there.</summary>
    private int KeyColumn { get; }

    /// <summary>Begins a pass over the rows.</summary>
    public CsvRows Open() => new(_source, Layout);

    /// <summary>Writes the values of the current row, except those of generated columns.</summary>
    /// <exception cref="RequestRejectedException">A field must be base64, but is not.</exception>
    public void Write(CsvRows row, WireWriter output)
    {
        for (var i = 0; i < _columns.Length; i++)
        {
            var column = _columns[i];
            if (column.Target.IsGenerated)
            {
                continue;
            }

            // Spreadsheets do not distinguish an empty text from a missing value.
            var hasValue = row.TryGet(i, out var field);
            if (column.Kind == CsvKind.Text && (hasValue || column.Target.IsNotNull))
            {
                output.WriteByte((byte)SqlValueKind.Text);
                output.WriteText(hasValue ? field : default);
            }
            else
            {
                output.WriteValue(hasValue ? column.Convert(field, row.Line) : SqlValue.Null);
            }
        }
    }

    /// <summary>The line on which the row at a position, from 0, begins.</summary>
    public long FindLine(int position)
    {
        using var rows = Open();
        for (var i = 0; i <= position; i++)
        {
            _ = rows.Read();
        }

        return rows.Line;
    }

    [GeneratedRegex(@"^ *((grand )?totals?|sum):? *\z", RegexOptions.IgnoreCase)]
    private static partial Regex TotalLabel();
}
