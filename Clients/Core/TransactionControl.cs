using System.Collections.Frozen;

namespace DistDb.Data.Core;

/// <summary>The kinds of transaction control statements.</summary>
internal enum TransactionVerb
{
    Begin,
    Commit,
    Rollback,
    Savepoint,
    Release,
    RollbackTo,
}

/// <summary>When a transaction takes the write lock.</summary>
internal enum TransactionMode
{
    /// <summary>At its commit. Until its first write, it reads a snapshot on the client's node.</summary>
    Deferred,

    /// <summary>At its commit. All its statements run on the leader.</summary>
    Concurrent,

    /// <summary>At its beginning.</summary>
    Immediate,

    /// <summary>Never: it only reads.</summary>
    ReadOnly,
}

/// <summary>
/// <c>BEGIN</c>, <c>COMMIT</c>, <c>ROLLBACK</c> and savepoints. SQLite must not execute them directly, because a node's writes already run
/// in a transaction.
/// </summary>
/// <param name="Verb">The kind of statement.</param>
/// <param name="Mode">For <c>BEGIN</c>; includes <c>CONCURRENT</c>, and libSQL's <c>READONLY</c>.</param>
/// <param name="Name">The name of a savepoint.</param>
internal sealed record TransactionControl(TransactionVerb Verb, TransactionMode Mode = TransactionMode.Deferred, string Name = "")
{
    /// <summary>The keywords that SQLite accepts as names only in quotes.</summary>
    private static readonly FrozenSet<string> _reserved = (
        "ADD ALL ALTER AND AS AUTOINCREMENT BETWEEN CASE CHECK COLLATE COMMIT CONSTRAINT CREATE DEFAULT DEFERRABLE DELETE DISTINCT DROP "
        + "ELSE ESCAPE EXCEPT EXISTS FOREIGN FROM GROUP HAVING IN INDEX INSERT INTERSECT INTO IS ISNULL JOIN LIMIT NOT NOTHING NOTNULL "
        + "NULL ON OR ORDER PRIMARY REFERENCES RETURNING SELECT SET TABLE THEN TO TRANSACTION UNION UNIQUE UPDATE USING VALUES WHEN WHERE"
    )
        .Split(' ')
        .ToFrozenSet(StringComparer.OrdinalIgnoreCase);

    /// <summary>Whether such a statement can begin with a word, which is in upper case.</summary>
    public static bool BeginsWith(string word) => word is "BEGIN" or "COMMIT" or "END" or "ROLLBACK" or "SAVEPOINT" or "RELEASE";

    /// <summary>Parses a statement. Returns null for other statements and for invalid ones (<see cref="FindSyntaxError"/>).</summary>
    public static TransactionControl? Parse(string sql)
    {
        var tokens = new SqlTokens(sql).SkipSemicolons();
        return Read(tokens) is { } control && tokens.SkipSemicolons().AtEnd ? control : null;
    }

    /// <summary>
    /// Returns SQLite's message if a statement begins like transaction control but is invalid; otherwise null. SQLite cannot report it,
    /// because it calls the authorizer, which rejects these statements, before it has read the rest.
    /// </summary>
    public static string? FindSyntaxError(string sql)
    {
        var tokens = new SqlTokens(sql).SkipSemicolons();
        var isControl = tokens.Current is (SqlTokenKind.Word, var word) && BeginsWith(word.ToUpperInvariant());
        if (!isControl || (Read(tokens) is not null && (tokens.AtEnd || tokens.TakeSymbol(';'))))
        {
            return null;
        }

        return tokens.Current.Kind switch
        {
            SqlTokenKind.End => "incomplete input",
            SqlTokenKind.Broken => $"unrecognized token: \"{sql[tokens.CurrentRange]}\"",
            _ => $"near \"{sql[tokens.CurrentRange]}\": syntax error",
        };
    }

    /// <summary>Reads as many tokens as SQLite's grammar allows. Returns null if they are not a complete statement.</summary>
    private static TransactionControl? Read(SqlTokens tokens)
    {
        if (tokens.TakeKeyword("BEGIN"))
        {
            TransactionMode? mode =
                tokens.TakeKeyword("IMMEDIATE") || tokens.TakeKeyword("EXCLUSIVE") ? TransactionMode.Immediate
                : tokens.TakeKeyword("READONLY") ? TransactionMode.ReadOnly
                : tokens.TakeKeyword("CONCURRENT") ? TransactionMode.Concurrent
                : tokens.TakeKeyword("DEFERRED") ? TransactionMode.Deferred
                : null;

            // libSQL's clients send BEGIN TRANSACTION READONLY.
            var isReadOnly = "READONLY".Equals(TakeTransaction(tokens), StringComparison.OrdinalIgnoreCase);
            return new(TransactionVerb.Begin, mode ?? (isReadOnly ? TransactionMode.ReadOnly : TransactionMode.Deferred));
        }

        if (tokens.TakeKeyword("COMMIT") || tokens.TakeKeyword("END"))
        {
            TakeTransaction(tokens);
            return new(TransactionVerb.Commit);
        }

        if (tokens.TakeKeyword("ROLLBACK"))
        {
            TakeTransaction(tokens);
            if (!tokens.TakeKeyword("TO"))
            {
                return new(TransactionVerb.Rollback);
            }

            tokens.TakeKeyword("SAVEPOINT");
            return Named(TransactionVerb.RollbackTo);
        }

        if (tokens.TakeKeyword("RELEASE"))
        {
            tokens.TakeKeyword("SAVEPOINT");
            return Named(TransactionVerb.Release);
        }

        return tokens.TakeKeyword("SAVEPOINT") ? Named(TransactionVerb.Savepoint) : null;

        TransactionControl? Named(TransactionVerb verb) => TakeName(tokens) is { } name ? new(verb, Name: name) : null;
    }

    /// <summary>Reads the optional <c>TRANSACTION [name]</c>, and returns the name. SQLite ignores both.</summary>
    private static string? TakeTransaction(SqlTokens tokens) => tokens.TakeKeyword("TRANSACTION") ? TakeName(tokens) : null;

    private static string? TakeName(SqlTokens tokens) =>
        tokens.Current.Kind is SqlTokenKind.Name or SqlTokenKind.Text
        || (tokens.Current.Kind == SqlTokenKind.Word && !_reserved.Contains(tokens.Current.Text))
            ? tokens.Take().Text
            : null;
}
