using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;

namespace DistDb.Node.Api.Hrana;

/// <summary>
/// Refuses a request with a key if a write could be inside a transaction in one attempt, and outside of it in another. The write would then
/// have two keys, so it could be committed twice, or after the client has rolled it back. Client libraries send a transaction as a
/// <em>chain</em>, in which each step requires the success of the previous one. That is safe, because an attempt that skips one bound of
/// the transaction also skips the rest of the chain.
/// </summary>
internal static class RepeatableBatch
{
    /// <summary>Checks a batch before its first statement.</summary>
    /// <exception cref="HranaException">It is refused.</exception>
    public static void Require(IReadOnlyList<HranaStep> steps, HranaRequest request)
    {
        for (var i = 0; request.Key is not null && i < steps.Count; i++)
        {
            // Attempts with the same bounds also agree on whether a transaction is open.
            if (steps[i] is { Condition: null or HranaCondition.Not(HranaCondition.IsAutocommit) } or { Shape.Control: null })
            {
                continue;
            }

            var (first, last) = (i, i);
            while (++i < steps.Count && RequiresSuccess(steps[i].Condition, i - 1))
            {
                last = steps[i].Shape.Control is null ? last : i;
            }

            // After a COMMIT or its ROLLBACK, all attempts are outside of the transaction. Otherwise nothing may write or commit.
            var isClosed =
                steps[last].Shape.Control?.Verb == TransactionVerb.Commit && steps.ElementAtOrDefault(i)?.RollsBackUnless(last) == true;
            if (!isClosed)
            {
                var isHarmless = steps.Skip(i).All(step => step.Shape is { IsRead: true } or { Control.Verb: TransactionVerb.Rollback });
                if (request.HasLaterItems || !isHarmless)
                {
                    throw Refuse(
                        $"continue after step {first}, whose condition decides where a transaction begins or ends",
                        "This batch was not executed. Make each later step depend on the success of the previous one, and send later "
                            + "requests of the pipeline separately."
                    );
                }

                return;
            }
        }
    }

    /// <summary>Checks a script before its first statement. A script is a chain, because it stops at its first error.</summary>
    /// <inheritdoc cref="Require(IReadOnlyList{HranaStep}, HranaRequest)" path="/exception"/>
    public static void Require(string script, HranaRequest request)
    {
        if (
            request is { Key: not null, HasLaterItems: true }
            && StatementSplitter.Split(script).Any(s => TransactionControl.Parse(s.Text) is not null)
        )
        {
            throw Refuse(
                "continue after a sequence that begins or ends a transaction or savepoint",
                "This sequence was not executed. Send the later requests of the pipeline separately."
            );
        }
    }

    /// <summary>The error for a savepoint whose RELEASE would commit the transaction in an attempt in which the savepoint fails.</summary>
    public static HranaException RefuseRepeatedSavepoint() =>
        Refuse("repeat the name of the savepoint that has begun its transaction", "Give the inner savepoint another name.");

    private static bool RequiresSuccess(HranaCondition? condition, int step) =>
        condition == new HranaCondition.Ok(step)
        || (condition is HranaCondition.All all && all.Conditions.Any(c => RequiresSuccess(c, step)));

    private static HranaException Refuse(string what, string advice) =>
        new(
            $"A request with an {RequestNames.KeyHeader} cannot {what}, because a retry could then commit a write twice. An open "
                + $"transaction was rolled back, but earlier commits remain. {advice}"
        );
}
