namespace DistDb.Bench.Growth;

/// <summary>What happens to a large cluster while it is measured. The cases run in this order.</summary>
internal enum AvailabilityCase
{
    /// <summary>A file is imported. This fills the cluster, so it always runs for a size in megabytes, and never otherwise.</summary>
    Import,

    /// <summary>No client sends requests.</summary>
    Idle,

    /// <summary>The replicas are compared.</summary>
    Verify,

    /// <summary>A client downloads a backup of all databases.</summary>
    Backup,

    /// <summary>The nodes are killed one by one, each when the last is ready.</summary>
    Rolling,

    /// <summary>All nodes are killed at once.</summary>
    Crash,
}
