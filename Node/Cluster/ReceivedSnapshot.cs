using DistDb.Node.Commands;
using DistDb.Node.Database.Files;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Cluster;

/// <summary>A snapshot that was received completely and checked.</summary>
/// <param name="Index">The last entry that it includes.</param>
internal sealed record ReceivedSnapshot(string Folder, LogIndex Index, Term Term, string Database = DatabaseName.Cluster)
{
    public NodeId From { get; init; }

    /// <inheritdoc cref="SnapshotOffer.IsConfirmed"/>
    public bool IsConfirmed { get; init; }

    /// <inheritdoc cref="SnapshotOffer.Positions"/>
    public IReadOnlyDictionary<string, long> Positions { get; init; } = new Dictionary<string, long>();

    /// <summary>Whether it has the cluster's file, so that the log continues after it.</summary>
    public bool IsOfCluster => Database == DatabaseName.Cluster;

    public string Path => DatabaseFile.PathIn(Folder, Database);

    /// <summary>The file with its <see cref="SnapshotEntries"/>. It exists only if there are any.</summary>
    public string EntriesPath => System.IO.Path.Combine(Folder, SnapshotEntries.FileName);

    /// <summary>The newest configuration up to that entry, once it was read from the cluster's file; null if there was none.</summary>
    public Membership? Membership { get; init; }
}
