namespace DistDb.Node.Replication.Integrity;

/// <summary>The replacement of one of a node's files, or the pending decision about it, as reported to clients and peers.</summary>
/// <param name="Reason">Why, as a sentence.</param>
/// <param name="Step">The current step, as a sentence.</param>
/// <param name="QuarantineFolder">The folder of the damaged files; null while they have not been moved.</param>
internal sealed record RepairView(string Reason, DateTimeOffset Since, string Step, string? QuarantineFolder)
{
    /// <summary>A view names at most this many databases.</summary>
    public const int DatabasesMax = 100;

    /// <summary>The databases that are affected, of which the other members describe the first; empty if all are.</summary>
    public IReadOnlyList<string> Databases { get; init; } = [];

    /// <summary>Their number, including those that are not named.</summary>
    public int DatabaseCount { get; init; }

    /// <summary>Whether all of them are only outdated, and their copies are arriving.</summary>
    public bool IsCatchingUp { get; init; }
}
