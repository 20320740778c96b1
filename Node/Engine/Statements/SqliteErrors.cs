using DistDb.Node.Commands;
using DistDb.Node.Engine.Native;
using DistDb.Node.Machine.Disk;

namespace DistDb.Node.Engine.Statements;

/// <summary>Distinguishes errors of a client's statement from storage errors, which stop the node.</summary>
internal static class SqliteErrors
{
    /// <summary>SQLITE_ERROR.</summary>
    public const int Error = 1;

    /// <summary>SQLITE_NOMEM.</summary>
    public const int NoMemory = 7;

    /// <summary>SQLITE_READONLY.</summary>
    public const int ReadOnly = 8;

    /// <summary>SQLITE_BUSY.</summary>
    public const int Busy = 5;

    /// <summary>SQLITE_BUSY_SNAPSHOT: a transaction that has read cannot write, because another one has written since.</summary>
    public const int BusySnapshot = 517;

    /// <summary>SQLITE_CONSTRAINT_FOREIGNKEY.</summary>
    public const int ConstraintForeignKey = 787;

    /// <summary>SQLITE_FULL.</summary>
    public const int Full = 13;

    /// <summary>SQLITE_CORRUPT.</summary>
    public const int Corrupt = 11;

    /// <summary>SQLITE_NOTADB.</summary>
    public const int NotADatabase = 26;

    /// <summary>A full-text index contradicts its content. Clients can cause this, so it is not file damage.</summary>
    public const int CorruptVirtualTable = Corrupt | (1 << 8);

    /// <summary>SQLITE_CANTOPEN.</summary>
    public const int CannotOpen = 14;

    /// <summary>SQLITE_TOOBIG.</summary>
    public const int TooBig = 18;

    /// <summary>SQLITE_INTERRUPT.</summary>
    public const int Interrupt = 9;

    private const int Internal = 2;
    private const int InputOutput = 10;
    private const int InputOutputNoMemory = InputOutput | (12 << 8);
    private const int Constraint = 19;
    private const int Mismatch = 20;
    private const int Authorization = 23;

    /// <summary>What can cause a result code of a statement.</summary>
    internal enum Cause
    {
        /// <summary>The statement or the data, on every replica.</summary>
        Statement,

        /// <summary>
        /// The statement or the machine. For a client's statement, only that statement fails. If the leader has already executed it
        /// successfully, the machine is the cause.
        /// </summary>
        Either,

        /// <summary>Only the file system, through SQLite's VFS. The node stops.</summary>
        FileSystem,

        /// <summary>A damaged file, or a schema that SQLite mishandles. For a client's statement, a check of the file decides.</summary>
        Damage,
    }

    /// <summary>The error for a statement that was interrupted.</summary>
    public static Failure Interrupted { get; } =
        new(
            FailureCode.Timeout,
            "The statement exceeded its time limit and was stopped. To raise the limit, set \"timeout_ms\" in the request, "
                + "CommandTimeout in .NET, or --timeout of the shell. A limit above the node's --timeout requires the role admin, or "
                + "the role schema for all databases. An index may also help.",
            Interrupt
        );

    /// <summary>The error for a write whose buffered data cannot be stored in a full-text index.</summary>
    public static Failure DamagedFullText(string message) =>
        new(
            FailureCode.SqlError,
            $"A full-text index is damaged ({message}). Nothing was changed. Rebuild it: INSERT INTO t(t) VALUES ('rebuild').",
            CorruptVirtualTable
        );

    /// <summary>The error for a client whose request does not fit on a disk.</summary>
    public static Failure DiskFull(DiskFullException refusal) =>
        new(
            FailureCode.DiskFull,
            $"{refusal.Message} Nothing was changed; "
                + refusal.Use switch
                {
                    _ when refusal.IsOfArchive =>
                        "wait until old backups and their archive expire, or ask the operator to add disk space or to lower --backup-keep.",
                    DiskUse.Temporary => "make room: delete rows, drop tables or databases, or add disk space.",
                    DiskUse.Write => "write less, or make room: delete rows, drop tables or databases, or add disk space.",
                    DiskUse.Cleanup => "delete fewer rows at a time, drop a table or database, or add disk space.",
                    _ => "use another node, or add disk space.",
                },
            Full
        );

