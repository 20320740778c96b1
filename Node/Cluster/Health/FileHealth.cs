using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Raft;

namespace DistDb.Node.Cluster.Health;

/// <summary>
/// Records what a node knows about the content of one database file, and decides what the node may do with that file. It is an immutable
/// state machine without a clock, thread or disk, in which each event returns the next state. Only the project Repair applies
/// events. docs/architecture.md has the table of transitions.
/// </summary>
internal sealed record FileHealth
{
    /// <summary>One bad copy can be bad luck. After this many in a row, the cause must be this node.</summary>
    public const int RepairCountMax = 3;

    /// <summary>A file about which nothing bad is known.</summary>
    public static FileHealth Good { get; } = new();

    /// <summary>What is known about the content.</summary>
    public ContentState State { get; private init; }

    /// <summary>Why the file is stopped or being replaced, as a sentence; otherwise null.</summary>
    public string? Reason { get; private init; }

    /// <summary>When the file was found to be bad.</summary>
    public DateTimeOffset Since { get; private init; }

    /// <summary>The directory to which the bad file was moved; null if it is still in place, or there was none.</summary>
    public string? QuarantineFolder { get; private init; }

    /// <summary>The entry that a copy of the cluster's file must include, because clients saw it or the log begins there.</summary>
    public LogIndex MinIndex { get; private init; }

    public FileMark? Mark { get; private init; }

    /// <summary>
    /// The comparison that has found the file wrong, and the tick at which its result arrived; null if there is none, or its verdict has
    /// been applied.
    /// </summary>
    public (LogIndex Comparison, long AtMs)? Doubt { get; private init; }

    /// <summary>
    /// Whether a page of the file has had a wrong checksum. The file stays in place and follows the log until a copy has arrived, because
    /// only a complete copy proves that the donor's file is better. Otherwise two damaged nodes would both give up their files.
    /// </summary>
    public bool HasDamagedPage { get; private init; }

    /// <summary>
    /// Whether the file <see cref="HasDamagedPage"/>, and a peer seems to have an intact copy. Clients are then better served by that peer.
    /// Without such a peer, they use this file, and only the statements that need the damaged page fail.
    /// </summary>
    public bool HasDonor { get; private init; }

    /// <summary>The number of copies that have replaced bad content since a comparison last confirmed the file.</summary>
    public int RepairCount { get; private init; }

    /// <summary>Whether the file is no longer used, and its replacement is not installed yet.</summary>
    public bool IsBeingReplaced => State is ContentState.Condemned or ContentState.Missing or ContentState.Outdated;

    /// <inheritdoc cref="ContentState.Outdated"/>
    public bool IsOutdated => State == ContentState.Outdated;

    /// <inheritdoc cref="ContentState.Stopped"/>
    public bool IsStopped => State == ContentState.Stopped;

    /// <summary>Whether the content is bad again after several repairs, so that this process requests no more copies.</summary>
    public bool IsBeyondRepair => IsBeingReplaced && !IsOutdated && RepairCount >= RepairCountMax;

    /// <summary>Whether the file is still in place, but the node fetches a copy to replace it.</summary>
    public bool AwaitsReplacement => IsStopped || HasDonor;

    /// <summary>Whether the file can serve at least local reads.</summary>
    public bool CanRead => State == ContentState.Good && !HasDonor;

    /// <summary>Whether the file can serve all requests, as far as this node knows by itself.</summary>
    public bool CanServe => CanRead && Mark is null;

    /// <summary>
    /// Whether no comparison has contradicted the file either. Current reads need this, and so do the leader's writes: a file that a repair
    /// will replace must not become the only one that contains the result of a write.
    /// </summary>
    public bool IsTrusted => CanServe && Doubt is null;

    /// <summary>
    /// Whether nothing is known to be wrong with the file. Otherwise the node's status reports the file, and peers copy it from another
    /// node.
    /// </summary>
    public bool IsSound => CanServe && !HasDamagedPage;

    /// <summary>
    /// The file's contribution to <see cref="HealthMonitor.Trouble"/>. A stopped lane is the worst, because its node cannot truncate its
    /// log. A mark does not count, because a tenant could then cause elections at will.
    /// </summary>
    public int Trouble =>
        IsStopped ? 3
        : !CanRead ? 2
        : HasDamagedPage ? 1
        : 0;

