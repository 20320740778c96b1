namespace DistDb.Node.Commands;

/// <summary>The module and the arguments of a <c>CREATE VIRTUAL TABLE</c> statement.</summary>
/// <param name="Module">In lower case.</param>
/// <param name="Arguments">The text of each argument.</param>
public sealed record VirtualTableDefinition(string Module, IReadOnlyList<string> Arguments)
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

    /// <summary>The values of an option of FTS4 or FTS5, without quotes. FTS3 has no options, and takes such arguments for columns.</summary>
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
}
