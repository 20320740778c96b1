using DistDb.Data.Core;

namespace DistDb.Node.Api.Hrana;

/// <summary>
/// A complete write transaction in a batch: BEGIN, statements that are each executed if the previous one succeeded, COMMIT, and optionally
/// a ROLLBACK if COMMIT failed.
/// </summary>
/// <param name="Statements">The statements between BEGIN and COMMIT; at least one.</param>
/// <param name="HasRollback">Whether it ends with a ROLLBACK.</param>
internal sealed record BatchTransaction(IReadOnlyList<HranaStatement> Statements, bool HasRollback)
{
    private static readonly string[] _readingWords = ["SELECT", "VALUES", "EXPLAIN", "PRAGMA", "WITH"];

    /// <summary>Finds a transaction that begins at a step; null if there is none.</summary>
    public static BatchTransaction? Find(IReadOnlyList<HranaStep> steps, int first)
    {
        if (ControlOf(steps[first]) is not { Verb: TransactionVerb.Begin, Mode: not TransactionMode.ReadOnly and var mode })
        {
            return null;
        }

        for (var i = first + 1; i < steps.Count && steps[i].Condition is HranaCondition.Ok { Step: var before } && before == i - 1; i++)
        {
            switch (ControlOf(steps[i]))
            {
                case null when steps[i].Statement.Fault is null:
                    continue;
                case { Verb: TransactionVerb.Commit } when i > first + 1:
                    List<HranaStatement> statements = [.. steps.Skip(first + 1).Take(i - first - 1).Select(s => s.Statement)];
                    var hasRollback =
                        i + 1 < steps.Count
                        && ControlOf(steps[i + 1])?.Verb == TransactionVerb.Rollback
                        && steps[i + 1].Condition is HranaCondition.Not { Condition: HranaCondition.Ok { Step: var commit } }
                        && commit == i;

                    // A transaction that only reads does not block others, so it can be executed step by step.
                    return mode == TransactionMode.Immediate || !statements.All(s => LooksLikeRead(s.Statement.Sql))
                        ? new(statements, hasRollback)
                        : null;
                default:
                    return null;
            }
        }

        return null;
    }

    /// <summary>Whether a statement begins like a read. <c>WITH</c> may still be a write.</summary>
    public static bool LooksLikeRead(string sql) => new SqlTokens(sql) is var tokens && _readingWords.Any(tokens.IsKeyword);

    private static TransactionControl? ControlOf(HranaStep step) => TransactionControl.Parse(step.Statement.Statement.Sql);
}
