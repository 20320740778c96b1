using System.CommandLine;
using DistDb.Node;
using DistDb.Node.Raft;

namespace DistDb.Tools.NodeCommands;

/// <summary>The options of the commands <c>master</c> and <c>node</c>, in the order of the help.</summary>
internal sealed class NodeOptions
{
    private readonly LocationOptionGroup _location = new();
    private readonly JoinOptionGroup _join = new();
    private readonly SecretOptionGroup _secrets = new();
    private readonly TlsOptionGroup _tls = new();
    private readonly RequestOptionGroup _requests = new();
    private readonly DatabaseOptionGroup _database = new();
    private readonly ReplicationOptionGroup _replication = new();
    private readonly BackupOptionGroup _backups = new();
    private readonly HistoryOptionGroup _history = new();
    private readonly LogOptionGroup _log = new();

    public void AddTo(Command command)
    {
        foreach (var option in _location.All.Concat(_join.All))
        {
            command.Add(option);
        }

        command.Add("Security", _secrets.All.Concat(_tls.All));
        command.Add("Limits", _requests.All.Concat(_database.All));
        command.Add("Replication", _replication.All);
        command.Add("Backups and archive", _backups.All);
        command.Add("Query history and change feed", _history.All);
        command.Add("Logging", _log.All);
    }

    /// <inheritdoc cref="LocationOptionGroup.HasSeeds"/>
    public bool HasSeeds(ParseResult parsed) => _location.HasSeeds(parsed);

    /// <param name="nodeCount">The number of nodes, excluding node 0.</param>
    /// <exception cref="SettingsException">A value is invalid.</exception>
    public NodeSettings Read(ParseResult parsed, NodeId id, int nodeCount)
    {
        var tlsFiles = _tls.ReadFiles(parsed);
        var location = _location.Read(parsed, id, nodeCount, TlsOptionGroup.SchemeOf(tlsFiles));
        var tls = TlsOptionGroup.Load(tlsFiles, location);
        var (http, replication) = _requests.Read(parsed);
        var database = _database.Read(parsed, replication.RequestTimeout);
        replication = _replication.Apply(parsed, replication);
        var restore = _backups.ReadRestore(parsed);
        replication = _history.Apply(parsed, replication) with
        {
            Log = replication.Log with { Archive = _backups.ReadArchive(parsed, location) },
            StartsFromBackup = restore is not null,
        };
        var join = _join.ReadAddresses(parsed, location);
        var upstream = _join.ReadUpstream(parsed, id);
        var statefulSet = _join.ReadStatefulSet(parsed, location);
        var backups = _backups.ReadBackups(parsed);
        var (logFormat, logLevel) = (_log.ReadFormat(parsed), _log.ReadLevel(parsed));

        // Must be last, because it creates the cluster secret's file.
        var secrets = _secrets.Read(parsed, location, join.Count > 0);
        return new()
        {
            Location = location,
            Join = join,
            IsReadReplica = _join.IsReadReplica(parsed),
            Upstream = upstream,
            StatefulSet = statefulSet,
            IsRebuilding = _join.IsRebuilding(parsed),
            Secrets = secrets,
            Tls = tls,
            Http = http,
            Replication = replication,
            Database = database,
            Backups = backups,
            Restore = restore,
            LogFormat = logFormat,
            LogLevel = logLevel,
        };
    }
}
