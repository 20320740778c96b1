using DistDb.Node.Machine.Platform;

namespace DistDb.Tests.Support;

/// <summary>The machine's runtime with a disk of another size.</summary>
/// <param name="measure">Returns the free and the total bytes.</param>
internal sealed class MeasuredRuntime(Func<(long Free, long Capacity)> measure) : NodeRuntime(TimeProvider.System)
{
    public override (long Free, long Capacity) MeasureDisk(string folder) => measure();
}
