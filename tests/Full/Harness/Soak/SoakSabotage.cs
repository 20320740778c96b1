namespace DistDb.Tests.Harness.Soak;

/// <summary>Deliberate client errors that look like errors of the cluster, to check that a run finds them.</summary>
internal enum SoakSabotage
{
    None,

    /// <summary>Reads that are treated as linearizable are local, and may be stale.</summary>
    LocalReads,

    /// <summary>Writes with an unknown outcome are retried without an idempotency key, and may be applied twice.</summary>
    RetriesWithoutId,

    /// <summary>Some writes are recorded as acknowledged although they were never sent.</summary>
    InventedWrites,

    /// <summary>Databases are recorded as dropped although no request was sent.</summary>
    SkippedDrops,
}
