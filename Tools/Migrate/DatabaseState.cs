using DistDb.Node.Api.Admin;

namespace DistDb.Tools.Migrate;

/// <summary>What a run knows about a database. Only one task at a time works on it.</summary>
internal sealed class DatabaseState(DatabaseAnswer database)
{
    /// <summary>The database, as it was listed.</summary>
    public DatabaseAnswer Database => database;

    public string Name => database.Name;

    /// <summary>The number of files that it has applied; null if it has not been read.</summary>
    public int? AppliedCount { get; set; }

    /// <summary>The position of its first record that does not match the directory, from 0; null if all match.</summary>
    public int? MismatchPosition { get; set; }

    /// <summary>The name of the last of these files, or null.</summary>
    public string? Version { get; set; }

    /// <summary>Its schema, if the run compares schemas.</summary>
    public DatabaseSchema? Schema { get; set; }

    /// <summary>Whether this run has applied a file or a baseline to it, or has rehearsed its pending files with success.</summary>
    public bool HasSucceeded { get; set; }

    /// <summary>The tables that its rehearsal has dropped, or left with fewer rows.</summary>
    public IReadOnlyList<TableLoss> Losses { get; set; } = [];

    /// <summary>Whether it was dropped during the run.</summary>
    public bool IsDropped { get; set; }

    /// <summary>Why it cannot be migrated, or null.</summary>
    public string? Error { get; set; }

    /// <summary>Whether the <see cref="Error"/> is that its records do not match the directory.</summary>
    public bool IsMismatch { get; set; }
}
