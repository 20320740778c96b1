using DistDb.Node.Api.Pipeline;
using DistDb.Node.Cluster;
using DistDb.Node.Engine;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Machine.Settings;
using DistDb.Node.Raft;

namespace DistDb.Node.Host;

/// <summary>
/// The records of a node's limits and times. Unlike its addresses, secrets and directories, all of their settings have defaults.
/// </summary>
internal sealed record NodeTuning(HttpLimits Http, ReplicationOptions Replication, DatabaseOptions Database)
{
    public static NodeTuning Default { get; } = new(new(), new(), new());

    /// <summary>The settings of all these records.</summary>
    public static SettingList<NodeTuning> Definitions { get; } =
        new SettingList<NodeTuning>()
            .Include(ReplicationOptions.Definitions, tuning => tuning.Replication, (tuning, value) => tuning with { Replication = value })
            .Include(HttpLimits.Definitions, tuning => tuning.Http, (tuning, value) => tuning with { Http = value })
            .Include(DatabaseOptions.Definitions, tuning => tuning.Database, (tuning, value) => tuning with { Database = value });

    /// <summary>Checks that the settings fit together, and adds what follows from them.</summary>
    /// <param name="extensions">The directory with SQLite extensions; null or empty for none.</param>
    /// <exception cref="SettingsException">A value is invalid.</exception>
    public NodeTuning Complete(string? extensions)
    {
        var http = Http.Complete();
        var loaded = string.IsNullOrEmpty(extensions) ? SqliteExtensions.None : SqliteExtensions.Read(extensions);
        return this with
        {
            Http = http,
            Replication = Replication with
            {
                Raft = FitToMemory(Replication.Raft),
                Transactions = Replication.Transactions.FitTo(http.BodyBytesMax),
            },
            Database = Database with { BusyTimeout = Replication.RequestTimeout, Extensions = loaded },
        };
    }

    /// <summary>For a follower that catches up, the leader reads a whole window of messages at once, and each may be large.</summary>
    private static RaftOptions FitToMemory(RaftOptions raft) =>
        raft with
        {
            InflightMessagesMax = AvailableMemory.Count(bytesEach: 48 << 20, countMin: 4, raft.InflightMessagesMax),
        };
}
