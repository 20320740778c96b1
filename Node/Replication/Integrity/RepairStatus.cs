namespace DistDb.Node.Replication.Integrity;

/// <summary>The replacement of a node's files, or the pending decision about them, as reported to clients and peers.</summary>
/// <param name="Reason">Why, as a sentence.</param>
/// <param name="Since">When it began, in UTC.</param>
/// <param name="Step">The current step, as a sentence.</param>
/// <param name="QuarantineFolder">The directory of the damaged files; null while they have not been moved.</param>
/// <param name="Databases">The first 100 databases that are affected; empty if all are. The other members describe the first.</param>
/// <param name="DatabaseCount">The number of those databases, including the ones that are not listed.</param>
/// <param name="CatchingUp">Whether the node has only missed their changes or is new, and copies are arriving.</param>
internal sealed record RepairStatus(
    string Reason,
    DateTimeOffset Since,
    string Step,
    string? QuarantineFolder,
    IReadOnlyList<string> Databases,
    int DatabaseCount,
    bool CatchingUp
)
{
    /// <summary>Describes the repair of all files.</summary>
    public static RepairStatus Of(string reason, DateTimeOffset since, string step, string? quarantineFolder = null) =>
        new(reason, since, step, quarantineFolder, Databases: [], DatabaseCount: 0, CatchingUp: false);
}
