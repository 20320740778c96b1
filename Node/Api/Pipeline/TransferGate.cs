namespace DistDb.Node.Api.Pipeline;

/// <summary>Limits the number of concurrent backups and restores on a node, because each needs disk space and time.</summary>
internal sealed class TransferGate()
    : Gate(2, "This node is already running two backups or restores. Nothing was done; try again later, or back up from another node.");
