using System.Globalization;

namespace DistDb.Tests.Harness.Soak;

/// <summary>A time without an acknowledged write, although a majority was healthy.</summary>
/// <param name="Start">The last write, or the return of the majority.</param>
/// <param name="Duration">The time until the next write, or until writes were no longer expected.</param>
/// <param name="Faults">The faults that were active at any time during the pause.</param>
internal sealed record WritePause(DateTimeOffset Start, TimeSpan Duration, IReadOnlyList<string> Faults)
{
    /// <summary>Describes the pause, with its time in the format of <c>soak.log</c>.</summary>
    public override string ToString() =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"{Duration.TotalSeconds:F2} s from {Start.UtcDateTime:O} ({(Faults.Count > 0 ? string.Join(", ", Faults) : "no fault")})"
        );
}
