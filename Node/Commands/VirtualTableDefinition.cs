using DistDb.Data.Core;

namespace DistDb.Node.Commands;

/// <summary>The module and the arguments of a <c>CREATE VIRTUAL TABLE</c> statement.</summary>
internal sealed record VirtualTableDefinition(string Module, IReadOnlyList<string> Arguments)
{
    /// <summary>Whether it is a full-text index.</summary>
    public bool IsFullText => Module is "fts3" or "fts4" or "fts5";

    /// <summary>For a full-text index: the external table with its text; null if the index stores it, and empty if nothing does.</summary>
    public string? Content => Options("content").LastOrDefault();

    /// <summary>Parses the statement in a virtual table's row of <c>sqlite_schema</c>.</summary>
    public static VirtualTableDefinition Parse(string sql)
    {
        var tokens = new SqlTokens(sql);
        tokens.SkipPast("USING");
        return new(tokens.Take().Text.ToLowerInvariant(), tokens.TakeList());
    }

    /// <summary>
    /// Whether a table may be a shadow table of this one. SQLite decides by the name alone, but some virtual tables do without one of their
    /// module's shadow tables. A table of that name then belongs to the user.
    /// </summary>
    /// <param name="sql">The definition of the other table.</param>
    public bool MayOwn(string name, string table, string sql) =>
        table.StartsWith(name + "_", StringComparison.OrdinalIgnoreCase)
        && !LacksShadow(table[(name.Length + 1)..].ToLowerInvariant(), sql);

    /// <summary>The values of an option of FTS4 or FTS5, without quotes. For FTS3, such arguments are columns.</summary>
    public IEnumerable<string> Options(string name)
    {
        foreach (var argument in Module is "fts4" or "fts5" ? Arguments : [])
        {
            // FTS5 accepts abbreviated names.
            var tokens = new SqlTokens(argument);
            if (name.StartsWith(tokens.Take().Text, StringComparison.OrdinalIgnoreCase) && tokens.TakeSymbol('='))
            {
                yield return tokens.Current.Kind is SqlTokenKind.Text or SqlTokenKind.Name ? tokens.Current.Text : tokens.TakeRest();
            }
        }
    }

    private bool LacksShadow(string suffix, string sql) =>
        (Module, suffix) switch
        {
            ("fts4" or "fts5", "content") => Content is not null && !Options("contentless_unindexed").Contains("1"),
            ("fts3", "docsize") => true,
            ("fts4", "docsize") => Options("matchinfo").Any(),
            ("fts5", "docsize") => Options("columnsize").LastOrDefault() == "0",

            // FTS3 creates it on demand.
            ("fts3", "stat") => !sql.EndsWith("(id INTEGER PRIMARY KEY, value BLOB)", StringComparison.Ordinal),
            ("vec0", "auxiliary") => !Arguments.Any(argument => argument.StartsWith('+')),
            ("vec0", _) when suffix.Split("vector_chunks") is ["", var digits] && int.TryParse(digits, out var number) => number
                >= Arguments.Count(argument => argument.Contains('[', StringComparison.Ordinal)),
            _ => false,
        };
}
