namespace DistDb.Tools;

/// <summary>
/// Translates the errors of nodes for users of the command line. A node does not know which client sent a request, so its advice names
/// the fields and endpoints of the HTTP API, which a user of a tool cannot set.
/// </summary>
internal static class ApiAdvice
{
    /// <summary>
    /// Phrases of nodes, and their replacements. They are whole phrases, because a single quoted word could also be the name of a database
    /// or a column. A test checks that the source of the node still contains each phrase.
    /// </summary>
    public static IReadOnlyList<(string Api, string Tool)> Phrases { get; } =
    [
        ("overwrite it by setting \"replace\"", "overwrite it with --replace"),
        ("a good copy, set \"replace\"", "a good copy, use --replace"),
        ("\"tokens\" needs a backup of all databases, and \"source\"", "--tokens needs a backup of all databases, and --source"),
        ("GET /databases lists", "\"distdb shell -c .databases\" lists"),
        ("GET /activity lists", "\"distdb activity\" lists"),
        (" in GET /activity)", " in \"distdb activity\")"),
        ("Check with GET /activity", "Check with \"distdb activity\""),
        ("(GET /outbox)", "with \"distdb outbox\""),
        (" (GET /tokens)", ""),
        ("GET /status", "\"distdb status --json\""),
        ("set \"timeout_ms\" in the request, CommandTimeout in .NET, or --timeout of the shell", "run this command with --timeout"),
        ("with \"timeout_ms\", or with \"Command Timeout\" in .NET", "with --timeout"),
        (" with RETURNING, or omit the \"id\"", " with RETURNING, or read the rows with a separate query"),
        ("The result of a write with an \"id\" can", "The result of a write can"),
        ("Send it with command \"query\"", "Run it as a separate query, outside of a transaction that writes"),
        ("specify the database in \"database\"", "choose the database when you connect"),
        (" With \"offline\": true, a node keeps changes of rows in its outbox until it reaches a majority.", ""),
        ("\"name\" must have", "The name must have"),
        ("\"databases\" cannot be used with", "--database cannot be used with"),
        ("\"databases\" must contain", "--database must give"),
        (" in \"databases\" is not a valid", " is not a valid"),
        ("\"expires_in_s\" must be", "--expires must be"),
        ("\"keep\" must be", "--database must be"),
        ("\"address\" must be", "--to must be"),
        ("\"address\" can have", "--to can have"),
    ];

    /// <summary>Returns an error message in which the advice names commands and their options.</summary>
    public static string ForTools(string message) =>
        Phrases.Aggregate(message, (text, phrase) => text.Replace(phrase.Api, phrase.Tool, StringComparison.Ordinal));
}
