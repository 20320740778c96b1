using DistDb.Data;
using DistDb.Data.Core;
using DistDb.Node.Engine.Statements;
using DistDb.Tools.Client;

namespace DistDb.Tools.Migrate;

/// <summary>
/// Makes an unknown name in double quotes an error in every statement of a migration; see <see cref="QuotedNames"/>. SQLite stores the text
/// of a definition, and other tools parse that text. A definition is therefore only checked with backquotes, and executed as it is written.
/// </summary>
internal static class NameCheck
{
    /// <summary>Returns what to send for a statement of a file. The last one has its effect.</summary>
    public static BoundStatement[] Prepare(BoundStatement statement)
    {
        var strict = new BoundStatement(QuotedNames.MakeStrict(statement.Sql), []);
        return strict.Sql == statement.Sql ? [statement]
            : statement.ChangesRows || statement is { IsRead: true, Pragma: null } ? [strict]
            : KindOf(statement) is "TABLE" or "INDEX" ? [strict.DescribeColumns()!, statement]
            : [statement];
    }

    /// <summary>Whether it is a definition with double quotes, whose names SQLite does not resolve while compiling it.</summary>
    public static bool NeedsTrial(BoundStatement statement) =>
        (
            KindOf(statement) is "VIEW" or "TRIGGER"
            || (statement.FirstWord == "ALTER" && MigrationStatement.HasKeyword(statement, "CHECK", "AS"))
        )
        && QuotedNames.MakeStrict(statement.Sql) != statement.Sql;

    /// <summary>Executes such a definition with backquotes in the connection's transaction, compiles a use of it, and undoes it.</summary>
    /// <param name="connection">Has the transaction.</param>
    /// <param name="isRepeated">Whether the definition itself has been executed since the first trial.</param>
    /// <returns>False if its names are still unchecked, because it uses something that does not exist yet.</returns>
    /// <exception cref="MigrationException">A name in double quotes is not a column, or the definition is not allowed.</exception>
    /// <exception cref="DistDbException">A request failed.</exception>
    public static async Task<bool> RunTrialAsync(
        DistDbConnection connection,
        MigrationStep step,
        bool isRepeated,
        CancellationToken cancellation
    )
    {
        var (definition, isChecked) = (step.Statement.Statement, true);
        await connection.QueryAsync("SAVEPOINT trial", cancellation);
        try
        {
            if (isRepeated && KindOf(definition) is { } created && TakeName(definition, after: created) is { } name)
            {
                await connection.QueryAsync($"DROP {created} IF EXISTS {SqlName.Quote(name)}", cancellation);
            }

            await connection.QueryAsync(QuotedNames.MakeStrict(definition.Sql), cancellation);
            if (await FindUseAsync(connection, definition, cancellation) is { } use)
            {
                await connection.QueryAsync(new BoundStatement(use, []).DescribeColumns()!.Sql, cancellation);
            }
        }
        catch (DistDbException e) when (e.Code == ErrorCodes.SqlError && FindAdvice(e, definition.Sql) is null)
        {
            // A view or a trigger may use a table that is created later. The real statement reports any fault of the definition itself.
            isChecked = KindOf(definition) is null;
        }
        catch (DistDbException e)
        {
            throw step.Explain(e);
        }

        await connection.QueryAsync("ROLLBACK TO trial", cancellation);
        await connection.QueryAsync("RELEASE trial", cancellation);
        return isChecked;
    }

    /// <summary>Returns what to do if an error is about a name that a statement has in double quotes; otherwise null.</summary>
    public static string? FindAdvice(DistDbException failure, string sql)
    {
        for (var tokens = new SqlTokens(sql); !tokens.AtEnd; tokens.Take())
        {
            if (
                sql[tokens.CurrentRange.Start] == '"'
                && failure.Message.Contains($"no such column: {tokens.Current.Text}", StringComparison.Ordinal)
            )
            {
                return "Correct the name, or use single quotes if it is meant to be a string.";
            }
        }

        return null;
    }

    /// <summary>What a <c>CREATE</c> statement creates, such as <c>INDEX</c>; null for other statements.</summary>
    private static string? KindOf(BoundStatement statement) =>
        statement.FirstWord == "CREATE"
            ? statement.FirstWords(3).Skip(1).FirstOrDefault(word => word is not ("TEMP" or "TEMPORARY" or "UNIQUE"))
            : null;

    /// <summary>The name that follows a keyword and an optional <c>IF NOT EXISTS</c>; null if the keyword is missing.</summary>
    private static string? TakeName(BoundStatement definition, string after)
    {
        var tokens = new SqlTokens(definition.Sql);
        if (!tokens.SkipPast(after))
        {
            return null;
        }

        _ = tokens.TakeKeyword("IF") && tokens.SkipPast("EXISTS");
        return TableWrite.TakeTable(tokens);
    }

    /// <summary>A statement that reads a new view, or fires a new trigger; null for other definitions.</summary>
    private static async Task<string?> FindUseAsync(DistDbConnection connection, BoundStatement definition, CancellationToken cancellation)
    {
        if (KindOf(definition) is not { } kind || TakeName(definition, after: kind == "VIEW" ? kind : "ON") is not { } table)
        {
            return null;
        }

        const string AssignAll = """SELECT group_concat(format('"%w" = NULL', name)) FROM pragma_table_info(?)""";
        return (kind == "VIEW" ? "SELECT" : SchemaCompiler.EventOf(definition.Sql)) switch
        {
            "SELECT" => $"SELECT * FROM {SqlName.Quote(table)}",
            "INSERT" => $"INSERT INTO {SqlName.Quote(table)} DEFAULT VALUES",
            "DELETE" => $"DELETE FROM {SqlName.Quote(table)}",
            _ => $"UPDATE {SqlName.Quote(table)} SET {(await connection.QueryAsync(AssignAll, cancellation, table)).Rows[0][0].Text}",
        };
    }
}
