using System.Collections.Concurrent;
using DistDb.Data.Core;

namespace DistDb.Data.Calls;

/// <summary>
/// Gives writes their ids (Raft thesis, section 6.3). A session has one write at a time, so a database stores one row for each concurrent
/// writer instead of one for each write. Thread safe.
/// </summary>
internal sealed class WriteIds(TimeProvider time)
{
    /// <summary>
    /// A process can be restored several times from one snapshot, as on serverless platforms. If the copies continued the same sessions,
    /// the write of one could be taken for a repetition of another's. Their clocks jump ahead, so they begin new ones.
    /// </summary>
    private static readonly TimeSpan _idleMax = TimeSpan.FromSeconds(10);

    private readonly ConcurrentStack<(NumberedId Last, DateTimeOffset At)> _idle = [];

    /// <summary>Returns the next id of a session that has no write in progress.</summary>
    public NumberedId Take()
    {
        while (_idle.TryPop(out var idle))
        {
            if (time.GetUtcNow() - idle.At < _idleMax)
            {
                return idle.Last with { Number = idle.Last.Number + 1 };
            }
        }

        return new(Guid.NewGuid(), 1);
    }

    /// <summary>
    /// Lets later writes use the session of a write that has ended. Not after an unknown outcome: the next write would replace the stored
    /// result, for which the application may still ask with <see cref="DistDbException.WriteId"/>. Not either if another client has used
    /// it.
    /// </summary>
    /// <param name="id">The write's id.</param>
    /// <param name="failure">Its error; null if it has succeeded.</param>
    public void Release(NumberedId id, DistDbException? failure = null)
    {
        if (failure is null or { Outcome: DistDbOutcome.NotDone, Code: not (ErrorCodes.Conflict or ErrorCodes.IdReused) })
        {
            _idle.Push((id, time.GetUtcNow()));
        }
    }
}
