namespace DistDb.Node.Commands;

/// <summary>
/// Versions of what nodes exchange: messages, log entries, and the effects of entries. A release supports its own version and that of the
/// previous release, so nodes can be upgraded one at a time (docs/design/upgrades.md). The gates that decide the effect of an entry are in
/// <see cref="EntryRules"/>.
/// </summary>
internal static class ProtocolVersion
{
    /// <summary>
    /// The version of a log entry or a cluster file that does not store one. It belongs to the unpublished release 0.4, whose rules are no
    /// longer implemented. The stored formats still depend on it.
    /// </summary>
    public const int Unmarked = 17;

    /// <summary>The version of release 0.5.</summary>
    public const int Release05 = 18;

    /// <summary>The version of release 0.6.</summary>
    public const int Release06 = 19;

    /// <summary>The version of release 0.7.</summary>
    public const int Release07 = 20;

    /// <summary>The version of release 0.8.</summary>
    public const int Release08 = 21;

    /// <summary>The oldest version whose log entries and data this node can work with.</summary>
    public const int Oldest = Release05;

    /// <summary>
    /// The version that a peer must support, and the oldest that a new entry can have. An older node would write to its copy of our files
    /// without updating the checksums.
    /// </summary>
    public const int OldestPeer = Release07;

    public const int Current = Release08;

    /// <summary>
    /// Gate: every leader announces a change of two voters, so each of the two may serve reads alone (docs/design/transactions.md).
    /// </summary>
    public const int AnnouncedChanges = Release08;

    /// <summary>
    /// Gate: an entry says whether the leader has executed it quickly, so that followers may defer it (docs/design/lanes.md).
    /// </summary>
    public const int QuickEntries = Release08;

    /// <summary>Gate: a staged backup contains its idempotency keys. An older node would stop if its own file had one of them.</summary>
    public const int RestoredKeys = Release08;

    /// <summary>Gate: a forwarded write tells the leader its <see cref="Caller.RefusesLocalTime"/>.</summary>
    public const int LocalTimeRefusals = Release08;

    /// <summary>Gate: a statement can have an <see cref="ImportPart"/>.</summary>
    public const int Imports = Release08;

    /// <summary>Gate: the pieces of a staged file can be compressed.</summary>
    public const int CompressedPieces = Release08;

    /// <summary>Gate: a <see cref="SaveQueryOperation"/> can refuse to replace another query.</summary>
    public const int KeptQueries = Release08;
}

/// <summary>
/// A node's data depends on the rules of <see cref="ProtocolVersion.Unmarked"/>. The node must stop, because a replay by other rules could
/// give it other rows than its peers have.
/// </summary>
/// <param name="subject">The file or entry, as the subject of a sentence.</param>
internal sealed class OutdatedDataException(string subject)
    : IOException($"{subject} uses the protocol of DistDb 0.4, which is no longer supported. No data was changed. To upgrade, {Advice}.")
{
    /// <summary>How to convert such a cluster, as a clause. The short log makes its nodes delete the old entries.</summary>
    private const string Advice =
        "first run all nodes of the cluster for a minute with DistDb 0.5.0, with --log-tail 1 and without --postpone-upgrade";
}
