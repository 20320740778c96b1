namespace DistDb.Tests.Checkers.Linearizability;

/// <summary>The sequential specification of an object.</summary>
/// <typeparam name="TState">An immutable state; equal states behave identically.</typeparam>
/// <typeparam name="TCall">A call with its result.</typeparam>
internal abstract class Model<TState, TCall>
    where TState : notnull
{
    public abstract TState Initial { get; }

    /// <summary>
    /// Computes the state after a call; returns false if the call cannot have its result in this state. An unknown result matches every
    /// state.
    /// </summary>
    public abstract bool TryApply(TState state, TCall call, out TState next);

    /// <summary>
    /// Whether the call never changes the state. Removing such a call from a linearizable history leaves it linearizable.
    /// </summary>
    public abstract bool IsRead(TCall call);

    /// <summary>Formats a state for reports.</summary>
    public virtual string Describe(TState state) => state.ToString() ?? "";

    /// <summary>
    /// May use the whole history to speed up the search: returns a model that rejects impossible states earlier, and operations with
    /// narrower times. The verdict must not change.
    /// </summary>
    public virtual (Model<TState, TCall> Model, IReadOnlyList<Operation<TCall>> History) Prepare(IReadOnlyList<Operation<TCall>> history) =>
        (this, history);
}
