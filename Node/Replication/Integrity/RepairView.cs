namespace DistDb.Node.Replication.Integrity;

/// <summary>The replacement of a node's content, as reported to clients and peers.</summary>
/// <param name="Reason">Why, as a sentence.</param>
/// <param name="Step">The current step, as a sentence.</param>
/// <param name="QuarantineFolder">The folder of the damaged files; null while they have not been moved.</param>
internal sealed record RepairView(string Reason, DateTimeOffset Since, string Step, string? QuarantineFolder);
