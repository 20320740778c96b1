using DistDb.Data.Core;
using DistDb.Node.Commands;

namespace DistDb.Node.Engine.Statements;

/// <summary>The parameters and columns of a statement.</summary>
/// <param name="Parameters">For each parameter its name with prefix, or null for a plain <c>?</c>.</param>
/// <param name="Columns">Name and declared type, if it has one.</param>
internal sealed record StatementDescription(
    IReadOnlyList<string?> Parameters,
    IReadOnlyList<(string Name, string? Declared)> Columns,
    bool IsExplain,
    bool IsReadOnly
)
{
    private const string Parameter = "parameter";
    private const string Column = "column";

    /// <summary>Its approximate size in memory, in bytes.</summary>
    public long Bytes =>
        Parameters.Sum(name => WriteSize.OfColumn(name ?? "", null)) + Columns.Sum(c => WriteSize.OfColumn(c.Name, c.Declared));

    /// <summary>Describes a statement, and releases it.</summary>
    /// <exception cref="StorageFailedException">The storage failed.</exception>
    internal static unsafe StatementDescription Of(Connection connection, PreparedStatement statement)
    {
        try
        {
            var columns = statement.Columns;
            var names = RandomColumnNames.Renumber(connection, [.. columns.Select(c => c.Name)], statement.Sql);
            return new(
                [.. statement.ParameterNames],
                [.. names.Zip(columns.Select(c => c.Declared))],
                statement.Sqlite.sqlite3_stmt_isexplain(statement.Handle) != 0,
                statement.Kind == StatementKind.Read
            );
        }
        finally
        {
            statement.Release();
        }
    }

    /// <summary>Converts the result of <see cref="ToResult"/> back.</summary>
    public static StatementDescription From(StatementResult result)
    {
        var (first, rest) = (result.Rows!.Rows[0], result.Rows.Rows.Skip(1).ToLookup(r => r[0].Text));
        return new(
            [.. rest[Parameter].Select(r => TextOf(r[1]))],
            [.. rest[Column].Select(r => (r[1].Text, TextOf(r[2])))],
            first[1].Integer != 0,
            first[2].Integer != 0
        );
    }

    /// <summary>Converts the description to rows, to send it to another node.</summary>
    public StatementResult ToResult() =>
        new(
            0,
            0,
            new(
                ["kind", "name", "type"],
                ["TEXT", "TEXT", "TEXT"],
                [
                    [SqlValue.From("statement"), SqlValue.From(IsExplain ? 1 : 0), SqlValue.From(IsReadOnly ? 1 : 0)],
                    .. Parameters.Select(name => (SqlValue[])[SqlValue.From(Parameter), ValueOf(name), SqlValue.Null]),
                    .. Columns.Select(c => (SqlValue[])[SqlValue.From(Column), SqlValue.From(c.Name), ValueOf(c.Declared)]),
                ]
            )
            {
                Declared = [null, null, null],
            }
        );

    private static SqlValue ValueOf(string? text) => text is null ? SqlValue.Null : SqlValue.From(text);

    private static string? TextOf(SqlValue value) => value.Kind == SqlValueKind.Null ? null : value.Text;
}
