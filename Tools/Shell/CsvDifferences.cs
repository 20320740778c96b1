using DistDb.Data;
using DistDb.Data.Core;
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

    /// <summary>Includes a row.</summary>
    public void Add(SqlValue[] row)
    {
        for (var i = 0; i < row.Length; i++)
        {
            _columns[i].Add(row[i]);
        }
    }

    /// <summary>Returns a warning with a remedy for each such column.</summary>
    /// <exception cref="DistDbException">No node responded.</exception>
    public async Task<List<string>> DescribeAsync(CancellationToken cancellation)
    {
        // The type in a result may be that of the first value of an untyped column. Most results need no request to find that out.
        if (_columns.Zip(reader.Types).All(one => one.First.Describe(one.Second) is null && one.First.Describe("") is null))
        {
            return [];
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
        return [.. warnings.OfType<string>()];
    }

    private sealed class Column(string name)
    {
        private const string UseDump = "For an exact copy, use .dump or .backup.";

        private readonly CsvColumn _imported = new(name);
        private bool _hasBlob;
        private bool _hasText;
        private bool _hasNumber;

        public void Add(SqlValue value)
        {
            _hasBlob |= value.Kind == SqlValueKind.Blob;
            _hasText |= value.Kind == SqlValueKind.Text;
            _hasNumber |= value.Kind is SqlValueKind.Integer or SqlValueKind.Real;
            _imported.Observe(_hasBlob ? null : CsvRowsWriter.FieldOf(value));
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
            _imported.Target = new(type, IsNotNull: false, isExact, IsGenerated: false);
            var (isReadAsBlob, isInferred) = (_imported.IsBase64, _imported.Target.IsUntyped);
            var isReadAsText = isInferred && _imported.InferredType == "TEXT";
            var problem =
                (_hasBlob && (_hasText || _hasNumber)) || (_hasNumber && (isReadAsBlob || (isInferred && (_hasText || isReadAsText))))
                    ? $"has values whose types would change if this CSV were imported. {UseDump}"
                : _hasBlob && !isReadAsBlob ? $"has blobs, which are written in base64. To import them, {_imported.Advise("--base64")}."
                : _hasText && (isReadAsBlob || (isInferred && !isReadAsText) || _imported.IsAmbiguous)
                    ? $"has text that could be mistaken for numbers or blobs. To import it, {_imported.Advise("--text")}."
                : null;
            return problem is null ? null : $"The column {SqlName.Quote(name)} {problem}";
        }
    }
}
