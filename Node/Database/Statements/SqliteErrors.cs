using DistDb.Node.Commands;
using DistDb.Node.Database.Files;

namespace DistDb.Node.Database.Statements;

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

    /// <summary>SQLITE_INTERRUPT.</summary>
    public const int Interrupt = 9;

    private const int Internal = 2;
    private const int InputOutput = 10;
    private const int Protocol = 15;
    private const int TooBig = 18;
    private const int Constraint = 19;
    private const int Mismatch = 20;
    private const int Misuse = 21;
    private const int Authorization = 23;

    /// <summary>The error for a statement that was interrupted.</summary>
    public static Failure Interrupted { get; } =
        new(FailureCode.Timeout, "The statement exceeded its time limit and was stopped; narrow it, or create an index for it.", Interrupt);

    /// <summary>Whether an error is about the statement or the file's content, not about the disk or the memory.</summary>
    public static bool BlamesStatement(int code) =>
        code == CorruptVirtualTable || (code & 0xff) is Error or Internal or TooBig or Constraint or Mismatch;

    /// <summary>Creates the error for the statement that just failed.</summary>
    /// <exception cref="StorageFailedException">The storage failed.</exception>
    public static Failure ToFailure(Connection connection, int code)
    {
        if (connection.Authorizer.Refusal is { } refusal)
        {
            return new(FailureCode.Forbidden, refusal, code);
        }

        var message = connection.ErrorMessage;
        return (code & 0xff) switch
        {
            _ when code == CorruptVirtualTable => new(FailureCode.SqlError, message, code),
            Constraint => new(FailureCode.Constraint, message, code),
            Interrupt => Interrupted,
            TooBig => new(
                FailureCode.TooLarge,
                $"{message}: a value, row or SQL text can have at most {DatabaseOptions.ValueBytesMax} bytes.",
                code
            ),
            Authorization => new(FailureCode.Forbidden, message, code),
            Error when PortableSchema.Explain(message) is { } reason => new(FailureCode.Forbidden, reason, code),
            Full when DiskProbe.HasRoom(connection.Path) => new(FailureCode.SqlError, message, code),
            Busy or NoMemory or ReadOnly or InputOutput or Corrupt or Full or CannotOpen or Protocol or NotADatabase =>
                throw connection.StorageFailed(code),
            Misuse => throw new InvalidOperationException($"SQLite was used incorrectly: {message} (code {code})."),
            _ => new(FailureCode.SqlError, message, code),
        };
    }
}
