namespace DistDb.Tests.RaftSimulator;

/// <summary>Deliberate faults in the core's environment, to show that the checks detect them or that the core tolerates them.</summary>
internal enum Sabotage
{
    None,

    /// <summary>Messages are sent before the state that they depend on is on disk.</summary>
    MessagesBeforeWrite,

    /// <summary>Only votes are sent before they are on disk.</summary>
    VotesBeforeWrite,

    /// <summary>A crash loses the term and vote.</summary>
    HardStateLostAtCrash,

    /// <summary>A crash loses synced entries.</summary>
    SyncedEntriesLostAtCrash,

    /// <summary>The network changes the term of some messages.</summary>
    TermsAltered,

    /// <summary>Entries are applied as soon as they are on disk, before they are committed.</summary>
    UncommittedApplied,

    /// <summary>A restarted node treats its whole log as committed.</summary>
    RestartCommitsAll,

    /// <summary>A leader confirms reads without checking that it is still the leader.</summary>
    ReadsUnconfirmed,

    /// <summary>A snapshot claims a higher index than it contains.</summary>
    SnapshotIndexWrong,

    /// <summary>Installing a snapshot keeps the following log entries, even if they conflict.</summary>
    ForeignTailKept,

    /// <summary>The log is compacted beyond the state that would survive a crash.</summary>
    LogCutBeyondDurable,

    /// <summary>A leader changes the membership before its previous change is committed.</summary>
    MembershipUncommittedTwice,

    /// <summary>A leader changes the membership before it has committed an entry in its term.</summary>
    LeaderSkipsOwnTermBeforeChange,

    /// <summary>A node that has lost its log claims the identity of the lost one.</summary>
    VoterForgetsAndVotes,

    /// <summary>Confirmations from nodes that may not vote are counted.</summary>
    AbstainersCounted,

    /// <summary>Confirmations of a lost log are counted for the new one.</summary>
    LostLogsCounted,

    /// <summary>A crash between the two steps of an installation leaves it incomplete.</summary>
    InstallationForgottenAtCrash,

    /// <summary>
    /// One node's disk repeatedly returns to an earlier state, as if its folder were replaced by an old copy. Only guarantees that depend
    /// on that disk may be lost; see <see cref="SafetyChecker"/>.
    /// </summary>
    DiskReverts,
}
