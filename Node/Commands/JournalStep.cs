using System.IO.Hashing;
using DistDb.Data.Core;

namespace DistDb.Node.Commands;

/// <summary>
/// A statement of an interactive transaction, and a digest of what its client has learned from it (docs/design/transactions.md).
/// </summary>
/// <param name="Statement">The statement as it was last executed.</param>
/// <param name="Digest">See <see cref="DigestOf"/>; null for an error that does not depend on the data.</param>
/// <param name="Logged">What the log gets: the statement, <see cref="TransactionContext.Failed"/>, or null for a read.</param>
/// <param name="ContinuesRowid">Whether <c>last_insert_rowid()</c> is what the earlier statements have left.</param>
internal sealed record JournalStep(Statement Statement, UInt128? Digest, Statement? Logged, bool ContinuesRowid)
{
    /// <summary>Whether it has failed, and is no read.</summary>
    public bool HasFailed => Logged is { Sql: "" };

    /// <summary>The beginning of its SQL, in quotes, for errors.</summary>
    public string Quoted => Statement.Quote(Statement.Sql);

    /// <summary>Whether an error depends on the data, unlike a timeout or a lack of memory.</summary>
    public static bool DependsOnData(Failure failure) => failure.Code is FailureCode.SqlError or FailureCode.Constraint;

    /// <summary>A statement that has counters, with another last inserted rowid.</summary>
    public static Statement WithRowid(Statement statement, long? rowid) =>
        statement with
        {
            Counters = statement.Counters! with { LastInsertRowid = rowid },
        };

    /// <summary>The digest of a statement's rows, row count and id, or of its error.</summary>
    /// <param name="result">Its result; null if it failed.</param>
    /// <param name="withId">Whether the client has learned the id of the inserted row.</param>
    /// <param name="earlier">The digest of the earlier results if this one should cover them too; otherwise 0.</param>
    public static UInt128 DigestOf(StatementResult? result, Failure? failure, bool withId, UInt128 earlier = default)
    {
        var writer = new WireWriter();
        writer.WriteFixed64((ulong)(earlier >> 64));
        writer.WriteFixed64((ulong)earlier);
        writer.WriteByte((byte)(failure?.Code ?? 0));
        if (failure is null)
        {
            StatementResultCodec.Write(writer, [result! with { Counters = null, LastInsertId = withId ? result.LastInsertId : 0 }]);
        }
        else
        {
            // Only SQLite's own message: the advice after it can depend on the connection.
            writer.WriteText(failure.Code == FailureCode.Constraint ? failure.Detail : failure.Detail.Split(". ", 2)[0]);
        }

        return XxHash128.HashToUInt128(writer.Written.Span);
    }
}
