using System.IO.Hashing;
using System.Text;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Integrity;

/// <summary>
/// Decides when this node needs a verification of all databases, and what the regular ones cover. Without a clock, thread or disk; not
/// thread safe. Times are in milliseconds of a monotonic clock, unless they are a <see cref="DateTimeOffset"/>.
/// </summary>
/// <param name="self">This node.</param>
/// <param name="options">The intervals.</param>
/// <param name="startMs">When this node started.</param>
/// <param name="start">The same as a time of day.</param>
internal sealed class VerificationSchedule(NodeId self, MaintenanceOptions options, long startMs, DateTimeOffset start)
{
    private const long AskAgainMs = 500;
    private const long BackoffMinMs = 5000;
    private const long BackoffMaxMs = 600_000;

    /// <summary>A peer that needs a copy requests one every second.</summary>
    private const long UrgentMs = 2000;

    private bool _isNeeded = options.VerifyInterval > TimeSpan.Zero;
    private LogIndex? _neededAfter;
    private long _askAtMs = startMs;
    private long _backoffMs = BackoffMinMs;
    private long _urgentUntilMs = startMs;
    private long _regularAtMs = startMs + (long)options.VerifyInterval.TotalMilliseconds;
    private DateTimeOffset _scrubbedUntil = start;

    /// <summary>
    /// Whether all databases were found equal to a majority's since this node's start or its last copy. Always true without verifications.
    /// </summary>
    public bool IsConfirmed { get; private set; } = options.VerifyInterval == TimeSpan.Zero;

    /// <summary>All changes up to this entry were compared.</summary>
    public long ComparedUpTo { get; private set; }

    /// <summary>The request to send to the leader now, if this node needs a verification of all databases.</summary>
    /// <param name="nowMs">The time.</param>
    /// <param name="applied">The last applied entry.</param>
    public VerificationRequest? TakeRequest(long nowMs, LogIndex applied)
    {
        if (!_isNeeded || nowMs < _askAtMs)
        {
            return null;
        }

        _askAtMs = nowMs + AskAgainMs;
        return new(_neededAfter ??= applied, IsUrgent: nowMs < _urgentUntilMs);
    }

    /// <summary>Whether the leader should begin a regular verification now. If so, the next one is due after the interval.</summary>
    public bool TakeRegular(long nowMs)
    {
        if (options.VerifyInterval == TimeSpan.Zero || nowMs < _regularAtMs)
        {
            return false;
        }

        _regularAtMs = nowMs + (long)options.VerifyInterval.TotalMilliseconds;
        return true;
    }

    /// <summary>
    /// Whether a database is due to be scrubbed. Its name decides when in each period that is, so the work is spread out, and any leader
    /// can continue it.
    /// </summary>
    public Func<string, bool> FindScrubbed(DateTimeOffset now)
    {
        var (period, from) = (options.ScrubInterval.Ticks, _scrubbedUntil);
        return name =>
            period > 0
            && (long)(XxHash3.HashToUInt64(Encoding.UTF8.GetBytes(name)) % (ulong)period) is var offset
            && (now.UtcTicks - offset) / period > (from.UtcTicks - offset) / period;
    }

    /// <summary>A peer waits for a copy that this node can send only when it is confirmed.</summary>
    public void Hurry(long nowMs) => (_isNeeded, _urgentUntilMs) = (true, nowMs + UrgentMs);

    /// <summary>Asks for a verification at once, because the content was copied, or other nodes had another result.</summary>
    public void Demand(long nowMs) => (_isNeeded, _neededAfter, _askAtMs, _backoffMs) = (true, null, nowMs, BackoffMinMs);

    /// <summary>The content was copied or found to differ, so it is no longer confirmed.</summary>
    public void Doubt() => IsConfirmed = false;

    /// <summary>A verification of all or of the changed databases has ended.</summary>
    /// <param name="result">Its result.</param>
    /// <param name="isOfContent">Whether this node has had its current content since that verification began.</param>
    /// <param name="nowMs">The time.</param>
    public void OnResult(VerificationResult result, bool isOfContent, long nowMs)
    {
        if (result.Outcome is VerificationOutcome.Differs or VerificationOutcome.NoMajority)
        {
            // Databases that were not repaired must be compared again, although they may not change.
            ComparedUpTo = -1;
        }
        else if (result.Nodes.Any(n => n.Health == NodeHealth.Healthy))
        {
            ComparedUpTo = result.ListedAt;
        }

        if (result.Scope == VerificationScope.Changed)
        {
            _regularAtMs = nowMs + (long)(options.VerifyInterval - result.Duration).TotalMilliseconds;
            _scrubbedUntil = result.Nodes.Any(n => n.Health != NodeHealth.Silent) ? result.At - result.Duration : _scrubbedUntil;
            return;
        }

        var health = isOfContent ? result.HealthOf(self) : NodeHealth.Silent;
        if (health == NodeHealth.Healthy)
        {
            (IsConfirmed, _isNeeded, _neededAfter, _backoffMs) = (true, false, null, BackoffMinMs);
        }
        else if (result.FirstIndex > _neededAfter)
        {
            // If there was no majority, the same nodes would have none again.
            _isNeeded = health == NodeHealth.Silent || !result.Repairs;
            (_neededAfter, _askAtMs, _backoffMs) = (null, nowMs + _backoffMs, Math.Min(2 * _backoffMs, BackoffMaxMs));
        }
    }
}
