using System.Text;
using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Engine.Native;

namespace DistDb.Node.Engine.Statements;

/// <summary>
/// <c>PRAGMA result_info('SELECT ...')</c>: for each result column of a statement, the table column that it comes from. SQLite reports that
/// only through its C interface. As a statement, it works on every node and within transactions.
/// </summary>
internal static unsafe class ResultInfo
{
    private const string Columns = """
        column1 AS name, column2 AS "table", column3 AS "column", column4 AS "notnull", column5 AS pk, column6 AS "unique",
        column7 AS "autoincrement", column8 AS collation, column9 AS type
        """;

    private const string Nothing = "NULL, NULL, NULL, NULL, NULL, NULL, NULL";

    private const string FindUniqueIndex = """
        SELECT 1 FROM temp.pragma_index_list(?1) AS i
        WHERE i."unique" AND NOT i.partial AND (SELECT min(name IS ?2) FROM temp.pragma_index_info(i.name))
        """;

    /// <summary>Compiles a statement, and creates a query that returns its description.</summary>
    /// <param name="described">The statement. It is not executed.</param>
    /// <param name="sql">Receives the query.</param>
    /// <returns>Why the statement cannot be compiled, or null.</returns>
    /// <exception cref="StorageFailedException">The storage failed.</exception>
    public static Failure? Describe(Connection connection, string described, ref string sql)
    {
        if (Pragma.Parse(described) is not null)
        {
            return new(FailureCode.BadRequest, $"PRAGMA {Pragma.ResultInfo} cannot describe a PRAGMA; execute that instead.");
        }

        using var single = new StatementCache(connection, 1);
        if (!single.TryGet(described, out var statement, out var failure))
        {
            return failure;
        }

        // This comes first, because the queries about the tables may make SQLite read the schema again.
        var origins = statement.Columns.Select((_, i) => OriginOf(statement, i)).ToList();
        var rows = origins.Zip(StatementDescription.Of(connection, statement).Columns, (origin, c) =>
            $"({Text(c.Name)}, {(origin is var (table, column) ? Values(connection, table, column) : Nothing)}, {Text(c.Declared)})"
        );
        sql = $"SELECT {Columns} FROM (VALUES {(origins.Count > 0 ? $"{string.Join(", ", rows)})" : $"(NULL, {Nothing}, NULL)) WHERE 0")}";
        return null;
    }

    private static (string Table, string Column)? OriginOf(PreparedStatement statement, int column)
    {
        var table = statement.Sqlite.sqlite3_column_table_name(statement.Handle, column);
        return table == null
            ? null
            : (Sqlite3.Text(table), Sqlite3.Text(statement.Sqlite.sqlite3_column_origin_name(statement.Handle, column)));
    }

    private static string Values(Connection connection, string table, string column)
    {
        int code,
            isNotNull,
            isKey,
            isAutoincrement;
        byte* collation;
        fixed (
            byte* tableName = Encoding.UTF8.GetBytes(table + "\0"),
                columnName = Encoding.UTF8.GetBytes(column + "\0")
        )
        {
            code = connection.Sqlite.sqlite3_table_column_metadata(
                connection.Handle,
                null,
                tableName,
                columnName,
                null,
                &collation,
                &isNotNull,
                &isKey,
                &isAutoincrement
            );
        }

        // SQLite's metadata function does not know table-valued functions.
        if (code != Sqlite3.Ok)
        {
            return Nothing;
        }

        // The text is valid only until the next statement.
        var collationName = Text(Sqlite3.Text(collation));
        var isUnique = connection.ReadTexts(FindUniqueIndex, table, column).Count > 0 ? 1 : 0;
        return $"{Text(table)}, {Text(column)}, {isNotNull}, {isKey}, {isUnique}, {isAutoincrement}, {collationName}";
    }

    private static string Text(string? text) => text is null ? "NULL" : SqlName.Literal(text);
}
