using DistDb.Data;
using DistDb.Data.Core;

namespace DistDb.Tools;

/// <summary>
/// Translates the errors of nodes for users of the command line. A node does not know which client sent a request, so its advice names
/// the fields and endpoints of the HTTP API, which a user of a tool cannot set.
/// </summary>
internal static class ApiAdvice
{
    /// <summary>
    /// For each error code, the advice of nodes and its replacement. A code such as <c>conflict</c> has several causes, each with its own
    /// advice. Never add <c>constraint</c> or <c>sql_error</c>: their messages contain the user's own text, such as that of RAISE().
    /// A test checks that the source of the node still contains each phrase.
    /// </summary>
    public static IReadOnlyDictionary<string, (string Api, string Tool)[]> ByCode { get; } =
        new Dictionary<string, (string Api, string Tool)[]>
        {
            [ErrorCodes.BadRequest] =
            [
                ("\"tokens\" needs a backup of all databases, and \"source\"", "--tokens needs a backup of all databases, and --source"),
                ("\"name\" must have", "The name must have"),
                ("\"databases\" cannot be used with", "--database cannot be used with"),
                ("\"databases\" must contain", "--database must give"),
                (" in \"databases\" is not a valid", " is not a valid"),
                ("\"expires_in_s\" must be", "--expires must be"),
                ("\"keep\" must be", "--database must be"),
                ("\"address\" must be", "--to must be"),
                ("\"address\" can have", "--to can have"),
            ],
            [ErrorCodes.Conflict] =
            [
                ("overwrite it by setting \"replace\"", "overwrite it with --replace"),
                ("GET /activity lists", "\"distdb activity\" lists"),
                ("add ?abandon_outbox=true", "add --abandon-outbox"),
                ("(GET /outbox)", "with \"distdb outbox\""),
                ("GET /status", "\"distdb status --json\""),
            ],
            [ErrorCodes.Forbidden] =
            [
                ("Send it with command \"query\"", "Run it as a separate query, outside of a transaction that writes"),
                ("specify the database in \"database\"", "choose the database when you connect"),
            ],
            [ErrorCodes.NoQuorum] =
            [
                ("GET /status", "\"distdb status --json\""),
                (
                    "may be old, use the consistency \"local\"",
                    "may be old, use \"distdb shell\" or \"distdb backup\" with --consistency local"
                ),
                (" With \"offline\": true, a node keeps changes of rows in its outbox until it reaches a majority.", ""),
            ],
            [ErrorCodes.NoSuchActivity] = [("GET /activity lists", "\"distdb activity\" lists")],
            [ErrorCodes.NoSuchDatabase] = [("GET /databases lists", "\"distdb shell -c .databases\" lists")],
            [ErrorCodes.NoSuchToken] = [(" (GET /tokens)", "")],
            [ErrorCodes.NotReady] = [("Check with GET /activity", "Check with \"distdb activity\"")],
            [ErrorCodes.Repairing] = [("a good copy, set \"replace\"", "a good copy, use --replace")],
            [ErrorCodes.Timeout] =
            [
                (" in GET /activity)", " in \"distdb activity\")"),
                ("set \"timeout_ms\" in the request, CommandTimeout in .NET, or --timeout of the shell", "run this command with --timeout"),
                ("with \"timeout_ms\", or with \"Command Timeout\" in .NET", "with --timeout"),
            ],
            [ErrorCodes.TooLarge] =
            [
                (" with RETURNING, or omit the \"id\"", " with RETURNING, or read the rows with a separate query"),
                ("The result of a write with an \"id\" can", "The result of a write can"),
            ],
        };

    /// <summary>Returns the message of an error. If a node reported the error, its advice names commands and their options.</summary>
    public static string ForTools(Exception error) =>
        ((error as NodeFailure)?.Code ?? (error as DistDbException)?.Code) is { } code && ByCode.TryGetValue(code, out var phrases)
            ? phrases.Aggregate(error.Message, (text, phrase) => text.Replace(phrase.Api, phrase.Tool, StringComparison.Ordinal))
            : error.Message;
}
