using DistDb.Data.Core;

namespace DistDb.Node.Engine.Statements;

/// <summary>The names in an <c>ALTER TABLE</c> statement. Those that it does not contain are null.</summary>
/// <param name="Table">The table's name before the statement.</param>
internal sealed record AlterTable(string Table)
{
    /// <summary>The table's name after <c>RENAME TO</c>.</summary>
    public string? NewName { get; private init; }

    public (string From, string To)? RenamedColumn { get; private init; }

    public string? AddedColumn { get; private init; }

    public bool DropsColumn { get; private init; }

    /// <summary>Parses a statement that SQLite has compiled.</summary>
    public static AlterTable Parse(string sql)
    {
        var tokens = new SqlTokens(sql);
        tokens.SkipPast("TABLE");
        var table = tokens.Take().Text;
        AlterTable statement = new(tokens.TakeSymbol('.') ? tokens.Take().Text : table);
        if (tokens.TakeKeyword("ADD") && !tokens.IsKeyword("CONSTRAINT") && !tokens.IsKeyword("CHECK"))
        {
            tokens.TakeKeyword("COLUMN");
            return statement with { AddedColumn = tokens.Take().Text };
        }

        if (!tokens.TakeKeyword("RENAME"))
        {
            return statement with { DropsColumn = tokens.TakeKeyword("DROP") && !tokens.IsKeyword("CONSTRAINT") };
        }

        if (tokens.TakeKeyword("TO"))
        {
            return statement with { NewName = tokens.Take().Text };
        }

        // The keyword COLUMN is optional.
        var column = tokens.Take().Text;
        if (!tokens.TakeKeyword("TO"))
        {
            column = tokens.Take().Text;
            tokens.TakeKeyword("TO");
        }

        return statement with
        {
            RenamedColumn = (column, tokens.Take().Text),
        };
    }
}