    /// <summary>Whether an error is about the statement or the file's content, not about the disk or the memory.</summary>
    public static bool BlamesStatement(int code) =>
        code == CorruptVirtualTable || (code & 0xff) is Error or Internal or TooBig or Constraint or Mismatch;

    /// <summary>Classifies every result code of https://sqlite.org/rescode.html. Extensions can return any of them.</summary>
    public static Cause CauseOf(int code) =>
        (code & 0xff) switch
        {
            Error => Cause.Statement,
            Internal => Cause.Statement,
            3 /* PERM */
            => Cause.Statement,
            4 /* ABORT */
            => Cause.Statement,

            // Within a statement, the connection already has its locks.
            Busy => Cause.Either,
            6 /* LOCKED */
            => Cause.Statement,

            // SQLite also returns this for a single allocation of 2 GiB, even while memory is free.
            NoMemory => Cause.Either,

            // The plain code is also returned for a query whose function tries to write.
            ReadOnly => code == ReadOnly ? Cause.Either : Cause.FileSystem,
            Interrupt => Cause.Statement,

            // The VFS always names the operation in an extended code.
            InputOutput when code == CountedVfs.WrongChecksum => Cause.Damage,
            InputOutput => code is InputOutput or InputOutputNoMemory ? Cause.Either : Cause.FileSystem,
            Corrupt => code == CorruptVirtualTable ? Cause.Statement : Cause.Damage,
            12 /* NOTFOUND */
            => Cause.Statement,

            // SQLite also returns this for an AUTOINCREMENT key at its maximum. The VFS knows whether it has refused a write.
            Full => Cause.Either,

            // Within a statement, SQLite opens only temporary files.
            CannotOpen => Cause.Either,
            15 /* PROTOCOL */
            => Cause.Either,
            16 /* EMPTY */
            => Cause.Statement,
            17 /* SCHEMA */
            => Cause.Statement,
            TooBig => Cause.Statement,
            Constraint => Cause.Statement,
            Mismatch => Cause.Statement,
            21 /* MISUSE */
            => Cause.Statement,
            22 /* NOLFS */
            => Cause.Either,
            Authorization => Cause.Statement,
            24 /* FORMAT */
            => Cause.Statement,
            25 /* RANGE */
            => Cause.Statement,
            NotADatabase => Cause.Damage,

            // NOTICE, WARNING, and the codes of later versions.
            _ => Cause.Statement,
        };

    /// <summary>The error that SQLite would report for a statement that DistDb executes itself.</summary>
    public static Failure Rejected(string message) => new(FailureCode.SqlError, message, Error);

    /// <summary>Creates the error for the statement that just failed.</summary>
    /// <exception cref="StorageFailedException">The storage has failed, or may be damaged.</exception>
    public static Failure ToFailure(Connection connection, int code)
    {
        connection.Errors.ThrowIfChecksumWasWrong();
        connection.Errors.ThrowIfCallbackFailed();
        SqlFunction.ThrowIfBug(code);
        var cause = CauseOf(code);
        if (cause != Cause.FileSystem && connection.Limit.Exceeded is { } exceeded)
        {
            return exceeded;
        }

        if (connection.Authorizer.Refusal is { } refusal)
        {
            return new(FailureCode.Forbidden, refusal, code);
        }

        var message = connection.Errors.Message;
        if (cause is Cause.FileSystem or Cause.Damage || (cause == Cause.Either && !connection.Limit.IsBounded))
        {
            throw connection.Errors.StorageFailed(code);
        }

        return (code & 0xff) switch
        {
            _ when CountedVfs.TakeRefusal(code) is { } noRoom => DiskFull(noRoom),
            Constraint => new(FailureCode.Constraint, message, code),
            Interrupt => Interrupted,
            TooBig => new(
                FailureCode.TooLarge,
                $"{message}: a value, row or SQL text can have at most {DatabaseOptions.ValueBytesMax} bytes.",
                code
            ),
            NoMemory => new(
                FailureCode.TooLarge,
                "The statement needs more memory than SQLite can allocate. Nothing was changed; use smaller values.",
                code
            ),
            Authorization => new(FailureCode.Forbidden, message, code),
            Error when PortableSchema.Explain(message) is { } reason => new(FailureCode.Forbidden, reason, code),
            _ => new(FailureCode.SqlError, message, code),
        };
    }
}
