namespace DistDb.Node.Cluster;

/// <summary>How far the start of a cluster has progressed, according to a node's databases (docs/design/backups.md).</summary>
internal enum ClusterPhase
{
    /// <summary>The databases do not belong to a cluster yet.</summary>
    Unformed,

    /// <summary>The cluster starts from a backup, which is not completely restored yet.</summary>
    Restoring,

    /// <summary>The cluster serves clients. It never leaves this phase.</summary>
    Running,
}
