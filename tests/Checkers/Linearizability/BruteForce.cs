namespace DistDb.Tests.Checkers.Linearizability;

/// <summary>
/// Checks linearizability directly by its definition: tries every order of the operations. Used to test the checker on small histories.
/// </summary>
internal static class BruteForce
{
    public static bool IsLinearizable<TState, TCall>(Model<TState, TCall> model, IReadOnlyList<Operation<TCall>> history)
        where TState : notnull =>
        HasOrder(
            model,
            model.Initial,
            [.. history.Where(o => o.Outcome == Outcome.Done || (o.Outcome == Outcome.Unknown && !model.IsRead(o.Call)))]
        );

    private static bool HasOrder<TState, TCall>(Model<TState, TCall> model, TState state, List<Operation<TCall>> remaining)
        where TState : notnull
    {
        if (remaining.TrueForAll(o => o.Outcome == Outcome.Unknown))
        {
            return true;
        }

        var firstReturn = remaining.Where(o => o.Outcome == Outcome.Done).Min(o => o.Returned);
        return remaining.Exists(o =>
            o.Invoked <= firstReturn
            && model.TryApply(state, o.Call, out var next)
            && HasOrder(model, next, [.. remaining.Where(other => !ReferenceEquals(other, o))])
        );
    }
}
