using System.IO.Hashing;
using System.Text;
using DistDb.Node.Cluster;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Repair.Integrity;

/// <summary>
/// Decides which comparisons this node needs and when, and what their results say about its databases. It has no clock, thread or disk, and
/// is not thread safe. Times are in milliseconds of a monotonic clock, unless they are a <see cref="DateTimeOffset"/>.
/// </summary>
/// <param name="startMs">When this node started.</param>
/// <param name="start">When this node started, by the wall clock.</param>
internal sealed class VerificationSchedule(NodeId self, MaintenanceOptions options, long startMs, DateTimeOffset start)
{
    private const long AskAgainMs = 500;
    private const long BackoffMinMs = 5000;
    private const long BackoffMaxMs = 600_000;

    /// <summary>The pauses between repeated comparisons of a database whose replicas differ, until it has a verdict.</summary>
    private const long RepetitionMinMs = 1000;

    private const long RepetitionMaxMs = 30_000;

    /// <summary>
    /// Clients can raise a suspicion at will, so the next examination waits for this multiple of the last examination's duration.
    /// </summary>
    private const int SuspicionPauseFactor = 20;

    // Databases that were compared individually and found equal, while the others were not confirmed yet.
    private readonly HashSet<string> _confirmed = [];
    private readonly HashSet<string> _damagedEverywhere = [];

    // Databases that were bad on this node, until they pass a check with their indexes. This applies to their replacement copies too,
    // because the machine may be the cause.
    private readonly HashSet<string> _bad = [];

    // Databases that differed on any node. They must be compared again, although they may not change.
    private readonly HashSet<string> _differing = [];
    private readonly HashSet<string> _suspects = [];

    // When the databases with a known difference are examined next, and the pause after that.
    private readonly Dictionary<string, (long AtMs, long PauseMs)> _repetitions = [];

    // When the copy of each bad database is examined, the pause before the next examination if this copy is bad too, and whether all
    // replicas were equal since.
    private readonly Dictionary<string, (long AtMs, long PauseMs, bool WasEqual)> _copies = [];

    // When the current examination began.
    private long? _examiningSinceMs;
    private long? _demandedAtMs;
    private bool _isPostponed;
    private long _examineAtMs = startMs;

    private bool _isAllConfirmed;
    private bool _isNeeded = options.VerifyInterval > TimeSpan.Zero;
    private LogIndex? _neededAfter;
    private long _askAtMs = startMs;
    private long _backoffMs = BackoffMinMs;
    private long _regularAtMs = startMs + (long)options.VerifyInterval.TotalMilliseconds;
    private DateTimeOffset _scrubbedUntil = start;

    /// <summary>All changes up to this entry were compared.</summary>
    public long ComparedUpTo { get; private set; }

    /// <summary>The databases that a regular verification must cover even if they have not changed. Some may have been dropped.</summary>
    public IReadOnlySet<string> Differing => _differing;

    /// <summary>Whether a database was found equal to a majority's since this node's start or its last copy.</summary>
    public bool IsConfirmed(string database) => !_bad.Contains(database) && (_isAllConfirmed || _confirmed.Contains(database));

    /// <summary>
    /// Whether damage in a database is new, and so not caused by the log. If verifications are turned off, the first damage is assumed to
    /// be new.
    /// </summary>
    public bool WasIntact(string database) =>
        !_damagedEverywhere.Contains(database)
        && (
            IsConfirmed(database) || (options.VerifyInterval == TimeSpan.Zero && !_bad.Contains(database) && !_differing.Contains(database))
        );

