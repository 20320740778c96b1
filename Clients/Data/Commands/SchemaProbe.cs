using System.Globalization;
using DistDb.Data.Core;

namespace DistDb.Data;

/// <summary>
/// A query that shows whether a schema statement would change nothing. Applications send such statements at each start, and must be able to
/// start while the master is down.
/// </summary>
/// <param name="Query">Returns one integer.</param>
/// <param name="Unchanged">Its value if the statement has no effect.</param>
internal sealed record SchemaProbe(BoundStatement Query, long Unchanged)
{
    /// <summary>
    /// Returns the probe for <c>CREATE ... IF NOT EXISTS</c>, <c>DROP ... IF EXISTS</c>, or a stored <c>PRAGMA</c> with a number; otherwise
    /// null. It reads only the beginning, so the statement may still be invalid.
    /// </summary>
    public static SchemaProbe? Of(StatementShape statement)
    {
        if (statement.Pragma is { } pragma)
        {
            return IsMain(pragma.Schema) && int.TryParse(pragma.Argument, NumberStyles.None, CultureInfo.InvariantCulture, out var value)
                ? new(new($"PRAGMA {pragma.Name}", []), value)
                : null;
        }

        var tokens = new SqlTokens(statement.Sql);
        var creates = tokens.TakeKeyword("CREATE");
        _ = tokens.TakeKeyword("DROP") || tokens.TakeKeyword("UNIQUE") || tokens.TakeKeyword("VIRTUAL");
        var types = tokens.Take().Text.ToUpperInvariant() switch
        {
            "TABLE" or "VIEW" => "'table', 'view'",
            "INDEX" => "'index'",
            "TRIGGER" => "'trigger'",
            _ => null,
        };
        if (types is null || !tokens.TakeKeyword("IF") || tokens.TakeKeyword("NOT") != creates || !tokens.TakeKeyword("EXISTS"))
        {
            return null;
        }

        var first = tokens.Take().Text;
        var (schema, name) = tokens.TakeSymbol('.') ? (first, tokens.Take().Text) : (null, first);
        var sql = $"SELECT count(*) FROM sqlite_master WHERE type IN ({types}) AND name = ? COLLATE NOCASE";
        var isListed = IsMain(schema) && !name.Equals(ImportRecord.View, StringComparison.OrdinalIgnoreCase);
        return isListed ? new(new(sql, [SqlValue.From(name)]), creates ? 1 : 0) : null;
    }

    private static bool IsMain(string? schema) => schema is null || schema.Equals("main", StringComparison.OrdinalIgnoreCase);
}
