using DistDb.Data.Core;

namespace DistDb.Node.Api.Hrana;

/// <summary>
/// A complete write transaction in a batch: BEGIN, statements that are each executed if the previous one succeeded, COMMIT, and optionally
/// a ROLLBACK if COMMIT failed.
/// </summary>
/// <param name="Statements">The statements between BEGIN and COMMIT; at least one.</param>
internal sealed record BatchTransaction(IReadOnlyList<HranaStatement> Statements, bool HasRollback)
{
    /// <summary>Finds a transaction that begins at a step; null if there is none.</summary>
    public static BatchTransaction? Find(IReadOnlyList<HranaStep> steps, int first, SqlSession session)
    {
        var chain = Enumerable
            .Range(first, steps.Count - first)
            .TakeWhile(i => steps[i].Statement is { Fault: null, IsTextMissing: false } && (i == first || IsOk(steps[i].Condition, i - 1)));
        if (session.FindWholeTransaction(chain.Select(i => steps[i].Shape)) is not { } count)
        {
            return null;
        }

        var commit = first + count + 1;
        var hasRollback = steps.ElementAtOrDefault(commit + 1)?.RollsBackUnless(commit) == true;
        return new([.. steps.Skip(first + 1).Take(count).Select(step => step.Statement)], hasRollback);
    }

    private static bool IsOk(HranaCondition? condition, int step) => condition is HranaCondition.Ok ok && ok.Step == step;
}
