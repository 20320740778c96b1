using DistDb.Data;
using DistDb.Data.Core;

namespace DistDb.Tools.Migrate;

/// <summary>A statement of a migration.</summary>
/// <param name="Statement">What is sent.</param>
/// <param name="Line">The line of the file on which it begins, from 1; null if the tool has added it.</param>
internal sealed record MigrationStatement(BoundStatement Statement, int? Line = null)
{
    /// <summary>What its file says about foreign keys at this place.</summary>
    public ForeignKeySetting ForeignKeys { get; init; }

    /// <summary>The statement as it is written in the file; empty if the tool has added it.</summary>
    public string Text { get; init; } = "";

    /// <summary>The table of <c>DROP TABLE</c>; null for other statements.</summary>
    public string? DroppedTable { get; } = FindDropped(new(Statement.Sql));

    /// <summary>The table or view of <c>INSERT INTO</c>; null for other statements.</summary>
    public string? FilledTable { get; } = Statement.ChangesRows ? FindFilled(new(Statement.Sql)) : null;

    /// <summary>Whether it names a way to delete a row or change its key, which foreign keys would pass on to other tables.</summary>
    public bool MayCascade { get; } = Statement.ChangesRows && HasKeyword(Statement, "DELETE", "UPDATE", "REPLACE");

    /// <summary>
    /// Whether foreign keys can change its effect or reject it. With them, SQLite adds no column that has both a parent and a default, and
    /// a legacy rename also changes the references to its table.
    /// </summary>
    public bool DependsOnForeignKeys =>
        Statement.ChangesRows
        || DroppedTable is not null
        || (Statement.FirstWord == "ALTER" && HasKeyword(Statement, "REFERENCES", "RENAME"));

    /// <summary>Whether a statement contains one of some unquoted words.</summary>
    public static bool HasKeyword(BoundStatement statement, params string[] words) =>
        Array.Exists(words, word => new SqlTokens(statement.Sql).SkipPast(word));

    private static string? FindDropped(SqlTokens tokens)
    {
        if (!tokens.TakeKeyword("DROP") || !tokens.TakeKeyword("TABLE"))
        {
            return null;
        }

        _ = tokens.TakeKeyword("IF") && tokens.TakeKeyword("EXISTS");
        return TableWrite.TakeTable(tokens);
    }

    private static string? FindFilled(SqlTokens tokens) => tokens.SkipPast("INTO") ? TableWrite.TakeTable(tokens) : null;
}
