namespace DistDb.Data.Core;

/// <summary>What the text of a statement says about it, without a database.</summary>
internal record StatementShape
{
    /// <summary>Several layers examine each statement, so these words are not copied from its text.</summary>
    private static readonly string[] _commonVerbs = ["SELECT", "INSERT", "UPDATE", "DELETE"];

    /// <param name="sql">One statement.</param>
    public StatementShape(string sql)
    {
        (Sql, FirstWord) = (sql, FirstWordOf(sql));
        Pragma = FirstWord is "PRAGMA" ? Pragma.Parse(sql) : null;
        Control = TransactionControl.BeginsWith(FirstWord) ? TransactionControl.Parse(sql) : null;
    }

    public string Sql { get; }

    /// <summary>Its first keyword, in upper case.</summary>
    public string FirstWord { get; }

    /// <summary>Its main keyword, in upper case: the first word, or the one after the tables of a WITH clause.</summary>
    public string Verb => FirstWord is "WITH" ? FindVerbAfterWith() : FirstWord;

    /// <summary>The parsed statement if it is a <c>PRAGMA</c>; otherwise null.</summary>
    public Pragma? Pragma { get; }

    /// <summary>The parsed statement if it begins or ends a transaction or savepoint; otherwise null.</summary>
    public TransactionControl? Control { get; }

    /// <summary>Whether the first keyword guarantees that the statement is read-only. Other statements may be read-only, too.</summary>
    public bool IsKnownRead => FirstWord is "SELECT" or "VALUES" or "EXPLAIN";

    /// <summary>Whether the statement may be read-only. All others write or are invalid.</summary>
    public bool MayRead => IsKnownRead || FirstWord is "WITH" or "PRAGMA";

    /// <summary>Whether the statement is read-only if it is valid. Slower than <see cref="IsKnownRead"/>, and complete.</summary>
    public bool IsRead => IsKnownRead || Pragma is { IsStored: false } or { Argument: null } || Verb is "SELECT" or "VALUES";

    /// <summary>Whether it inserts, updates or deletes rows.</summary>
    public bool ChangesRows => IsChangeOfRows(Verb);

    /// <summary>Whether it is a query that calls <c>total_changes()</c>.</summary>
    public bool ReadsTotalChanges => IsRead && Sql.Contains("total_changes", StringComparison.OrdinalIgnoreCase) && Calls("total_changes");

    /// <summary>Whether the <see cref="SqlSession"/> executes it, not a node.</summary>
    public bool IsOfSession => Control is not null || Pragma is { IsOfSession: true };

    /// <summary>Whether only the master may accept it.</summary>
    public bool MayChangeSchema =>
        FirstWord is "CREATE" or "ALTER" or "DROP" or "ANALYZE" or "REINDEX" || Pragma is { IsStored: true, Argument: not null };

    /// <summary>Whether it creates or drops a database.</summary>
    public bool IsAboutDatabase => FirstWord is "CREATE" or "DROP" && FirstWords(2) is [_, "DATABASE"];

    /// <summary>
    /// Whether it cannot share a write with other statements: its result depends on the node or the connection, or it is about a database.
    /// </summary>
    public bool StandsAlone => Pragma is { IsStored: false } || (IsRead && ReadsStateOfNode()) || ReadsTotalChanges || IsAboutDatabase;

    /// <summary>Whether it creates a temporary table or view.</summary>
    public bool CreatesTemporary =>
        FirstWord is "CREATE"
        && FirstWords(7)
            is [_, "TEMP" or "TEMPORARY", ..]
                or [_, _, "TEMP" or "temp", ".", ..]
                or [_, _, "IF", _, _, "TEMP" or "temp", "."];

    /// <summary>
    /// The first words in upper case, without comments; fewer if the statement is shorter. Quoted text is returned in lower case, so that
    /// it never equals a keyword.
    /// </summary>
    public IReadOnlyList<string> FirstWords(int count)
    {
        var tokens = new SqlTokens(Sql);
        var words = new List<string>(count);
        while (words.Count < count && !tokens.AtEnd)
        {
            var (kind, text) = tokens.Take();
            words.Add(kind == SqlTokenKind.Word ? text.ToUpperInvariant() : text.ToLowerInvariant());
        }

        return words;
    }

    private static bool IsChangeOfRows(string verb) => verb is "INSERT" or "REPLACE" or "UPDATE" or "DELETE";

    private static string FirstWordOf(string sql)
    {
        // Nearly all statements begin with their keyword, and need no tokenizer.
        var length = 0;
        while (length < sql.Length && char.IsAsciiLetter(sql[length]))
        {
            length++;
        }

        foreach (var verb in _commonVerbs)
        {
            if (sql.AsSpan(0, length).Equals(verb, StringComparison.OrdinalIgnoreCase))
            {
                return verb;
            }
        }

        return length > 0 ? sql[..length].ToUpperInvariant()
            : new SqlTokens(sql).SkipSemicolons().Current is (SqlTokenKind.Word, var word) ? word.ToUpperInvariant()
            : "";
    }

    private string FindVerbAfterWith()
    {
        var depth = 0;
        for (var tokens = new SqlTokens(Sql); !tokens.AtEnd; )
        {
            var (kind, text) = tokens.Take();
            depth += (kind, text) switch
            {
                (SqlTokenKind.Symbol, "(") => 1,
                (SqlTokenKind.Symbol, ")") => -1,
                _ => 0,
            };
            var word = depth == 0 && kind == SqlTokenKind.Word ? text.ToUpperInvariant() : "";
            if (word is "SELECT" or "VALUES" || IsChangeOfRows(word))
            {
                return word;
            }
        }

        return "WITH";
    }

    private bool ReadsStateOfNode()
    {
        var tokens = new SqlTokens(Sql);
        while (!tokens.AtEnd && !tokens.IsKeyword("EXPLAIN") && !tokens.IsKeyword("sqlite_version"))
        {
            if (tokens.Take() is (SqlTokenKind.Word, var word) && word.StartsWith("pragma_", StringComparison.OrdinalIgnoreCase))
            {
                return true;
            }
        }

        return !tokens.AtEnd;
    }

    /// <summary>Whether it calls a function. A column of the same name must not split a batch, which would then not be atomic.</summary>
    private bool Calls(string function)
    {
        var tokens = new SqlTokens(Sql);
        while (!tokens.AtEnd)
        {
            if (function.Equals(tokens.Take().Text, StringComparison.OrdinalIgnoreCase) && tokens.TakeSymbol('('))
            {
                return true;
            }
        }

        return false;
    }
}
