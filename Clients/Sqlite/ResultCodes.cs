using DistDb.Data;
using static SQLitePCL.raw;

namespace DistDb.Sqlite;

/// <summary>Converts between the provider's errors and SQLite's extended result codes.</summary>
internal static class ResultCodes
{
    /// <summary>Creates an error that SQLite would report too.</summary>
    public static DistDbException SqlError(string message, int code = SQLITE_ERROR) => Create("sql_error", message, code);

    /// <summary>Creates SQLite's error for a write where only reads are allowed.</summary>
    public static DistDbException ReadOnly() => SqlError("attempt to write a readonly database", SQLITE_READONLY);

    /// <summary>Creates the error for something that works only with a file.</summary>
    public static DistDbException Unsupported(string message) => Create("forbidden", message, SQLITE_ERROR);

    /// <summary>Whether the same statement could fail in this way with a file.</summary>
    public static bool IsOfSqlite(DistDbException error) => error.Code is "sql_error" or "constraint";

    /// <summary>
    /// Returns the code for an error. Callers repeat a statement after <c>SQLITE_BUSY</c>, so only a statement that certainly had no
    /// effect gets that.
    /// </summary>
    public static int Of(DistDbException error) =>
        error switch
        {
            { Outcome: DistDbOutcome.Unknown } => SQLITE_IOERR,

            // A later statement of a lost transaction. As with a file, a conflict stays SQLITE_BUSY until the application rolls back.
            { InnerException: DistDbException cause } => (Of(cause) & 0xff) == SQLITE_BUSY ? SQLITE_BUSY_SNAPSHOT : SQLITE_ABORT_ROLLBACK,
            { Code: "busy" } => SQLITE_BUSY_SNAPSHOT,

            // With a cause, the rows of a query have stopped coming, and a repeated step would return the first ones again.
            { Code: "timeout", SqliteErrorCode: 0 or SQLITE_BUSY, InnerException: null } => SQLITE_BUSY,
            { Code: "moving" } => SQLITE_BUSY,
            { Code: "transaction_lost" or "transaction_timeout" or "no_such_transaction" } => SQLITE_ABORT_ROLLBACK,
            { Code: "disk_full" } => SQLITE_FULL,
            { Code: "too_large" } => SQLITE_TOOBIG,
            { SqliteErrorCode: not (0 or SQLITE_BUSY or SQLITE_LOCKED) } => error.SqliteExtendedErrorCode,
            { Code: "unauthorized" or "forbidden" } => SQLITE_AUTH,
            { Code: "cancelled" } => SQLITE_INTERRUPT,
            { Code: "bad_request" or "sql_error" } => SQLITE_ERROR,
            _ => SQLITE_IOERR,
        };

    private static DistDbException Create(string kind, string message, int code) =>
        new(message, kind, isTransient: false, DistDbOutcome.NotDone) { SqliteExtendedErrorCode = code };
}