    /// <summary>The error for a request that the file may not serve.</summary>
    /// <param name="hasAlarm">Whether that database is under an <see cref="Alarm"/>.</param>
    public Failure Explain(string name, bool hasAlarm)
    {
        if (CanRead && hasAlarm)
        {
            return Alarm.RefusalOf(name);
        }

        var copy = $"This node's copy of {(name == DatabaseName.Cluster ? "the data" : $"the database \"{name}\"")}";
        var cause = this switch
        {
            { CanRead: true, Mark: not null } => $"{copy} differs from the leader's, and is waiting to be compared.",
            { CanRead: true, Doubt: not null } => $"{copy} differs from another node's, and is waiting to be compared.",
            { State: ContentState.Outdated or ContentState.Stopped } => Reason,
            _ => $"{copy} is being replaced with a copy from another node.",
        };
        return new(FailureCode.Repairing, $"{cause} Nothing was done; use another node, or try again in a moment.");
    }

    /// <summary>A comparison has found the file wrong, and its verdict is not applied yet.</summary>
    public FileHealth Doubted(LogIndex comparison, long nowMs) => this with { Doubt = (comparison, nowMs) };

    /// <summary>The doubts of all comparisons up to this entry have ended.</summary>
    public FileHealth Cleared(LogIndex comparison) => Doubt?.Comparison <= comparison ? this with { Doubt = null } : this;

    /// <summary>A comparison has confirmed the content.</summary>
    public FileHealth FoundEqual() => State == ContentState.Good ? this with { RepairCount = 0 } : this;

    /// <summary>
    /// An operator has chosen one node's file. That says nothing about the copies that this node has received, so it resets their count.
    /// Otherwise a tenant with a non-deterministic function could make the leader give up, because the leader's file is never marked.
    /// </summary>
    public FileHealth DecidedByOperator() => this with { RepairCount = 0 };

    /// <summary>
    /// The file's mark has changed or was cleared. A new mark resets the count of bad copies, because a tenant with a non-deterministic
    /// function could otherwise make this node give up the database.
    /// </summary>
    public FileHealth Marked(FileMark? mark, DateTimeOffset now) =>
        (this with { Mark = mark, RepairCount = mark is null ? RepairCount : 0 }).Dated(now);

    /// <summary>A page has had a wrong checksum, now or earlier.</summary>
    /// <param name="hasDonor">Whether a peer seems to have a good file now. Ignored once several copies have been bad.</param>
    public FileHealth FoundDamagedPage(bool hasDonor, DateTimeOffset now) =>
        IsBeingReplaced ? this : (this with { HasDamagedPage = true, HasDonor = hasDonor && RepairCount < RepairCountMax }).Dated(now);

    /// <summary>The damaged page belonged to a file that is gone.</summary>
    public FileHealth LostDamagedPage() => (this with { HasDamagedPage = false, HasDonor = false }).Dated(Since);

    /// <summary>The file's lane cannot apply the next entry.</summary>
    /// <param name="reason">Why, as a sentence.</param>
    public FileHealth Stopped(string reason, DateTimeOffset now) =>
        State == ContentState.Good ? this with { State = ContentState.Stopped, Reason = reason, Since = now } : this;

    /// <summary>The content is bad and must be replaced. The first reason is kept.</summary>
    /// <param name="reason">Why, as a sentence.</param>
    public FileHealth Condemned(string reason, DateTimeOffset now) =>
        IsBeingReplaced ? this : this with { State = ContentState.Condemned, Reason = reason, Since = now };

    /// <summary>The condemned file was moved away, or there is none.</summary>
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
            HasDamagedPage = false,
            HasDonor = false,
        };
    }

    /// <summary>The node has skipped entries that change the file. A file that was already bad still counts as bad.</summary>
    /// <param name="reason">Why, as a sentence.</param>
    public FileHealth FoundOutdated(string reason, DateTimeOffset now) =>
        (IsBeingReplaced ? this : this with { State = ContentState.Outdated, Reason = reason, Since = now }).SetAside(null, MinIndex);

    /// <summary>A copy of another node's file is in place.</summary>
    /// <param name="isOfConfirmed">Whether a comparison confirmed the donor's file. If not, a bad copy is not this node's fault.</param>
    public FileHealth Installed(bool isOfConfirmed = true)
    {
        Invariant.Check(State is ContentState.Missing or ContentState.Outdated, "only a wanted copy is installed");
        var repairCount = RepairCount + (isOfConfirmed && State == ContentState.Missing ? 1 : 0);
        return new FileHealth { RepairCount = repairCount }.Marked(Mark, Since);
    }

    private FileHealth Dated(DateTimeOffset now) =>
        this with
        {
            Since =
                IsSound ? default
                : Since == default ? now
                : Since,
        };
}
