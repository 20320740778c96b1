namespace DistDb.Tests.Harness.Soak;

/// <summary>Types of errors that a run can find.</summary>
internal enum FindingKind
{
    /// <summary>An acknowledged write is missing.</summary>
    Lost,

    /// <summary>A write was applied twice.</summary>
    Doubled,

    /// <summary>A write exists although it was certainly not executed.</summary>
    Phantom,

    /// <summary>No order of the operations explains their results. The most likely cause is a stale linearizable read.</summary>
    NotLinearizable,

    /// <summary>No serial order of the transactions explains what they read.</summary>
    NotSerializable,

    /// <summary>The checker aborted the search.</summary>
    Undecided,

    /// <summary>A local read went back in time, missed the client's own write, or returned uncommitted data.</summary>
    LocalRead,

    /// <summary>The sum of a bank's balances changed.</summary>
    MoneyMade,

    /// <summary>Replicas differ, or do not converge.</summary>
    Divergent,

    /// <summary>A dropped database exists, or another one is missing.</summary>
    WrongDatabases,

    /// <summary>Writes paused for too long although a majority was healthy and connected.</summary>
    WritesPaused,

    /// <summary>An unexpected response, or a node that exited by itself.</summary>
    Unexpected,
}
