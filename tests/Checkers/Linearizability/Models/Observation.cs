namespace DistDb.Tests.Checkers.Linearizability.Models;

/// <summary>Uses reads to determine whether insertions of unknown outcome took effect, in objects that never remove anything.</summary>
internal static class Observation
{
    /// <summary>
    /// If some read contains an insertion of unknown outcome, it took effect before the first such read returned. Otherwise it took effect
    /// after all reads or never, and can be removed.
    /// </summary>
    /// <param name="history">All operations.</param>
    /// <param name="added">Returns the value that a call inserts, which is unique in the history; null for other calls.</param>
    /// <param name="seen">Returns the values that a call has read; null for other calls.</param>
    public static IReadOnlyList<Operation<TCall>> Settle<TCall>(
        IReadOnlyList<Operation<TCall>> history,
        Func<TCall, long?> added,
        Func<TCall, IReadOnlyList<long>?> seen
    )
    {
        if (!history.Any(o => o.Outcome == Outcome.Unknown))
        {
            return history;
        }

        var firstSeen = new Dictionary<long, long>();
        foreach (var operation in history.Where(o => o.Outcome == Outcome.Done))
        {
            foreach (var value in seen(operation.Call) ?? [])
            {
                firstSeen[value] = Math.Min(operation.Returned, firstSeen.GetValueOrDefault(value, long.MaxValue));
            }
        }

        var settled = new List<Operation<TCall>>(history.Count);
        foreach (var operation in history)
        {
            if (operation.Outcome != Outcome.Unknown || added(operation.Call) is not { } value)
            {
                settled.Add(operation);
            }
            else if (firstSeen.TryGetValue(value, out var returned))
            {
                // If the value was read before the insertion was sent, the search will detect the violation.
                settled.Add(operation with { Outcome = Outcome.Done, Returned = Math.Max(returned, operation.Invoked) });
            }
        }

        return settled;
    }
}
