using System.Diagnostics;

namespace DistDb.Tests.Checkers.Linearizability.Models;

/// <summary>An append-only list that is read as a whole.</summary>
/// <param name="longestRead">The longest result of any read: elements appended before that read must have this order. Empty if
/// unknown.</param>
internal sealed class ListModel(IReadOnlyList<long> longestRead) : Model<ListState, ListCall>
{
    public ListModel()
        : this([]) { }

    public override ListState Initial => ListState.Empty;

    public override bool TryApply(ListState state, ListCall call, out ListState next)
    {
        switch (call)
        {
            case ListCall.Append append:
                next = state.Append(append.Element);
                return state.Count >= longestRead.Count || longestRead[state.Count] == append.Element;
            case ListCall.Read read:
                next = state;
                return state.Holds(read.Elements);
            default:
                throw new UnreachableException(call.ToString());
        }
    }

    public override bool IsRead(ListCall call) => call is ListCall.Read;

    /// <summary>
    /// Elements are never removed, so the longest read determines the order of its elements. Appends of unknown outcome took effect before
    /// the first read that contains them.
    /// </summary>
    public override (Model<ListState, ListCall> Model, IReadOnlyList<Operation<ListCall>> History) Prepare(
        IReadOnlyList<Operation<ListCall>> history
    )
    {
        IReadOnlyList<long> longest = [];
        foreach (var operation in history)
        {
            if (operation is { Outcome: Outcome.Done, Call: ListCall.Read { Elements: var elements } } && elements.Count > longest.Count)
            {
                longest = elements;
            }
        }

        return (
            new ListModel(longest),
            Observation.Settle(
                history,
                call => call is ListCall.Append append ? append.Element : null,
                call => (call as ListCall.Read)?.Elements
            )
        );
    }
}
