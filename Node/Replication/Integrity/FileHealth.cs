using DistDb.Node.Raft;

namespace DistDb.Node.Replication.Integrity;

/// <summary>
/// Records what a node knows about the content of one database file, and decides what the node may do with that file. It is an immutable
/// state machine without a clock, thread or disk, in which each event returns the next state. Only <see cref="RepairCoordinator"/> applies
/// events. docs/architecture.md has the table of transitions.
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

    /// <summary>
    /// An entry at which this file is known to differ from another node's, while it is unknown which one is right; otherwise null. Only a
    /// later comparison ends that.
    /// </summary>
    public LogIndex? DifferenceAt { get; private init; }

    /// <summary>While the file is <see cref="ContentState.Superseded"/>, the entry whose vote it has lost.</summary>
    public LogIndex LostVoteAt { get; private init; }

    /// <summary>
    /// Whether a page of the file has had a wrong checksum. The file stays in place and follows the log until a copy has arrived, because
    /// only a complete copy proves that the donor's file is better. Otherwise two damaged nodes would both give up their files.
    /// </summary>
    public bool HasDamagedPage { get; private init; }

    /// <summary>
    /// Whether the file <see cref="HasDamagedPage"/>, and a peer seems to have a good one. Clients are then better served by that peer.
    /// Without one, they use this file, and only the statements that need the page fail.
    /// </summary>
    public bool HasDonor { get; private init; }

    /// <summary>The copies that have replaced bad content since a comparison last confirmed the file.</summary>
    public int RepairCount { get; private init; }

    /// <summary>Whether the file is given up, and its copy is not installed yet.</summary>
    public bool IsBeingReplaced => State is ContentState.Condemned or ContentState.Missing or ContentState.Outdated;

    /// <inheritdoc cref="ContentState.Outdated"/>
    public bool IsOutdated => State == ContentState.Outdated;

    /// <inheritdoc cref="ContentState.Superseded"/>
    public bool IsSuperseded => State == ContentState.Superseded;

    /// <summary>Whether its lane neither applies nor skips entries, because it waits for a vote or for the copy that follows one.</summary>
    public bool IsStopped => IsSuperseded || Divergence is { IsApplied: false };

    /// <summary>Whether the content is bad again after several repairs, so that this process requests no more copies.</summary>
    public bool IsBeyondRepair => IsBeingReplaced && !IsOutdated && RepairCount >= RepairCountMax;

    /// <summary>Whether a bug keeps this node from applying the next entry.</summary>
    public bool IsStoppedByBug => Divergence is { IsOfBug: true };

    /// <summary>Whether clients are served at all.</summary>
    public bool CanServe => !IsBeingReplaced && !IsSuperseded && Divergence is null && !HasDonor;

    /// <summary>Whether nothing is known to be wrong with the content that the file returns.</summary>
    public bool IsSound => State == ContentState.Good && Divergence is null && !HasDonor;

    /// <summary>Whether the content is good enough for strong reads, and to execute writes as the leader.</summary>
    public bool IsTrusted => IsSound && !IsDisputed && DifferenceAt is null;

    /// <summary>Whether a peer may copy the file.</summary>
    public bool MayBeCopied => IsTrusted && !HasDamagedPage;

    /// <summary>Whether the node's status shows a repair for it: it serves no clients, or waits for a decision or a copy.</summary>
    public bool NeedsAttention => !CanServe || IsDisputed || DifferenceAt is not null || HasDamagedPage;

    /// <summary>
    /// Its part of <see cref="HealthMonitor.Trouble"/>. A lane that waits at an entry is the worst, because its node cannot truncate its
    /// log.
    /// </summary>
    public int Trouble =>
        Divergence is not null ? 3
        : !IsSound ? 2
        : !MayBeCopied ? 1
        : 0;

    /// <summary>A comparison has confirmed the content.</summary>
    /// <param name="index">Its first entry. It says nothing about a later difference.</param>
    public FileHealth FoundEqual(LogIndex index) =>
        IsBeingReplaced || IsSuperseded || index <= DifferenceAt
            ? this
            : this with
            {
                State = ContentState.Good,
                RepairCount = 0,
                DifferenceAt = null,
                Since = HasDamagedPage ? Since : default,
                Divergence = Divergence is { IsApplied: true } ? null : Divergence,
            };

    /// <summary>A comparison found the content different from a majority's.</summary>
    public FileHealth FoundDifferent() => IsBeingReplaced || IsSuperseded ? this : this with { State = ContentState.Outvoted };

    /// <summary>The file differs from another node's at an entry, and no majority is known for either.</summary>
    public FileHealth Contradicted(LogIndex index, DateTimeOffset now) =>
        IsBeingReplaced || index <= DifferenceAt ? this : this with { DifferenceAt = index, Since = Since == default ? now : Since };

    /// <summary>No file that existed at an entry contradicts this one. That ends an earlier difference, but not a vote.</summary>
    public FileHealth Uncontradicted(LogIndex index) =>
        index > DifferenceAt && Divergence is not { IsApplied: true }
            ? this with
            {
                DifferenceAt = null,
                Since = Reason is null && !HasDamagedPage ? default : Since,
            }
            : this;

    /// <summary>A page has had a wrong checksum, now or earlier.</summary>
    /// <param name="hasDonor">Whether a peer seems to have a good file now. It does not count once several copies were bad.</param>
    public FileHealth FoundDamagedPage(bool hasDonor, DateTimeOffset now) =>
        IsBeingReplaced
            ? this
            : this with
            {
                HasDamagedPage = true,
                HasDonor = hasDonor && RepairCount < RepairCountMax,
                Since = Since == default ? now : Since,
            };

    /// <summary>The damaged page belonged to a file that is gone.</summary>
    public FileHealth LostDamagedPage() =>
        this with
        {
            HasDamagedPage = false,
            HasDonor = false,
            Since = Reason is null && DifferenceAt is null ? default : Since,
        };

    /// <summary>The file has lost the vote about an entry.</summary>
    /// <param name="reason">Why, as a sentence.</param>
    public FileHealth Superseded(LogIndex index, string reason, DateTimeOffset now) =>
        IsBeingReplaced || IsSuperseded
            ? this
            : this with
            {
                State = ContentState.Superseded,
                LostVoteAt = index,
                Reason = reason,
                Since = now,
            };

    /// <summary>The file that has won that vote is gone, or cannot be reached.</summary>
    public FileHealth Reinstated() =>
        IsSuperseded
            ? this with
            {
                State = ContentState.Good,
                LostVoteAt = default,
                Reason = null,
                Since = DifferenceAt is null ? default : Since,
            }
            : this;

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
            DifferenceAt = null,
            HasDamagedPage = false,
            HasDonor = false,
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
        Invariant.Check(
            State is ContentState.Missing or ContentState.Outdated or ContentState.Superseded,
            "only a wanted copy is installed"
        );

        // A lost vote does not count, because a client can cause any number of them with non-deterministic writes.
        return new() { RepairCount = RepairCount + (isOfConfirmed && State == ContentState.Missing ? 1 : 0) };
    }

    /// <summary>An entry has a different effect here than its leader recorded.</summary>
    public FileHealth Diverged(Divergence divergence) => this with { Divergence = divergence };

    /// <summary>The voters decided about that entry, or the content was discarded.</summary>
    public FileHealth DivergenceEnded() => this with { Divergence = null };

    /// <summary>A voter began or ceased to report a different effect of an applied entry.</summary>
    public FileHealth Disputed(bool isDisputed) => this with { IsDisputed = isDisputed };
}
