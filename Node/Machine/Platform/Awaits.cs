using System.Runtime.CompilerServices;

namespace DistDb.Node.Machine.Platform;

/// <summary>Awaits for code that has a <see cref="NodeRuntime"/>.</summary>
internal static class Awaits
{
    /// <summary>Waits until a task has ended in any way. Like a plain <c>await</c>, it continues in the caller's context.</summary>
    public static ConfiguredTaskAwaitable SuppressThrowing(this Task task) =>
        task.ConfigureAwait(ConfigureAwaitOptions.ContinueOnCapturedContext | ConfigureAwaitOptions.SuppressThrowing);
}
