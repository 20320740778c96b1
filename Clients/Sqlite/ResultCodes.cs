using DistDb.Data;
using DistDb.Data.Core;
using static SQLitePCL.raw;

namespace DistDb.Sqlite;

/// <summary>Converts between the provider's errors and SQLite's extended result codes.</summary>
internal static class ResultCodes
{
    /// <summary>Creates an error that SQLite would report too.</summary>
    public static DistDbException SqlError(string message, int code = SQLITE_ERROR) => Create(ErrorCodes.SqlError, message, code);

    /// <summary>Creates SQLite's error for a write where only reads are allowed.</summary>
    public static DistDbException ReadOnly() => SqlError("attempt to write a readonly database", SQLITE_READONLY);

    /// <summary>Creates the error for a statement that cannot run on the state that its connection's open readers see.</summary>
    public static DistDbException OutdatedReader() =>
        Create(
            ErrorCodes.Busy,
            "database is locked: another connection has committed since this connection opened a reader that is still open. The "
                + "statement was not executed. Close the reader and read again, or begin a transaction before you open the reader.",
            SQLITE_BUSY_SNAPSHOT
        );

    /// <summary>Creates the error for something that works only with a file.</summary>
    public static DistDbException Unsupported(string message) => Create(ErrorCodes.Forbidden, message, SQLITE_ERROR);

    /// <summary>Creates the error for an encryption key. Plain SQLite would ignore the key, and store plain text.</summary>
    public static DistDbException Encrypted() =>
        FileConflict(
            "The application has set an encryption key for a replicated file, but DistDb's nodes do not encrypt their databases. The key "
                + "was refused. Keep that file local, or remove the key and encrypt the nodes' disks."
        );

    /// <summary>
    /// Creates the error for a file that does not belong to its database, and prints it. Libraries hide such errors: sqlite-net reports
    /// only the code of a failed open, and EF Core's <c>CanConnect</c> nothing.
    /// </summary>
    public static DistDbException FileConflict(string message)
    {
        Notices.Print(message);
        return Create(ErrorCodes.Conflict, message, SQLITE_ERROR);
    }

    /// <summary>Whether the same statement could fail in this way with a file.</summary>
    public static bool IsOfSqlite(DistDbException error) => error.Code is ErrorCodes.SqlError or ErrorCodes.Constraint;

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
            { Code: ErrorCodes.Busy } => SQLITE_BUSY_SNAPSHOT,

            // With a cause, the rows of a query have stopped coming, and a repeated step would return the first ones again.
            { Code: ErrorCodes.Timeout, SqliteErrorCode: 0 or SQLITE_BUSY, InnerException: null } => SQLITE_BUSY,
            { Code: ErrorCodes.Moving } => SQLITE_BUSY,
            { Code: ErrorCodes.TransactionLost or ErrorCodes.TransactionTimeout or ErrorCodes.NoSuchTransaction } => SQLITE_ABORT_ROLLBACK,
            { Code: ErrorCodes.DiskFull } => SQLITE_FULL,
            { Code: ErrorCodes.TooLarge } => SQLITE_TOOBIG,
            { SqliteErrorCode: not (0 or SQLITE_BUSY or SQLITE_LOCKED) } => error.SqliteExtendedErrorCode,
            { Code: ErrorCodes.Unauthorized or ErrorCodes.Forbidden } => SQLITE_AUTH,
            { Code: ErrorCodes.Cancelled } => SQLITE_INTERRUPT,
            { Code: ErrorCodes.BadRequest or ErrorCodes.SqlError } => SQLITE_ERROR,
            _ => SQLITE_IOERR,
        };

    private static DistDbException Create(string kind, string message, int code) =>
        new(message, kind, isTransient: false, DistDbOutcome.NotDone) { SqliteExtendedErrorCode = code };
}
