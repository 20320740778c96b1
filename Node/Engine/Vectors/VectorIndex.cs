using System.Globalization;
using System.Text.RegularExpressions;
using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Engine.Native;

namespace DistDb.Node.Engine.Vectors;

/// <summary>
/// The definition <c>CREATE INDEX i ON t (libsql_vector_idx(column, 'metric=l2', 'dimensions=3'))</c> (docs/design/determinism.md). For
/// SQLite, it is a small ordinary index whose keys are all NULL. It checks each new row, and tells <see cref="VectorSearch"/> what to
/// search.
/// </summary>
/// <param name="IsEuclidean">Whether the metric is <c>l2</c> instead of the cosine.</param>
/// <param name="Dimensions">The last option, which <see cref="Complete"/> adds; null if another program has created the index.</param>
/// <param name="Condition">The <c>WHERE</c> of a partial index, or null.</param>
/// <param name="OptionsEnd">The position after the last argument in the definition.</param>
internal sealed partial record VectorIndex(string Column, bool IsEuclidean, int? Dimensions, string? Condition, int OptionsEnd)
{
    /// <summary>The function that marks such an index.</summary>
    public const string Function = "libsql_vector_idx";

    private const string DimensionsOption = "dimensions=";

    /// <summary>Reads an index's statement in <c>sqlite_master</c>; null if it is another kind of index.</summary>
    /// <exception cref="FormatException">It calls <see cref="Function"/> in an unsupported way.</exception>
    public static VectorIndex? Parse(string sql)
    {
        if (!FindCalls(sql).Contains(Function, StringComparer.OrdinalIgnoreCase))
        {
            return null;
        }

        var tokens = new SqlTokens(sql);
        Require(tokens.TakeKeyword("CREATE") && tokens.TakeKeyword("INDEX") && tokens.SkipPast("ON"));
        _ = tokens.Take();
        Require(
            tokens.TakeSymbol('(') && tokens.Take().Text.Equals(Function, StringComparison.OrdinalIgnoreCase) && tokens.TakeSymbol('(')
        );
        Require(tokens.Current.Kind is SqlTokenKind.Word or SqlTokenKind.Name && !tokens.IsKeyword("NULL"));
        var (column, isEuclidean, dimensions) = (tokens.Take().Text, false, (int?)null);
        while (tokens.TakeSymbol(','))
        {
            Require(tokens.Current.Kind == SqlTokenKind.Text && dimensions is null);
            var option = tokens.Take().Text;
            dimensions = ParseDimensions(option);
            isEuclidean = option.ToLowerInvariant().Split('=') switch
            {
                ["metric", "l2"] => true,
                ["metric", "cos" or "cosine"] => false,

                // These tune libSQL's graph.
                ["type" or "compress_neighbors" or "max_neighbors" or "alpha" or "search_l" or "insert_l", _] => isEuclidean,
                _ when dimensions is not null => isEuclidean,
                _ => throw new FormatException(
                    $"A vector index has no option '{option}'; its metric can be 'metric=cosine' or 'metric=l2'."
                ),
            };
        }

        var optionsEnd = tokens.PreviousEnd;
        Require(tokens.TakeSymbol(')'));
        _ = tokens.TakeKeyword("ASC") || tokens.TakeKeyword("DESC");
        Require(tokens.TakeSymbol(')'));
        return new(column, isEuclidean, dimensions, tokens.TakeKeyword("WHERE") ? tokens.TakeRest() : null, optionsEnd);

        static void Require(bool isValid)
        {
            if (!isValid)
            {
                throw new FormatException($"A vector index must have the form CREATE INDEX i ON t ({Function}(column, 'option', ...)).");
            }
        }
    }

    /// <summary>The number in the option <c>dimensions=3</c>; null for other texts.</summary>
    public static int? ParseDimensions(string option) =>
        option.StartsWith(DimensionsOption, StringComparison.Ordinal)
        && int.TryParse(option.AsSpan(DimensionsOption.Length), NumberStyles.None, CultureInfo.InvariantCulture, out var dimensions)
            ? dimensions
            : null;

