using DistDb.Data.Core;
using DistDb.Node.Commands;

namespace DistDb.Node.Database.Reads;

/// <summary>
/// Recognizes writes by their text, without a connection. This only decides where a statement waits; SQLite classifies it later.
/// </summary>
internal static class WriteSyntax
{
    /// <summary>Whether the statement is not a query, if it is valid at all.</summary>
    public static bool IsWrite(string sql) =>
        !sql.StartsWith("SELECT", StringComparison.OrdinalIgnoreCase) && IsWrite(new StatementShape(sql));

    /// <inheritdoc cref="IsWrite(string)"/>
    public static bool IsWrite(StatementShape statement) =>
        statement switch
        {
            { Pragma: { } pragma } => pragma.Argument is not null
                && KnownPragmas.UseOf(pragma.Name) is PragmaUse.Stored or PragmaUse.Transaction,
            var shape => shape.ChangesRows || shape.MayChangeSchema || shape.FirstWord is "VACUUM",
        };

    /// <summary>
    /// Whether the statement creates, changes or drops an object. It should not be compiled on a reader just to find that out, because the
    /// reader must then parse the whole schema again.
    /// </summary>
    public static bool IsDefinition(StatementShape statement) => statement.FirstWord is "CREATE" or "ALTER" or "DROP";

    /// <summary>
    /// Whether a statement that has failed on a reader is a write that only the leader can judge. This node may not have applied a
    /// <c>CREATE TABLE</c> or <c>CREATE DATABASE</c> yet that was already acknowledged.
    /// </summary>
    public static bool MaySucceedOnLeader(string sql, Failure failure) =>
        failure.Code is FailureCode.SqlError or FailureCode.NoSuchDatabase && IsWrite(sql);
}
