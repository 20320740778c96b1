using DistDb.Data.Core;
using DistDb.Node.Commands;

namespace DistDb.Node.Api.Hrana;

/// <summary>A client's statement.</summary>
/// <param name="Fault">What is wrong with its arguments, or null.</param>
internal sealed record HranaStatement(Statement Statement, bool WantRows, HranaFailure? Fault = null)
{
    /// <summary>Whether its stored text is gone together with the transaction; see <see cref="HranaStream.FindSql"/>.</summary>
    public bool IsTextMissing { get; init; }
}

/// <summary>A step of a batch.</summary>
/// <param name="Condition">The condition for executing it; null for always.</param>
internal sealed record HranaStep(HranaCondition? Condition, HranaStatement Statement)
{
    /// <summary>Parses the text of the statement.</summary>
    public StatementShape Shape => new(Statement.Statement.Sql);

    /// <summary>Whether this is a ROLLBACK that is executed exactly if an earlier step has failed or was skipped.</summary>
    public bool RollsBackUnless(int step) =>
        Condition == new HranaCondition.Not(new HranaCondition.Ok(step)) && Shape.Control?.Verb == TransactionVerb.Rollback;
}

/// <summary>The result of a step; both are null if it was skipped.</summary>
internal readonly record struct HranaOutcome(StatementResult? Result, HranaFailure? Failure)
{
    public static implicit operator HranaOutcome(HranaFailure failure) => new(null, failure);
}

/// <summary>The condition for executing a step of a batch.</summary>
internal closed record HranaCondition
{
    public sealed record Ok(int Step) : HranaCondition;

    public sealed record Error(int Step) : HranaCondition;

    public sealed record Not(HranaCondition Condition) : HranaCondition;

    public sealed record All(IReadOnlyList<HranaCondition> Conditions) : HranaCondition;

    public sealed record Any(IReadOnlyList<HranaCondition> Conditions) : HranaCondition;

    public sealed record IsAutocommit : HranaCondition;

    /// <param name="outcomes">The results of the previous steps.</param>
    /// <param name="isAutocommit">Whether no transaction is open.</param>
    public bool Holds(IReadOnlyList<HranaOutcome> outcomes, bool isAutocommit) =>
        this switch
        {
            Ok { Step: var step } => outcomes[step].Result is not null,
            Error { Step: var step } => outcomes[step].Failure is not null,
            Not { Condition: var condition } => !condition.Holds(outcomes, isAutocommit),
            All { Conditions: var conditions } => conditions.All(c => c.Holds(outcomes, isAutocommit)),
            Any { Conditions: var conditions } => conditions.Any(c => c.Holds(outcomes, isAutocommit)),
            IsAutocommit => isAutocommit,
        };
}
