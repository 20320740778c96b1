using DistDb.Node.Raft;

namespace DistDb.Node.Replication.Integrity;

/// <summary>
/// Decides what a node may do with one of its files, depending on what is known about its content. Immutable and without a clock, thread or
/// disk: each event returns the next state. Only <see cref="RepairCoordinator"/> applies events; docs/architecture.md has their table.
/// </summary>
internal sealed record FileHealth
{
    /// <summary>One bad copy can be bad luck. After this many in a row, the cause is this node.</summary>
    public const int RepairCountMax = 3;

    /// <summary>A file about which nothing bad is known.</summary>
    public static FileHealth Good { get; } = new();

    /// <summary>What is known about the content.</summary>
    public ContentState State { get; private init; }

    /// <summary>Why the content is being replaced, as a sentence; otherwise null.</summary>
    public string? Reason { get; private init; }

    /// <summary>When it was found to be bad.</summary>
    public DateTimeOffset Since { get; private init; }

    /// <summary>The folder to which the bad file was moved; null if it is still in place, or there was none.</summary>
    public string? QuarantineFolder { get; private init; }

    /// <summary>An entry that the copy of the cluster's file must include: clients have seen it, or the log begins there.</summary>
    public LogIndex MinIndex { get; private init; }

    /// <summary>The log entry that has a different effect here than its leader recorded, until the voters decide; otherwise null.</summary>
    public Divergence? Divergence { get; private init; }

    /// <summary>
    /// Whether a voter reports a different effect of an entry that is applied here, and no majority is known to agree with this file.
    /// </summary>
    public bool IsDisputed { get; private init; }

    /// <summary>The copies that have replaced bad content since a comparison last confirmed the file.</summary>
    public int RepairCount { get; private init; }

    /// <summary>Whether the file is given up, and its copy is not installed yet.</summary>
    public bool IsBeingReplaced => State is ContentState.Condemned or ContentState.Missing or ContentState.Outdated;

    /// <inheritdoc cref="ContentState.Outdated"/>
    public bool IsOutdated => State == ContentState.Outdated;

    /// <summary>Whether the content is bad again after several repairs, so that this process requests no more copies.</summary>
    public bool IsBeyondRepair => IsBeingReplaced && !IsOutdated && RepairCount >= RepairCountMax;

    /// <summary>Whether a bug keeps this node from applying the next entry.</summary>
    public bool IsStoppedByBug => Divergence is { IsOfBug: true };

    /// <summary>Whether clients are served at all.</summary>
    public bool CanServe => !IsBeingReplaced && Divergence is null;

    /// <summary>Whether nothing is known to be wrong with the content.</summary>
    public bool IsSound => State == ContentState.Good && Divergence is null;

    /// <summary>Whether the content is good enough for strong reads, to execute writes as the leader, and to be copied.</summary>
    public bool IsTrusted => IsSound && !IsDisputed;

    /// <summary>
    /// Its part of <see cref="HealthMonitor.Trouble"/>. A lane that waits at an entry is the worst, because its node cannot truncate its
    /// log.
    /// </summary>
    public int Trouble =>
        Divergence is not null ? 3
        : !IsSound ? 2
        : IsDisputed ? 1
        : 0;

    /// <summary>A comparison has confirmed the content.</summary>
    public FileHealth FoundEqual() => IsBeingReplaced ? this : this with { State = ContentState.Good, RepairCount = 0 };

    /// <summary>A comparison found the content different from a majority's.</summary>
    public FileHealth FoundDifferent() => IsBeingReplaced ? this : this with { State = ContentState.Outvoted };

    /// <summary>The content is bad and must be replaced. The first reason is kept.</summary>
    /// <param name="reason">Why, as a sentence.</param>
    public FileHealth Condemned(string reason, DateTimeOffset now) =>
        IsBeingReplaced ? this : this with { State = ContentState.Condemned, Reason = reason, Since = now };

    /// <summary>The condemned file was moved away, or there is none. With it, the node loses its vote about a divergent entry.</summary>
    /// <param name="quarantineFolder">See <see cref="QuarantineFolder"/>.</param>
    /// <param name="minIndex">See <see cref="MinIndex"/>.</param>
    public FileHealth SetAside(string? quarantineFolder, LogIndex minIndex = default)
    {
        Invariant.Check(IsBeingReplaced, "only a condemned file is set aside");
        return this with
        {
            State = IsOutdated ? State : ContentState.Missing,
            QuarantineFolder = quarantineFolder ?? QuarantineFolder,
            MinIndex = minIndex,
            Divergence = null,
        };
    }

    /// <summary>The node has skipped entries that change the file. A bad file does not become harmless by that.</summary>
    /// <param name="reason">Why, as a sentence.</param>
    public FileHealth FoundOutdated(string reason, DateTimeOffset now) =>
        (IsBeingReplaced ? this : this with { State = ContentState.Outdated, Reason = reason, Since = now }).SetAside(null, MinIndex);

    /// <summary>A copy of another node's file is in place.</summary>
    /// <param name="isOfConfirmed">Whether a comparison had confirmed that file. If not, a bad copy says nothing about this node.</param>
    public FileHealth Installed(bool isOfConfirmed = true)
    {
        Invariant.Check(State is ContentState.Missing or ContentState.Outdated, "only a missing file is installed");
        return new() { RepairCount = RepairCount + (isOfConfirmed && !IsOutdated ? 1 : 0) };
    }

    /// <summary>An entry has a different effect here than its leader recorded.</summary>
    public FileHealth Diverged(Divergence divergence) => this with { Divergence = divergence };

    /// <summary>The voters decided about that entry, or the content was discarded.</summary>
    public FileHealth DivergenceEnded() => this with { Divergence = null };

    /// <summary>A voter began or ceased to report a different effect of an applied entry.</summary>
    public FileHealth Disputed(bool isDisputed) => this with { IsDisputed = isDisputed };
}
