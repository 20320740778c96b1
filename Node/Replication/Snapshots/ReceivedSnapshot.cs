using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Snapshots;

/// <summary>A snapshot that was received completely and checked.</summary>
/// <param name="Folder">The folder with the database files.</param>
/// <param name="Index">The last entry that it includes.</param>
internal sealed record ReceivedSnapshot(string Folder, LogIndex Index, Term Term)
{
    /// <summary>The only database in it; null if it has all.</summary>
    public string? Database { get; init; }

    /// <summary>Its files.</summary>
    public IReadOnlyList<SnapshotPart> Parts { get; init; } = [];

    /// <inheritdoc cref="SnapshotOffer.Omitted"/>
    public IReadOnlyDictionary<string, long> Omitted { get; init; } = new Dictionary<string, long>();

    /// <summary>The cluster's file.</summary>
    public string ClusterPath => DatabaseFile.PathIn(Folder, DatabaseName.Cluster);

    /// <summary>The newest configuration up to that entry, once it was read from the file; null if there was none.</summary>
    public Membership? Membership { get; init; }
}
