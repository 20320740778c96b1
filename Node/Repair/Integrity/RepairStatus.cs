namespace DistDb.Node.Repair.Integrity;

/// <summary>The replacement of a node's files, or the pending decision about them, as reported to clients and peers.</summary>
/// <param name="Reason">The reason for the repair, as a sentence.</param>
/// <param name="Since">When it began, in UTC.</param>
/// <param name="Step">The current step, as a sentence.</param>
/// <param name="QuarantineFolder">The directory of the damaged files; null while they have not been moved.</param>
/// <param name="Databases">The first 100 affected databases; empty if all are affected. The other members describe the first one.</param>
/// <param name="DatabaseCount">The number of those databases, including the ones that are not listed.</param>
/// <param name="CatchingUp">Whether the node is new or has only missed changes to those databases, and copies are arriving.</param>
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
