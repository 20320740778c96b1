using System.Data;
using System.Data.Common;
using System.Globalization;
using DistDb.Data.Core;

namespace DistDb.Data;

/// <summary>
/// Creates the table of <c>GetSchemaTable</c>, with the columns that Microsoft.Data.Sqlite has. <c>DataTable.Load</c> enforces what it
/// says: it rejects nulls and duplicates, and merges rows with equal keys. So it has a table's constraint only if the result satisfies it.
/// </summary>
internal static class ResultSchema
{
    /// <param name="reader">Has the names and types.</param>
    /// <param name="connection">The reader's connection.</param>
    /// <param name="rows">The rows of the result.</param>
    /// <param name="described">The rows of <c>PRAGMA result_info</c>. Ignored if the columns have changed since the result.</param>
    public static DataTable Describe(
        DistDbDataReader reader,
        DistDbConnection connection,
        IReadOnlyList<SqlValue[]> rows,
        IReadOnlyList<SqlValue[]> described
    )
    {
        var columns = Enumerable.Range(0, reader.FieldCount).ToArray();
        var isCurrent = described.Select(row => row[0].Text).SequenceEqual(columns.Select(reader.GetName));
        var origins = Array.ConvertAll(columns, i => isCurrent ? Origin.Of(described[i]) : null);
        var keys = Array.FindAll(columns, i => origins[i] is { IsKey: true });
        var hasKey = !keys.Any(HasNull) && AreDistinct(rows, keys);
        var table = SchemaCollections.Create(
            "SchemaTable",
            (SchemaTableColumn.ColumnName, typeof(string)),
            (SchemaTableColumn.ColumnOrdinal, typeof(int)),
            (SchemaTableColumn.ColumnSize, typeof(int)),
            (SchemaTableColumn.NumericPrecision, typeof(short)),
            (SchemaTableColumn.NumericScale, typeof(short)),
            (SchemaTableColumn.IsUnique, typeof(bool)),
            (SchemaTableColumn.IsKey, typeof(bool)),
            (SchemaTableOptionalColumn.BaseServerName, typeof(string)),
            (SchemaTableOptionalColumn.BaseCatalogName, typeof(string)),
            (SchemaTableColumn.BaseColumnName, typeof(string)),
            (SchemaTableColumn.BaseSchemaName, typeof(string)),
            (SchemaTableColumn.BaseTableName, typeof(string)),
            (SchemaTableColumn.DataType, typeof(Type)),
            ("DataTypeName", typeof(string)),
            (SchemaTableColumn.AllowDBNull, typeof(bool)),
            (SchemaTableColumn.IsAliased, typeof(bool)),
            (SchemaTableColumn.IsExpression, typeof(bool)),
            (SchemaTableOptionalColumn.IsAutoIncrement, typeof(bool)),
            (SchemaTableColumn.IsLong, typeof(bool))
        );
        foreach (var (i, origin) in origins.Select((origin, i) => (i, origin)))
        {
            var isAliased = origin?.Column != reader.GetName(i);
            table.Rows.Add(
                reader.GetName(i),
                i,
                -1,
                null,
                null,
                origin is null ? null : origin.IsUnique && !isAliased && AreDistinct(rows, [i]),
                origin is null ? null : origin.IsKey && hasKey,
                connection.DataSource,
                origin is null ? null : "main",
                origin?.Column,
                null,
                origin?.Table,
                FieldValue.CommonType(rows.Select(row => row[i])) ?? reader.GetFieldType(i),
                reader.GetDataTypeName(i),
                origin is null ? null : !origin.IsNotNull || isAliased || HasNull(i),
                isAliased,
                origin is null,
                origin?.IsAutoincrement,
                null
            );
        }

        return table;

        bool HasNull(int column) => rows.Any(row => row[column].Kind == SqlValueKind.Null);
    }

    /// <summary>
    /// Whether a <see cref="DataTable"/> can tell all rows apart. It ignores case and trailing spaces, and nulls are equal.
    /// </summary>
    private static bool AreDistinct(IReadOnlyList<SqlValue[]> rows, int[] columns)
    {
        var seen = new HashSet<string>(
            StringComparer.Create(
                CultureInfo.CurrentCulture,
                CompareOptions.IgnoreCase | CompareOptions.IgnoreKanaType | CompareOptions.IgnoreWidth
            )
        );
        return columns.Length > 0 && rows.All(row => seen.Add(string.Join('|', columns.Select(column => TextOf(row[column])))));

        static string TextOf(SqlValue value) =>
            value.Kind switch
            {
                SqlValueKind.Null => "",
                SqlValueKind.Blob => Convert.ToHexString(FieldValue.ToBytes(value)),
                _ => FieldValue.ToText(value).TrimEnd(),
            };
    }

    /// <summary>The table column that a result column comes from.</summary>
    private sealed record Origin(string Table, string Column, bool IsNotNull, bool IsKey, bool IsUnique, bool IsAutoincrement)
    {
        /// <summary>Converts a row of <c>PRAGMA result_info</c>; null for an expression.</summary>
        public static Origin? Of(SqlValue[] row) =>
            row[1].Kind == SqlValueKind.Null
                ? null
                : new(row[1].Text, row[2].Text, row[3].Integer != 0, row[4].Integer != 0, row[5].Integer != 0, row[6].Integer != 0);
    }
}
