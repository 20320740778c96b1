using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Commands;

namespace DistDb.Node.Api.Structured;

/// <summary>
/// <c>CREATE DATABASE [IF NOT EXISTS] x [WITH foreign_keys = on|off]</c> and <c>DROP DATABASE [IF EXISTS] x</c>, which SQLite does not
/// have.
/// </summary>
internal static class DatabaseStatement
{
    /// <summary>Parses such a statement.</summary>
    /// <returns>The operation, or null for other statements.</returns>
    /// <exception cref="RequestRejectedException">The statement is invalid, or the database cannot be created or dropped.</exception>
    public static Operation? Parse(string sql)
    {
        var tokens = new SqlTokens(sql);
        SkipSemicolons(tokens);
        var isCreate = tokens.TakeKeyword("CREATE");
        if ((!isCreate && !tokens.TakeKeyword("DROP")) || !tokens.TakeKeyword("DATABASE"))
        {
            return null;
        }

        var form = isCreate ? "CREATE DATABASE [IF NOT EXISTS] name [WITH foreign_keys = off]" : "DROP DATABASE [IF EXISTS] name";
        var isLenient = tokens.TakeKeyword("IF");
        if (isLenient && ((isCreate && !tokens.TakeKeyword("NOT")) || !tokens.TakeKeyword("EXISTS")))
        {
            throw Bad($"\"IF\" must be followed by \"{(isCreate ? "NOT EXISTS" : "EXISTS")}\": {form}. Nothing was done.");
        }

        if (tokens.Current.Kind is not (SqlTokenKind.Word or SqlTokenKind.Name or SqlTokenKind.Text))
        {
            throw Bad(
                $"The database name is missing or its closing quote is missing: {form}. Quote names that contain "
                    + "\"-\" or begin with a digit. Nothing was done."
            );
        }

        var name = tokens.Take().Text;
        var foreignKeys = !isCreate || !tokens.TakeKeyword("WITH") || TakeForeignKeys(tokens, form);
        SkipSemicolons(tokens);
        return tokens.AtEnd
            ? Operation(name, isCreate, isLenient, foreignKeys)
            : throw Bad(
                $"Unexpected text after the statement: {form}. Send one such statement per request, and quote names "
                    + "that contain \"-\" or begin with a digit. Nothing was done."
            );
    }

    /// <summary>Returns the operation that creates or drops a database.</summary>
    /// <param name="text">The database's name as sent by the client.</param>
    /// <param name="isCreate">Whether to create it.</param>
    /// <param name="isLenient">Whether it is no error if there is nothing to do.</param>
    /// <param name="foreignKeys">Whether a new database enforces foreign keys.</param>
    /// <exception cref="RequestRejectedException">The name is invalid, or the database cannot be created or dropped.</exception>
    public static Operation Operation(string text, bool isCreate, bool isLenient, bool foreignKeys)
    {
        if (!DatabaseName.TryParse(text, out var name))
        {
            throw Bad($"\"{text}\" is not a valid database name: {DatabaseName.Rule}. Nothing was done.");
        }

        var refusal = isCreate ? name.RefusalToCreate(isLenient) : name.RefusalToDrop();
        return refusal is not null ? throw new RequestRejectedException(refusal.Code, refusal.Detail)
            : isCreate ? new CreateDatabaseOperation(name.Value, isLenient, foreignKeys)
            : new DropDatabaseOperation(name.Value, isLenient);
    }

    private static bool TakeForeignKeys(SqlTokens tokens, string form)
    {
        if (tokens.TakeKeyword("foreign_keys") && tokens.TakeSymbol('='))
        {
            if (tokens.TakeKeyword("OFF"))
            {
                return false;
            }

            if (tokens.TakeKeyword("ON"))
            {
                return true;
            }
        }

        throw Bad($"\"WITH\" must be followed by \"foreign_keys = off\" or \"on\" (the default): {form}. Nothing was done.");
    }

    private static void SkipSemicolons(SqlTokens tokens)
    {
        while (tokens.TakeSymbol(';')) { }
    }

    private static RequestRejectedException Bad(string detail) => new(FailureCode.BadRequest, detail);
}