    /// <summary>The functions that an index's statement in <c>sqlite_master</c> may call.</summary>
    private static IEnumerable<string> FindCalls(string sql)
    {
        // The first parenthesis follows the table's name, and "vector(3)" after the AS of a CAST is a type.
        var tokens = new SqlTokens(sql);
        for (var (count, previous, isType) = (0, "", false); !tokens.AtEnd; previous = tokens.Take().Text)
        {
            if (tokens.Current is (SqlTokenKind.Symbol, "(") && ++count > 1 && !isType)
            {
                yield return previous;
            }

            isType = tokens.IsKeyword("AS") || (isType && tokens.Current.Kind != SqlTokenKind.Symbol);
        }
    }

    /// <summary>
    /// Checks an index that has just been created, if it is for vectors. A function does not know its column, so this adds the dimensions
    /// of the column's type as an option, and checks the existing rows with it.
    /// </summary>
    /// <returns>Why the statement must be undone, or null.</returns>
    /// <exception cref="StorageFailedException">The storage failed.</exception>
    public static Failure? Complete(Connection connection, string name, bool isTemporary, Action reloadSchema)
    {
        var row = $"FROM {(isTemporary ? "temp" : "main")}.sqlite_master WHERE type = 'index' AND name = ?1";
        var sql = connection.ReadTexts($"SELECT sql {row}", name)[0];
        try
        {
            if (Parse(sql) is not { } index)
            {
                return null;
            }

            var dimensions = index.ReadDimensions(connection, connection.ReadTexts($"SELECT tbl_name {row}", name)[0], isTemporary);
            if (index.Dimensions is { } given)
            {
                VectorValue.RequireDimensions(given, dimensions);
                return null;
            }

            var complete = sql.Insert(index.OptionsEnd, FormattableString.Invariant($", '{DimensionsOption}{dimensions}'"));
            connection.EditSchema("UPDATE main.sqlite_master SET sql = ?2 WHERE type = 'index' AND name = ?1", update =>
                update.Bind(1, name).Bind(2, complete)
            );
            reloadSchema();
            return connection.RunForClient($"REINDEX main.{SqlName.Quote(name)}");
        }
        catch (FormatException e)
        {
            return new(FailureCode.SqlError, e.Message, QueryTable.Error);
        }
    }

    /// <exception cref="FormatException">The table or the column cannot have such an index.</exception>
    private int ReadDimensions(Connection connection, string table, bool isTemporary)
    {
        // Only a table WITHOUT ROWID is also an index.
        if (isTemporary || connection.ReadTexts("SELECT name FROM temp.pragma_index_info(?1, 'main')", table).Count > 0)
        {
            throw new FormatException("A vector index needs an ordinary table, not a temporary one or one WITHOUT ROWID.");
        }

        const string FindType = "SELECT type FROM temp.pragma_table_xinfo(?1, 'main') WHERE name = ?2 COLLATE NOCASE";
        var type = connection.ReadTexts(FindType, table, Column).FirstOrDefault() ?? throw new FormatException($"no such column: {Column}");
        return
            int.TryParse(ColumnType().Match(type).Groups[1].Value, CultureInfo.InvariantCulture, out var dimensions)
            && dimensions is > 0 and <= VectorValue.DimensionsMax
            ? dimensions
            : throw new FormatException(
                $"A vector index needs a column of the type F32_BLOB(n), with n from 1 to {VectorValue.DimensionsMax}, but "
                    + $"{SqlName.Quote(Column)} has the type \"{type}\"."
            );
    }

    [GeneratedRegex(@"^(?:F32_BLOB|FLOAT32)\s*\(\s*([0-9]+)\s*\)$", RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex ColumnType();
}
