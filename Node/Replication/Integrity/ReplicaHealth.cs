namespace DistDb.Node.Replication.Integrity;

/// <summary>
/// Decides what a replica may do, depending on what is known about its content. Immutable and without a clock, thread or disk: each event
/// returns the next state. docs/architecture.md has the table of transitions.
/// </summary>
internal sealed record ReplicaHealth
{
    /// <summary>One bad copy can be bad luck. After this many in a row, the cause is this node.</summary>
    public const int RepairCountMax = 3;

    /// <summary>What is known about the content.</summary>
    public ContentState State { get; private init; }

    /// <summary>Why the content is being replaced, as a sentence; otherwise null.</summary>
    public string? Reason { get; private init; }

    /// <summary>When it was found to be bad.</summary>
    public DateTimeOffset Since { get; private init; }

    /// <summary>The log entry that has a different effect here than its leader recorded, until the voters decide; otherwise null.</summary>
    public Divergence? Divergence { get; private init; }

    /// <summary>
    /// Whether a voter reports a different effect of an entry that is applied here, and no majority is known to agree with this replica.
    /// </summary>
    public bool IsDisputed { get; private init; }

    /// <summary>The copies of all databases that have replaced bad content since a verification last found this replica equal.</summary>
    public int RepairCount { get; private init; }

    /// <summary>Whether the content is bad again after several repairs, so that this process requests no more copies.</summary>
    public bool IsBeyondRepair => State == ContentState.BeingReplaced && RepairCount >= RepairCountMax;

    /// <summary>Whether clients are served at all.</summary>
    public bool CanServe => State != ContentState.BeingReplaced && Divergence is null;

    /// <summary>Whether nothing is known to be wrong with the content.</summary>
    public bool IsSound => State == ContentState.Good && Divergence is null;

    /// <summary>Whether the content is good enough for strong reads, and to execute writes as the leader.</summary>
    public bool IsTrusted => IsSound && !IsDisputed;

    /// <summary>
    /// Whether the content may be copied to another node. Not if it is bad. Also not before a comparison, if one is possible without the
    /// receiver: bad content and its copy would be a majority.
    /// </summary>
    /// <param name="isConfirmed">Whether it was found equal to a majority's since the node's start or its last copy.</param>
    /// <param name="canBeCompared">Whether a majority of the voters is connected, not counting the receiver.</param>
    public bool MayBeCopied(bool isConfirmed, bool canBeCompared) => IsSound && ((IsTrusted && isConfirmed) || !canBeCompared);

    /// <summary>A verification found the content equal to a majority's.</summary>
    public ReplicaHealth FoundEqual() =>
        State == ContentState.BeingReplaced ? this : this with { State = ContentState.Good, RepairCount = 0 };

    /// <summary>A verification found the content different from a majority's.</summary>
    public ReplicaHealth FoundDifferent() => State == ContentState.BeingReplaced ? this : this with { State = ContentState.Outvoted };

    /// <summary>The content is bad and must be replaced.</summary>
    /// <param name="reason">Why, as a sentence.</param>
    public ReplicaHealth MustBeReplaced(string reason, DateTimeOffset now) =>
        State == ContentState.BeingReplaced ? this : this with { State = ContentState.BeingReplaced, Reason = reason, Since = now };

    /// <summary>A copy of another replica's content is in place.</summary>
    /// <param name="isOfAll">Whether it has replaced all databases, not just one.</param>
    public ReplicaHealth Replaced(bool isOfAll) =>
        this with
        {
            State = ContentState.Good,
            RepairCount = RepairCount + (isOfAll && State == ContentState.BeingReplaced ? 1 : 0),
            Reason = null,
            Divergence = null,
        };

    /// <summary>An entry has a different effect here than its leader recorded.</summary>
    public ReplicaHealth Diverged(Divergence divergence) => this with { Divergence = divergence };

    /// <summary>The voters decided about that entry, or the content was discarded.</summary>
    public ReplicaHealth DivergenceEnded() => this with { Divergence = null };

    /// <summary>A voter began or ceased to report a different effect of an applied entry.</summary>
    public ReplicaHealth Disputed(bool isDisputed) => this with { IsDisputed = isDisputed };
}
