namespace DistDb.Node.Engine;

/// <summary>Why a node has no file of a database.</summary>
/// <param name="Reason">What was wrong with the file, as a sentence.</param>
/// <param name="QuarantineFolder">The directory to which the file was moved; null if there was no file.</param>
internal sealed record MissingFile(string Reason, string? QuarantineFolder)
{
    /// <summary>Whether the file was intact, but this node has skipped entries that change it, or never had the file.</summary>
    public bool IsOutdated { get; init; }

    /// <summary>Whether the file was intact, but this node lacked the staged file for a restore of the database.</summary>
    public bool HasMissedRestore { get; init; }
}
