using DistDb.Node.Database.Writes;
using DistDb.Node.Machine;

namespace DistDb.Node.Cluster;

/// <summary>The time limits of clients' requests. Thread safe.</summary>
/// <param name="standard">See <see cref="ReplicationOptions.RequestTimeout"/>.</param>
/// <param name="longest">See <see cref="ReplicationOptions.RequestTimeoutMax"/>.</param>
internal sealed class RequestTimeouts(TimeSpan standard, TimeSpan longest, TimeProvider time)
{
    /// <summary>The time limit of a request, unless its client asks for another one.</summary>
    public TimeSpan Default => standard;

    /// <summary>The clock by which the limits are measured.</summary>
    public TimeProvider Time => time;

    /// <summary>The deadline of a request that begins now, with the <see cref="Default"/> limit.</summary>
    public Deadline NewDeadline() => time.DeadlineAfter(standard);

    /// <summary>
    /// The time limit of a request. A limit above the client's maximum is reduced, because clients cannot know the maximum.
    /// </summary>
    /// <param name="wanted">The limit that the client asks for, or null.</param>
    /// <param name="token">The client's token; null if it needs none.</param>
    public TimeSpan Of(TimeSpan? wanted, StoredToken? token)
    {
        var mayTakeLong = token?.MayTakeLong ?? true;
        var max = mayTakeLong && longest > standard ? longest : standard;
        return wanted > max ? max : wanted ?? standard;
    }
}
