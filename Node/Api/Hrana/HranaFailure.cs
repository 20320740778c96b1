using System.Text.Json;
using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Commands;
using DistDb.Node.Engine.Statements;

namespace DistDb.Node.Api.Hrana;

/// <summary>An error in Hrana's format.</summary>
/// <param name="Code">The name of SQLite's primary error code if the error is from SQLite; otherwise one of DistDb's, such as
/// <c>not_master</c>, or Hrana's, such as <c>STREAM_LOST</c>.</param>
/// <param name="Message">SQLite's message, or one or two sentences.</param>
/// <param name="ExtendedCode">The name of SQLite's extended code, if it has one.</param>
internal sealed record HranaFailure(string Code, string Message, string? ExtendedCode = null)
{
    private static readonly string[] _primary =
    [
        "SQLITE_OK",
        "SQLITE_ERROR",
        "SQLITE_INTERNAL",
        "SQLITE_PERM",
        "SQLITE_ABORT",
        "SQLITE_BUSY",
        "SQLITE_LOCKED",
        "SQLITE_NOMEM",
        "SQLITE_READONLY",
        "SQLITE_INTERRUPT",
        "SQLITE_IOERR",
        "SQLITE_CORRUPT",
        "SQLITE_NOTFOUND",
        "SQLITE_FULL",
        "SQLITE_CANTOPEN",
        "SQLITE_PROTOCOL",
        "SQLITE_EMPTY",
        "SQLITE_SCHEMA",
        "SQLITE_TOOBIG",
        "SQLITE_CONSTRAINT",
        "SQLITE_MISMATCH",
        "SQLITE_MISUSE",
        "SQLITE_NOLFS",
        "SQLITE_AUTH",
        "SQLITE_FORMAT",
        "SQLITE_RANGE",
        "SQLITE_NOTADB",
    ];

    private static readonly Dictionary<int, string> _extended = new()
    {
        [275] = "SQLITE_CONSTRAINT_CHECK",
        [517] = "SQLITE_BUSY_SNAPSHOT",
        [787] = "SQLITE_CONSTRAINT_FOREIGNKEY",
        [1299] = "SQLITE_CONSTRAINT_NOTNULL",
        [1555] = "SQLITE_CONSTRAINT_PRIMARYKEY",
        [1811] = "SQLITE_CONSTRAINT_TRIGGER",
        [2067] = "SQLITE_CONSTRAINT_UNIQUE",
        [2579] = "SQLITE_CONSTRAINT_ROWID",
        [3091] = "SQLITE_CONSTRAINT_DATATYPE",
    };

    /// <summary>The HTTP status if this is the error of a whole request.</summary>
    public int Status { get; init; } = StatusCodes.Status400BadRequest;

    /// <inheritdoc cref="Failure.Address"/>
    public string? Address { get; init; }

    /// <summary>Converts a statement's error.</summary>
    public static HranaFailure Of(Failure failure, string sql)
    {
        if (
            failure is { SqliteCode: { } code, Code: not FailureCode.Forbidden and not FailureCode.Timeout }
            && (code & 0xff) < _primary.Length
        )
        {
            return new(_primary[code & 0xff], failure.Detail, _extended.GetValueOrDefault(code));
        }

        return failure.Code switch
        {
            FailureCode.BadRequest => StatementSplitter.Split(sql).Count() switch
            {
                0 => new("SQL_NO_STATEMENT", "SQL string does not contain any statement"),
                > 1 => new("SQL_MANY_STATEMENTS", "SQL string contains more than one statement"),
                _ => new("ARGS_INVALID", failure.Detail),
            },
            FailureCode.Forbidden when failure.SqliteCode == SqliteErrors.ReadOnly => new("SQLITE_READONLY", failure.Detail),
            FailureCode.Forbidden when failure.SqliteCode is not null => new("SQLITE_AUTH", failure.Detail),
            FailureCode.Timeout when failure.SqliteCode == SqliteErrors.Busy => new("SQLITE_BUSY", failure.Detail),
            _ => Of(failure),
        };
    }

    /// <summary>Converts any other error.</summary>
    public static HranaFailure Of(Failure failure)
    {
        var (name, status, _) = Problem.Of(failure.Code);
        HranaFailure converted = failure.Code switch
        {
            FailureCode.TransactionLost => new("STREAM_LOST", failure.Detail),
            FailureCode.TransactionTimeout => new("TRANSACTION_TIMEOUT", failure.Detail),
            FailureCode.Busy => new("SQLITE_BUSY", failure.Detail, "SQLITE_BUSY_SNAPSHOT"),
            _ => new(name, failure.Detail),
        };
        return converted with { Status = status, Address = failure.Address };
    }

    public void Write(Utf8JsonWriter json)
    {
        json.WriteStartObject();
        json.WriteString("message"u8, Message);
        json.WriteString("code"u8, Code);
        if (ExtendedCode is not null)
        {
            json.WriteString("extended_code"u8, ExtendedCode);
        }

        if (Address is not null)
        {
            json.WriteString("address"u8, Address);
        }

        json.WriteEndObject();
    }
}

/// <summary>Rejects a whole request, and rolls back the transaction of its stream.</summary>
internal sealed class HranaException(HranaFailure failure) : Exception(failure.Message)
{
    public HranaException(string message)
        : this(new HranaFailure("bad_request", message)) { }

    public HranaFailure Failure { get; } = failure;
}
