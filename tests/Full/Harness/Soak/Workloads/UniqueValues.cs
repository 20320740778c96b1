using DistDb.Tests.Checkers.Linearizability;

namespace DistDb.Tests.Harness.Soak.Workloads;

/// <summary>Checks values that clients added once and never removed.</summary>
internal static class UniqueValues
{
    /// <param name="added">The added values and their outcomes.</param>
    /// <param name="stored">The values in the database at the end.</param>
    public static IEnumerable<(FindingKind Kind, string Text)> Judge(
        IEnumerable<(long Value, Outcome Outcome)> added,
        IReadOnlyList<long> stored
    )
    {
        var fates = added.ToLookup(a => a.Outcome, a => a.Value);
        foreach (var lost in fates[Outcome.Done].Except(stored))
        {
            yield return (FindingKind.Lost, $"{lost} was acknowledged and is not there.");
        }

        foreach (var (value, count) in stored.CountBy(v => v).Where(v => v.Value > 1))
        {
            yield return (FindingKind.Doubled, $"{value} was written once and is there {count} times.");
        }

        foreach (var phantom in fates[Outcome.NotDone].Intersect(stored))
        {
            yield return (FindingKind.Phantom, $"{phantom} was answered as not done and is there.");
        }
    }
}
