namespace DistDb.Data.Core;

/// <summary>What the text of a statement says about it, without a database.</summary>
/// <param name="Sql">One statement.</param>
internal record StatementShape(string Sql)
{
    /// <summary>Its first keyword, in upper case.</summary>
    public string FirstWord { get; } = FirstWordOf(Sql);

    /// <summary>Whether the first keyword guarantees that the statement is read-only. Other statements may be read-only, too.</summary>
    public bool IsKnownRead => FirstWord is "SELECT" or "VALUES" or "EXPLAIN";

    /// <summary>The parsed statement if it is a <c>PRAGMA</c>; otherwise null.</summary>
    public Pragma? Pragma { get; } = Pragma.Parse(Sql);

    /// <summary>The parsed statement if it begins or ends a transaction or savepoint; otherwise null.</summary>
    public TransactionControl? Control { get; } =
        FirstWordOf(Sql) is "BEGIN" or "COMMIT" or "END" or "ROLLBACK" or "SAVEPOINT" or "RELEASE" ? TransactionControl.Parse(Sql) : null;

    /// <summary>Whether the statement may be read-only. All others write or are invalid.</summary>
    public bool MayRead => IsKnownRead || FirstWord is "WITH" or "PRAGMA";

    /// <summary>Whether the statement is read-only if it is valid. Slower than <see cref="IsKnownRead"/>, and complete.</summary>
    public bool IsRead =>
        IsKnownRead
        || Pragma is { IsStored: false } or { Argument: null }
        || (MayRead && new ScriptStatement(Sql, 1).Verb is "SELECT" or "VALUES");

    /// <summary>Whether the <see cref="SqlSession"/> executes it, not a node.</summary>
    public bool IsOfSession => Control is not null || Pragma is { IsOfSession: true };

    /// <summary>Whether only the master may accept it.</summary>
    public bool MayChangeSchema =>
        FirstWord is "CREATE" or "ALTER" or "DROP" or "ANALYZE" or "REINDEX" || Pragma is { IsStored: true, Argument: not null };

    /// <summary>Whether it creates or drops a database.</summary>
    public bool IsAboutDatabase => FirstWord is "CREATE" or "DROP" && new ScriptStatement(Sql, 1).FirstWords(2) is [_, "DATABASE"];

    /// <summary>Whether it cannot share a write with other statements: its result depends on the node, or it is about a database.</summary>
    public bool StandsAlone => Pragma is { IsStored: false } || (IsRead && ReadsStateOfNode(Sql)) || IsAboutDatabase;

    /// <summary>Whether it creates a temporary table or view.</summary>
    public bool CreatesTemporary =>
        FirstWord is "CREATE"
        && new ScriptStatement(Sql, 1).FirstWords(7)
            is [_, "TEMP" or "TEMPORARY", ..]
                or [_, _, "TEMP" or "temp", ".", ..]
                or [_, _, "IF", _, _, "TEMP" or "temp", "."];

    private static bool ReadsStateOfNode(string sql)
    {
        var tokens = new SqlTokens(sql);
        while (!tokens.AtEnd && !tokens.IsKeyword("EXPLAIN") && !tokens.IsKeyword("sqlite_version"))
        {
            if (tokens.Take() is (SqlTokenKind.Word, var word) && word.StartsWith("pragma_", StringComparison.OrdinalIgnoreCase))
            {
                return true;
            }
        }

        return !tokens.AtEnd;
    }

    private static string FirstWordOf(string sql)
    {
        // Nearly all statements begin with their keyword, and need no tokenizer.
        var length = 0;
        while (length < sql.Length && char.IsAsciiLetter(sql[length]))
        {
            length++;
        }

        if (length > 0)
        {
            return sql[..length].ToUpperInvariant();
        }

        var tokens = new SqlTokens(sql);
        while (tokens.TakeSymbol(';')) { }

        return tokens.Current is (SqlTokenKind.Word, var word) ? word.ToUpperInvariant() : "";
    }
}
