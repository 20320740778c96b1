using System.IO.Hashing;
using DistDb.Data.Core;

namespace DistDb.Node.Commands;

/// <summary>A statement of an interactive transaction, and a digest of what its client has learned from it (docs/adr/0018).</summary>
/// <param name="Statement">The statement.</param>
/// <param name="Digest">See <see cref="DigestOf"/>.</param>
internal sealed record SeenResult(Statement Statement, UInt128 Digest)
{
    /// <summary>Whether an error depends on the data, unlike a timeout or a lack of memory.</summary>
    public static bool DependsOnData(Failure failure) => failure.Code is FailureCode.SqlError or FailureCode.Constraint;

    /// <summary>Whether another execution of the statement has given its client the same answer.</summary>
    /// <param name="result">Its result; null if it failed.</param>
    /// <param name="failure">Its error, or null.</param>
    /// <param name="mayChangeId">Whether the digest may have been made without the id, because the client has not learned it.</param>
    public bool Matches(StatementResult? result, Failure? failure, bool mayChangeId) =>
        DigestOf(result, failure) == Digest
        || (mayChangeId && result is not null && DigestOf(result with { LastInsertId = 0 }, null) == Digest);

    /// <summary>The digest of a statement's rows, row count and id, or of its error.</summary>
    /// <param name="result">Its result; null if it failed.</param>
    /// <param name="failure">Its error, or null.</param>
    public static UInt128 DigestOf(StatementResult? result, Failure? failure)
    {
        var writer = new WireWriter();
        writer.WriteByte((byte)(failure?.Code ?? 0));
        if (failure is null)
        {
            StatementResultCodec.Write(writer, [result! with { Counters = null }]);
        }
        else
        {
            // Only SQLite's own message: the advice after it can depend on the connection.
            writer.WriteText(failure.Code == FailureCode.Constraint ? failure.Detail : failure.Detail.Split(". ", 2)[0]);
        }

        return XxHash128.HashToUInt128(writer.Written.Span);
    }
}
