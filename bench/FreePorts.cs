using System.Net.NetworkInformation;

namespace DistDb.Bench;

/// <summary>Finds ports for the measured servers, below the range that the operating system gives to clients.</summary>
internal static class FreePorts
{
    private static int _next = Random.Shared.Next(15_000, 19_000);

    /// <summary>Returns the first of some consecutive ports on which nothing listens. Never returns a port twice.</summary>
    public static int Find(int count)
    {
        var used = IPGlobalProperties.GetIPGlobalProperties().GetActiveTcpListeners().Select(listener => listener.Port).ToHashSet();
        while (true)
        {
            var first = Interlocked.Add(ref _next, count) - count;
            if (!used.Overlaps(Enumerable.Range(first, count)))
            {
                return first;
            }
        }
    }
}
