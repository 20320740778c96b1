using System.Globalization;
using System.Text.RegularExpressions;
using DistDb.Data.Core;
using DistDb.Node.Commands;

namespace DistDb.Node.Engine.Statements;

/// <summary>
/// Replaces the random column names that SQLite sometimes generates, which would make replicas differ. If a subquery, a view or <c>CREATE
/// TABLE ... AS</c> has several columns with the same name, SQLite calls them <c>id</c> and <c>id:1</c> to <c>id:4</c>, and gives any
/// further ones a random number. We cannot seed that generator for one statement, because all threads of the process share it. This class
/// continues the numbering with 5 instead.
/// <para>It is called in the three places where the writer stores or returns column names: the result of <see cref="StatementRunner.Run"/>,
/// a <see cref="StatementDescription"/>, and the definition of a new table.</para>
/// </summary>
internal static partial class RandomColumnNames
{
    private const int RegularNumberMax = 4;

    private const string ListViews =
        "SELECT name FROM main.sqlite_master WHERE type = 'view' UNION SELECT name FROM sqlite_temp_master WHERE type = 'view'";

    private const string ListOtherDefinitions = """
        SELECT sql FROM (SELECT name, sql FROM main.sqlite_master UNION ALL SELECT name, sql FROM sqlite_temp_master)
        WHERE name IS NOT ?1 AND instr(sql, ':')
        """;

    /// <summary>Renames such columns in a table that has just been created.</summary>
    /// <param name="sql">The statement that has created it.</param>
    /// <returns>Whether any columns were renamed. If so, SQLite must reload the schema.</returns>
    /// <exception cref="StorageFailedException">The storage failed.</exception>
    public static bool Replace(Connection connection, string table, bool isTemporary, string sql)
    {
        var columns = connection.ReadTexts("SELECT name FROM temp.pragma_table_xinfo(?1)", table);
        var random = columns.Zip(Renumber(connection, columns, sql, table)).Where(names => names.First != names.Second).ToList();
        foreach (var (column, name) in random)
        {
            connection.EditSchema(
                $"UPDATE {(isTemporary ? "temp" : "main")}.sqlite_master SET sql = replace(sql, ?2, ?3) WHERE type = 'table' AND name = ?1",
                update => update.Bind(1, table).Bind(2, SqlName.Quote(column)).Bind(3, SqlName.Quote(name))
            );
        }

        return random.Count > 0;
    }

    /// <summary>
    /// Renames such columns in a result. All replicas may store it for an idempotency key. In addition, a view keeps its column names per
    /// connection, so a client's later write that used a random name would succeed only on this node.
    /// </summary>
    /// <param name="sql">The statement that returned the result.</param>
    /// <exception cref="StorageFailedException">The storage failed.</exception>
    public static RowSet Replace(Connection connection, RowSet rows, string sql) =>
        MayBeAmong(rows.Columns) ? rows with { Columns = Renumber(connection, rows.Columns, sql) }
        : Pragma.Parse(sql) is { Name: "table_info" or "table_xinfo" } ? RenumberListed(connection, rows)
        : rows;

    /// <summary>Returns a statement's names without random ones. A reader keeps them, because nothing stores its results.</summary>
    /// <param name="newTable">The table that the statement created, if the columns belong to that table.</param>
    /// <exception cref="StorageFailedException">The storage failed.</exception>
    public static string[] Renumber(Connection connection, IReadOnlyList<string> columns, string sql, string? newTable = null)
    {
        if (!connection.Authorizer.IsForWrites || !MayBeAmong(columns))
        {
            return [.. columns];
        }

        // A name that a client has chosen, such as "port:80", is in its statement or in the definition of its source.
        var random = columns.Select(FindHighNumber).OfType<string>().ToHashSet();
        foreach (var text in connection.ReadTexts(ListOtherDefinitions, newTable is null ? [] : [newTable]).Append(sql))
        {
            for (var colon = text.IndexOf(':', 0); colon >= 0; colon = text.IndexOf(':', colon + 1))
            {
                var after = colon + 1;
                while (after < text.Length && char.IsAsciiDigit(text[after]))
                {
                    after++;
                }

                random.GetAlternateLookup<ReadOnlySpan<char>>().Remove(text.AsSpan(colon..after));
            }
        }

        var names = columns.ToHashSet(StringComparer.OrdinalIgnoreCase);
        Dictionary<string, int> lastNumbers = new(StringComparer.OrdinalIgnoreCase);
        return [.. columns.Select(name => FindHighNumber(name) is { } end && random.Contains(end) ? Next(name[..^end.Length]) : name)];

        string Next(string stem)
        {
            string name;
            do
            {
                lastNumbers[stem] = lastNumbers.GetValueOrDefault(stem, RegularNumberMax) + 1;
                name = string.Create(CultureInfo.InvariantCulture, $"{stem}:{lastNumbers[stem]}");
            } while (!names.Add(name));
            return name;
        }
    }

    /// <summary>
    /// Returns the random name of a view's column if a statement or one of its parameters refers to it; otherwise null. A read can show
    /// such a name to a client, but the name exists only on this connection.
    /// </summary>
    /// <exception cref="StorageFailedException">The storage failed.</exception>
    public static string? FindUsed(Connection connection, Statement statement)
    {
        var text =
            statement.References.Count == 0
                ? statement.Sql
                : statement.Sql + string.Concat(statement.References.Select(reference => $" \"{reference.ColumnName}\""));
        if (!QuotedNumber().IsMatch(text))
        {
            return null;
        }

        foreach (var view in connection.ReadTexts(ListViews))
        {
            if (connection.FindCompileError($"SELECT * FROM {SqlName.Quote(view)}") is null)
            {
                var columns = connection.ReadTexts("SELECT name FROM temp.pragma_table_xinfo(?1)", view);
                var random = columns.Except(Renumber(connection, columns, sql: ""));
                if (random.FirstOrDefault(name => text.Contains(FindHighNumber(name)!, StringComparison.Ordinal)) is { } used)
                {
                    return used;
                }
            }
        }

        return null;
    }

    /// <summary>
    /// The end of a quoted name with a number. Times of day are too short to match, and so are 2 in 100,000 random numbers.
    /// </summary>
    [GeneratedRegex(""":[0-9]{5,10}["'`\]]""")]
    private static partial Regex QuotedNumber();

    /// <summary>Each row of <c>PRAGMA table_info</c> begins with the position and the name of a column.</summary>
    private static RowSet RenumberListed(Connection connection, RowSet columns)
    {
        var names = Renumber(connection, [.. columns.Rows.Select(row => row[1].Text)], sql: "");
        return columns with { Rows = [.. columns.Rows.Zip(names, SqlValue[] (row, name) => [row[0], SqlValue.From(name), .. row[2..]])] };
    }

    /// <summary>
    /// Whether a result may have random names. It can lack the regular names, if it selects one table of a parenthesized join.
    /// </summary>
    private static bool MayBeAmong(IEnumerable<string> columns) => columns.Any(column => FindHighNumber(column) is not null);

    /// <summary>The suffix of a name, such as <c>:80</c>, if its number is above SQLite's regular range; otherwise null.</summary>
    private static string? FindHighNumber(string column) =>
        column.LastIndexOf(':') is >= 0 and var colon
        && uint.TryParse(column.AsSpan(colon + 1), NumberStyles.None, CultureInfo.InvariantCulture, out var number)
        && number > RegularNumberMax
            ? column[colon..]
            : null;
}
