using DistDb.Data.Calls;
using DistDb.Data.Core;
using DistDb.Data.Threading;

namespace DistDb.Data;

/// <summary>
/// Sends the calls of one command or transaction to the cluster that stores its database. If the database has been moved to another
/// cluster, the route follows it there (docs/design/feed-outbox-moves.md).
/// </summary>
/// <param name="home">The cluster of the connection string.</param>
/// <param name="database">The database.</param>
/// <param name="follows">False for a connection with offline writes, which must not overtake those that wait in its node's outbox.</param>
internal sealed class Route(Cluster home, string database, bool follows)
{
    /// <summary>How long a command that has failed elsewhere asks the home cluster for its database. That cluster may be gone.</summary>
    private static readonly TimeSpan _searchTimeout = TimeSpan.FromSeconds(2);

    public string Database => database;

    /// <summary>The cluster that gets the next call, or has answered the last one. Log indexes are valid only there.</summary>
    public Cluster Cluster { get; private set; } = (follows ? home.Forwarding?.Find(database) : null) ?? home;

    /// <summary>Whether a call was sent on to another cluster.</summary>
    public bool HasFollowed { get; private set; }

    /// <summary>The ids for writes. They move with the database, so a write keeps its id.</summary>
    public WriteIds Ids => home.Ids;

    /// <inheritdoc cref="Cluster.SendAsync(Call, TimeSpan, CancellationToken, bool, bool, bool)"/>
    public Task<Answer> SendAsync(
        Call call,
        TimeSpan timeout,
        CancellationToken cancellation,
        bool streams = false,
        bool waitsForLock = false
    ) =>
        home.Forwarding is null || !follows
            ? Cluster.SendAsync(call, timeout, cancellation, streams, waitsForLock)
            : FollowOrSearchAsync(home.Forwarding, call, timeout, streams, waitsForLock, cancellation);

    /// <summary>Makes later reads see all acknowledged writes.</summary>
    /// <exception cref="DistDbException">No node could confirm them.</exception>
    public async Task CatchUpAsync(TimeSpan timeout, CancellationToken cancellation)
    {
        var (cluster, seen) = (Cluster, Cluster.Index);
        var answer = await SendAsync(Cluster.StrongRead(database), timeout, cancellation).ConfigureAwait(false);
        if (cluster == Cluster)
        {
            cluster.RecordLogEnd(answer.Index, seen);
        }
    }

    private async Task<Answer> FollowOrSearchAsync(
        Forwarding forwarding,
        Call call,
        TimeSpan timeout,
        bool streams,
        bool waitsForLock,
        CancellationToken cancellation
    )
    {
        try
        {
            return await FollowAsync(forwarding, call, timeout, streams, waitsForLock, cancellation).ConfigureAwait(false);
        }
        catch (DistDbException e)
            when (e.Code is ErrorCodes.Unauthorized or ErrorCodes.NoSuchDatabase or DistDbException.Unreachable
                && forwarding.Find(database) != home
            )
        {
            // The database may have moved back while it was not used, and this cluster may have forgotten it, or be gone.
            await SearchAsync(forwarding, cancellation).ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>
    /// Looks for the database from the home cluster on, and sends later commands to the cluster that has it. The read is strong, because a
    /// node that is behind may still have the file from before the database moved away.
    /// </summary>
    private async Task SearchAsync(Forwarding forwarding, CancellationToken cancellation)
    {
        var search = new Route(home, database, follows) { Cluster = home };
        try
        {
            await search
                .FollowAsync(forwarding, Cluster.StrongRead(database), _searchTimeout, streams: false, waitsForLock: false, cancellation)
                .ConfigureAwait(false);
            forwarding.Remember(database, search.Cluster);
        }
        catch (DistDbException)
        {
            // The known route stays: if the home cluster was shut down or has forgotten the move, nothing else leads to the database. The
            // caller reports its own failure.
        }
    }

    private async Task<Answer> FollowAsync(
        Forwarding forwarding,
        Call call,
        TimeSpan timeout,
        bool streams,
        bool waitsForLock,
        CancellationToken cancellation
    )
    {
        var (start, mayBeDone) = (TimeProvider.System.GetTimestamp(), false);
        for (var moves = 0; ; moves++)
        {
            try
            {
                if (moves > 0)
                {
                    // A node that is behind has no database yet, or still the one from before it moved away and back.
                    var request = new ServerRequest(Left())
                    {
                        MayWrite = mayBeDone,
                        MayBeDone = mayBeDone,
                        Id = call.Id,
                        HasNewToken = true,
                    };
                    await Cluster.CatchUpAsync(database, request, cancellation).ConfigureAwait(false);
                    forwarding.Remember(database, Cluster);
                    call = call with { MinIndex = Cluster.Index };
                }

                return await Cluster.SendAsync(call, Left(), cancellation, streams, waitsForLock, mayBeDone).ConfigureAwait(false);
            }
            catch (DistDbException e) when (e.MovedTo is { } address && forwarding.Resolve(address) is { } next)
            {
                // Two clusters name each other while a node is behind, or if an operator has made a mistake.
                var pause = moves == 0 ? TimeSpan.Zero : Backoff.Delay(moves - 1, retryAfter: TimeSpan.Zero);
                if (timeout != Timeout.InfiniteTimeSpan && TimeProvider.System.GetElapsedTime(start) + pause >= timeout)
                {
                    throw;
                }

                (Cluster, HasFollowed, mayBeDone) = (next, true, e.Outcome == DistDbOutcome.Unknown);
                await Blocking.Delay(pause, cancellation).ConfigureAwait(false);
            }
        }

        TimeSpan Left() =>
            timeout == Timeout.InfiniteTimeSpan
                ? timeout
                : TimeSpan.FromMilliseconds(Math.Max(1, (timeout - TimeProvider.System.GetElapsedTime(start)).TotalMilliseconds));
    }
}
