using DistDb.Data;
using DistDb.Data.Core;
using DistDb.Node.Api.Csv;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Api.Query;
using DistDb.Tools.Backup;

namespace DistDb.Tools.Shell;

/// <summary>
/// Finds the columns of a result whose values would change if its CSV were imported into columns of the same declared types. CSV has no
/// types, and SQLite stores any value in any column, so only the export can know that.
/// </summary>
/// <param name="reader">The reader, at the result.</param>
internal sealed class CsvDifferences(DistDbDataReader reader)
{
    private readonly Column[] _columns = [.. reader.Names.Select(name => new Column(name))];

    private bool _hasEmptyRow;

    /// <summary>Includes a value of a row.</summary>
    /// <param name="field">Its <see cref="CsvRowsWriter.FieldOf"/>.</param>
    public void Add(SqlValue[] row, int column, ReadOnlySpan<char> field)
    {
        if (row[column].Kind != SqlValueKind.Null)
        {
            _columns[column].Add(row[column].Kind, field);
        }
        else if (column == 0)
        {
            _hasEmptyRow |= Array.TrueForAll(row, value => value.Kind == SqlValueKind.Null);
        }
    }

    /// <summary>Returns a warning with a remedy for each such column.</summary>
    /// <exception cref="DistDbException">No node responded.</exception>
    public async Task<List<string>> DescribeAsync(CancellationToken cancellation)
    {
        List<string> empty = _hasEmptyRow ? ["A row has only NULLs. To import such rows, run distdb import with --empty-rows true."] : [];

        // The type in a result may be that of the first value of an untyped column. Most results need no request to find that out.
        if (_columns.Zip(reader.Types).All(one => one.First.Describe(one.Second) is null && one.First.Describe("") is null))
        {
            return empty;
        }

        const int TableAt = 1;
        const int TypeAt = 8;
        var origins = await reader.DescribeAsync(cancellation);
        var warnings = _columns.Select(
            (column, i) =>
                column.Describe(
                    origins.ElementAtOrDefault(i) is not { } origin || origin[TableAt].Kind == SqlValueKind.Null ? null
                    : origin[TypeAt].Kind == SqlValueKind.Null ? ""
                    : origin[TypeAt].Text
                )
        );
        return [.. empty, .. warnings.OfType<string>()];
    }

    private sealed class Column(string name)
    {
        private const string UseDump = "For an exact copy, use .dump or .backup.";

        private readonly CsvValues _values = new(new());
        private bool _hasBlob;
        private bool _hasText;
        private bool _hasNumber;

        /// <summary>Whether a text is empty, or has spaces around it. An import trims dates, and reads a blank one as NULL.</summary>
        private bool _hasPaddedText;

        public void Add(SqlValueKind kind, ReadOnlySpan<char> field)
        {
            _hasBlob |= kind == SqlValueKind.Blob;
            _hasText |= kind == SqlValueKind.Text;
            _hasPaddedText |= kind == SqlValueKind.Text && (field.IsEmpty || field.Trim().Length < field.Length);
            _hasNumber |= kind is SqlValueKind.Integer or SqlValueKind.Real;
            if (!_hasBlob && !_values.IsSettled)
            {
                _values.Add(field, line: 1);
            }
        }

        /// <param name="type">The declared type. Null for an expression, whose numbers and texts have no column to return to.</param>
        public string? Describe(string? type)
        {
            if (type is null && !_hasBlob)
            {
                return null;
            }

            // ANY keeps each value's type only in a STRICT table. A result does not say whether its table is one, so both cases count.
            var mayBeExact = "ANY".Equals(type, StringComparison.OrdinalIgnoreCase);
            return (mayBeExact ? Describe(type!, isExact: true) : null) ?? Describe(type ?? "", isExact: false);
        }

        private string? Describe(string type, bool isExact)
        {
            CsvTarget target = new(name, type, IsExact: isExact);
            var kind = FindKind(target);
            var keepsText = kind is CsvKind.Text or CsvKind.Other || (kind == CsvKind.Date && !_values.HasLocalDate && !_hasPaddedText);
            var problem =
                (_hasBlob && (_hasText || _hasNumber))
                || (_hasNumber && (kind is CsvKind.Blob or CsvKind.Text || (_hasText && target.Kind == CsvKind.Unknown)))
                    ? $"has values whose types would change if this CSV were imported. {UseDump}"
                : _hasBlob && kind != CsvKind.Blob ? $"has blobs, which are written in base64. To import them, {Advise("BLOB")}."
                : (_hasText && !keepsText) || (kind == CsvKind.Date && _values.HasLocalDate) || kind is null
                    ? $"has values that an import would convert or refuse. To keep them, {Advise("TEXT")}."
                : null;
            return problem is null ? null : $"The column {SqlName.Quote(name)} {problem}";
        }

        /// <summary>How an import would read the column; null if it would refuse the file.</summary>
        private CsvKind? FindKind(CsvTarget target)
        {
            try
            {
                return new CsvColumn(target, _values, new(Separator: ',', Point: null, Dates: null), isNew: false).Kind;
            }
            catch (RequestRejectedException)
            {
                return null;
            }
        }

        private string Advise(string type) => CsvImport.ForTools($"run distdb import with `type={name}={type}`");
    }
}
