using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Commands;

namespace DistDb.Node.Api.Structured;

/// <summary>
/// <c>CREATE DATABASE [IF NOT EXISTS] x [TEMPLATE y | WITH foreign_keys = on|off]</c> and <c>DROP DATABASE [IF EXISTS] x</c>, which
/// SQLite does not have.
/// </summary>
internal static class DatabaseStatement
{
    /// <summary>Parses such a statement.</summary>
    /// <returns>The operation, or null for other statements.</returns>
    /// <exception cref="RequestRejectedException">The statement is invalid, or the database cannot be created or dropped.</exception>
    public static Operation? Parse(string sql)
    {
        var tokens = new SqlTokens(sql).SkipSemicolons();
        var isCreate = tokens.TakeKeyword("CREATE");
        if ((!isCreate && !tokens.TakeKeyword("DROP")) || !tokens.TakeKeyword("DATABASE"))
        {
            return null;
        }

        var form = isCreate
            ? "CREATE DATABASE [IF NOT EXISTS] name [TEMPLATE other | WITH foreign_keys = off]"
            : "DROP DATABASE [IF EXISTS] name";
        var isLenient = tokens.TakeKeyword("IF");
        if (isLenient && ((isCreate && !tokens.TakeKeyword("NOT")) || !tokens.TakeKeyword("EXISTS")))
        {
            throw StrictJson.Bad($"\"IF\" must be followed by \"{(isCreate ? "NOT EXISTS" : "EXISTS")}\": {form}. Nothing was done.");
        }

        var name = TakeName(tokens, form);
        var template = isCreate && tokens.TakeKeyword("TEMPLATE") ? TakeName(tokens, form) : null;
        var foreignKeys = !isCreate || template is not null || !tokens.TakeKeyword("WITH") || TakeForeignKeys(tokens, form);
        return tokens.SkipSemicolons().AtEnd
            ? Operation(name, isCreate, isLenient, foreignKeys, template)
            : throw StrictJson.Bad(
                $"Unexpected text after the statement: {form}. Send one such statement per request, and quote names "
                    + "that contain \"-\" or begin with a digit. Nothing was done."
            );
    }

    /// <summary>Returns the operation that creates or drops a database.</summary>
    /// <param name="text">The database's name as sent by the client.</param>
    /// <param name="isLenient">Whether it is no error if there is nothing to do.</param>
    /// <param name="template">The name of the database to copy; null for an empty one.</param>
    /// <exception cref="RequestRejectedException">A name is invalid, or the database cannot be created or dropped.</exception>
    public static Operation Operation(string text, bool isCreate, bool isLenient, bool foreignKeys, string? template)
    {
        var name = ReadName(text);
        var refusal = isCreate ? name.RefusalToCreate(isLenient) : name.RefusalToDrop();
        return refusal is not null ? throw new RequestRejectedException(refusal.Code, refusal.Detail)
            : !isCreate ? new DropDatabaseOperation(name.Value, isLenient)
            : template is null ? new CreateDatabaseOperation(name.Value, isLenient, foreignKeys)
            : foreignKeys ? new CopyDatabaseOperation(name.Value, ReadTemplate(template).Value, isLenient)
            : throw StrictJson.Bad("A copy inherits the foreign key setting of its template. Nothing was done; omit \"foreign_keys\".");
    }

    private static DatabaseName ReadName(string text) =>
        DatabaseName.TryParse(text, out var name)
            ? name
            : throw StrictJson.Bad($"\"{text}\" is not a valid database name: {DatabaseName.Rule}. Nothing was done.");

    private static DatabaseName ReadTemplate(string text) =>
        ReadName(text) is var name && name.RefusalToCopy() is { } refusal ? throw new RequestRejectedException(refusal) : name;

    private static string TakeName(SqlTokens tokens, string form) =>
        tokens.Current.Kind is SqlTokenKind.Word or SqlTokenKind.Name or SqlTokenKind.Text
            ? tokens.Take().Text
            : throw StrictJson.Bad(
                $"The database name is missing or its closing quote is missing: {form}. Quote names that contain "
                    + "\"-\" or begin with a digit. Nothing was done."
            );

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

        throw StrictJson.Bad($"\"WITH\" must be followed by \"foreign_keys = off\" or \"on\" (the default): {form}. Nothing was done.");
    }
}