    /// <summary>The request to send to the leader now, if this node needs a verification of all databases.</summary>
    public VerificationRequest? TakeRequest(long nowMs, LogIndex applied)
    {
        // A verification cannot confirm this node before its bad databases are examined. If a tenant keeps making its copies diverge, that
        // never happens, and the other databases must be compared anyway.
        var awaitsExamination = _bad.Count > 0 && (_suspects.Overlaps(_bad) || _examiningSinceMs is not null);
        if (!_isNeeded || nowMs < _askAtMs + (awaitsExamination ? 2 * RepetitionMaxMs : 0))
        {
            return null;
        }

        _askAtMs = nowMs + AskAgainMs;
        return new(_neededAfter ??= applied);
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
    /// Whether a database is due to be scrubbed. A hash of its name determines its time within each period, so the work is spread out, and
    /// any leader can continue it.
    /// </summary>
    public Func<string, bool> FindScrubbed(DateTimeOffset now)
    {
        var (period, from) = (options.ScrubInterval.Ticks, _scrubbedUntil);
        return name =>
            period > 0
            && (long)(XxHash3.HashToUInt64(Encoding.UTF8.GetBytes(name)) % (ulong)period) is var offset
            && (now.UtcTicks - offset) / period > (from.UtcTicks - offset) / period;
    }

    /// <summary>A database should be examined: compared alone, with its indexes.</summary>
    public void Suspect(string database) => _suspects.Add(database);

    /// <summary>The database to examine now, or null. <see cref="Examined"/> must follow.</summary>
    public string? TakeSuspect(long nowMs)
    {
        if (_examiningSinceMs is not null || _suspects.FirstOrDefault(IsDue) is not { } name)
        {
            return null;
        }

        _suspects.Remove(name);
        _examiningSinceMs = nowMs;
        return name;

        // The pause after a suspicion protects against clients. It must not delay the end of a repair.
        bool IsDue(string database) =>
            _bad.Contains(database) ? !_copies.TryGetValue(database, out var copy) || nowMs >= copy.AtMs : nowMs >= _examineAtMs;
    }

    /// <summary>The database that needs a verdict and should be examined now, or null. <see cref="Examined"/> must follow.</summary>
    /// <param name="undecided">All databases that need a verdict.</param>
    public string? TakeUndecided(IReadOnlyList<string> undecided, long nowMs)
    {
        // A tenant can cause another difference at once, so the pauses keep growing until a whole pause passes without one.
        foreach (
            var (ended, _) in _repetitions
                .ExceptBy(undecided, last => last.Key)
                .Where(last => nowMs >= last.Value.AtMs + last.Value.PauseMs)
                .ToList()
        )
        {
            _repetitions.Remove(ended);
        }

        foreach (var name in undecided)
        {
            _repetitions.TryAdd(name, (nowMs, RepetitionMinMs));
        }

        var first = undecided.MinBy(name => _repetitions[name].AtMs);
        if (_examiningSinceMs is not null || first is null || nowMs < _repetitions[first].AtMs)
        {
            return null;
        }

        _examiningSinceMs = nowMs;
        return first;
    }

    /// <summary>The examination of a database has ended, with or without a result.</summary>
    public void Examined(string database, long nowMs)
    {
        var durationMs = nowMs - _examiningSinceMs!.Value;
        _examiningSinceMs = null;
        _examineAtMs = nowMs + (SuspicionPauseFactor * durationMs);
        if (_repetitions.Remove(database, out var last))
        {
            _repetitions[database] = (nowMs + last.PauseMs + durationMs, Math.Min(2 * last.PauseMs, RepetitionMaxMs));
        }
    }

    /// <summary>
    /// A bad database was replaced with a copy, which must be examined. The machine may be the cause, so the other databases are verified
    /// too. A tenant can cause repairs at will, so that happens at most once in ten minutes.
    /// </summary>
    /// <param name="needsAll">Whether the other databases must be verified in any case.</param>
    public void Replaced(string database, long nowMs, bool needsAll = false)
    {
        // A tenant's next write can make each copy diverge before it is confirmed, and without a pause the node would copy in a loop.
        // The replicas can also be equal between two such writes, so the pauses keep growing until a whole one passes without a copy.
        var last = _copies.GetValueOrDefault(database);
        var pauseMs = last.WasEqual && nowMs >= last.AtMs + last.PauseMs ? 0 : last.PauseMs;
        _copies[database] = (nowMs + pauseMs, Math.Clamp(2 * pauseMs, RepetitionMinMs, RepetitionMaxMs), WasEqual: false);
        _bad.Add(database);
        _suspects.Add(database);
        _confirmed.Remove(database);
        if (needsAll || !(nowMs - _demandedAtMs < BackoffMaxMs))
        {
            _demandedAtMs = nowMs;
            Demand(nowMs);
        }
        else if (!_isNeeded)
        {
            (_isNeeded, _isPostponed, _askAtMs) = (true, true, _demandedAtMs!.Value + BackoffMaxMs);
        }
    }

    /// <summary>Requests a verification at once, because the content was copied.</summary>
    public void Demand(long nowMs)
    {
        (_isNeeded, _neededAfter, _askAtMs, _backoffMs) = (true, null, nowMs, BackoffMinMs);
        _isPostponed = false;
        _suspects.UnionWith(_bad);
    }

    /// <summary>The content is being replaced, so it is no longer confirmed.</summary>
    public void SuspectAll()
    {
        _isAllConfirmed = false;
        _confirmed.Clear();
    }

    /// <summary>A database was compared alone.</summary>
    /// <param name="isOfContent">Whether this node's content has not been replaced since that comparison began.</param>
    public void OnCompared(string database, VerificationResult result, bool isOfContent)
    {
        if (result.Outcome >= VerificationOutcome.Differs)
        {
            _differing.Add(database);
        }

        if (isOfContent && result.Outcome == VerificationOutcome.Equal && _copies.TryGetValue(database, out var copy))
        {
            // It is not enough that this node is healthy, because a tenant could make the files of two nodes diverge in turn.
            _copies[database] = copy with { WasEqual = true };
        }

        if (!isOfContent || result.Nodes.FirstOrDefault(n => n.Node == self) is not { Health: not ComparisonVerdict.Silent } verdict)
        {
            return;
        }

        // If an operator has asked for a report only, the file stays in place until the next regular verification.
        if (verdict.Health >= ComparisonVerdict.Differs && result.Repairs)
        {
            _bad.Add(database);
        }
        else if (verdict.Health == ComparisonVerdict.Undecided && result.Outcome == VerificationOutcome.NoMajority)
        {
            // Nothing can confirm this database until its alarm ends, and it must not cause endless verifications of the other databases.
            _bad.Remove(database);
        }
        else if (verdict.Health == ComparisonVerdict.Healthy && (result.ChecksIndexes || verdict.Damage is not null))
        {
            _bad.Remove(database);
            _ = verdict.Damage is null ? _damagedEverywhere.Remove(database) : _damagedEverywhere.Add(database);
        }

        if (verdict.Health == ComparisonVerdict.Healthy && !_bad.Contains(database))
        {
            _confirmed.Add(database);
        }
        else if (result.HasFindings)
        {
            _confirmed.Remove(database);
            _isAllConfirmed = false;
        }
    }

    /// <summary>A verification of all or of the changed databases has ended.</summary>
    /// <param name="isOfContent">Whether this node's content has not been replaced since that verification began.</param>
    /// <returns>Whether the result counts for this node. It does not while a bad database awaits its examination.</returns>
    public bool OnVerified(VerificationResult result, bool isOfContent, Func<string, bool> exists, long nowMs)
    {
        var hasPassed = isOfContent && result is { Scope: VerificationScope.All, ChecksIndexes: true };
        _bad.RemoveWhere(bad => !exists(bad) || (hasPassed && result.HealthOf(self) == ComparisonVerdict.Healthy));
        foreach (var (ended, _) in _copies.ExceptBy(_bad, copy => copy.Key).Where(c => nowMs >= c.Value.AtMs + c.Value.PauseMs).ToList())
        {
            _copies.Remove(ended);
        }

        _suspects.UnionWith(_bad);
        isOfContent &= _bad.Count == 0;
        Plan(result, isOfContent, nowMs);
        if (_isPostponed && result.HasFindings)
        {
            // Operators would see these findings until the next verification, although they may be repaired.
            Demand(nowMs);
        }

        return isOfContent;
    }

    private void Plan(VerificationResult result, bool isOfContent, long nowMs)
    {
        if (result.Outcome == VerificationOutcome.Equal && (result.ChecksIndexes || result.Scope == VerificationScope.Changed))
        {
            _differing.Clear();
        }

        // Without a majority for one database, no node counts as healthy, but the other databases were compared.
        if (
            result.Nodes.Any(n => n.Health == ComparisonVerdict.Healthy)
            || (result.Outcome == VerificationOutcome.NoMajority && result.Nodes.Count(n => n.Health != ComparisonVerdict.Silent) > 1)
        )
        {
            ComparedUpTo = result.ListedAt;
        }

        if (result.Scope == VerificationScope.Changed)
        {
            _regularAtMs = nowMs + (long)(options.VerifyInterval - result.Duration).TotalMilliseconds;
            _scrubbedUntil = result.Nodes.Any(n => n.Health != ComparisonVerdict.Silent) ? result.At - result.Duration : _scrubbedUntil;
            return;
        }

        var health = isOfContent ? result.HealthOf(self) : ComparisonVerdict.Silent;
        if (health == ComparisonVerdict.Healthy)
        {
            (_isAllConfirmed, _isNeeded, _neededAfter, _backoffMs) = (true, false, null, BackoffMinMs);
            _isPostponed = false;
        }
        else if (result.FirstIndex > _neededAfter)
        {
            // If all nodes took part and had no majority, another verification would not find one either.
            _isNeeded =
                health == ComparisonVerdict.Silent || !result.Repairs || result.Nodes.Any(node => node.Health == ComparisonVerdict.Silent);
            (_neededAfter, _askAtMs, _backoffMs) = (null, nowMs + _backoffMs, Math.Min(2 * _backoffMs, BackoffMaxMs));
        }
    }
}
