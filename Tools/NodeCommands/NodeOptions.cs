using System.CommandLine;
using DistDb.Node.Host;
using DistDb.Node.Machine.Settings;
using DistDb.Node.Raft;

namespace DistDb.Tools.NodeCommands;

/// <summary>The options of the commands <c>master</c> and <c>node</c>, in the order of the help.</summary>
internal sealed class NodeOptions
{
    private readonly LocationOptionGroup _location = new();
    private readonly JoinOptionGroup _join = new();
    private readonly SecretOptionGroup _secrets = new();
    private readonly TlsOptionGroup _tls = new();
    private readonly TuningOptionGroup _tuning = new();
    private readonly BackupOptionGroup _backups = new();
    private readonly LogOptionGroup _log = new();

    public void AddTo(Command command)
    {
        command.AddRange([.. _location.All, .. _join.All]);
        command.Add("Security", _secrets.All.Concat(_tls.All));
        command.Add("Limits", _tuning.Of(SettingGroup.Limits));
        command.Add("Replication", _tuning.Of(SettingGroup.Replication));
        command.Add("Backups and archive", _backups.All);
        command.Add("Query history and change feed", _tuning.Of(SettingGroup.History));
        command.Add("Logging", _log.All);
        command.Add("Advanced", _tuning.Of(SettingGroup.Advanced));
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
        _tls.RequireEncryption(parsed, tlsFiles, location);
        var (http, replication, database) = _tuning.Read(parsed);
        var backups = _backups.Read(parsed);
        var restore = backups.CheckRestore();
        var archive = backups.CheckArchive(location);
        var join = _join.ReadAddresses(parsed, location);
        var statefulSet = _join.ReadStatefulSet(parsed, location);
        var schedule = backups.CheckBackups();
        var (logFormat, logLevel) = (_log.ReadFormat(parsed), _log.ReadLevel(parsed));

        // Must be last, because it creates the cluster secret's file.
        var secrets = _secrets.Read(parsed, location, join.Count > 0);
        return new()
        {
            Location = location,
            Join = join,
            IsReadReplica = _join.IsReadReplica(parsed),
            StatefulSet = statefulSet,
            IsRebuilding = _join.IsRebuilding(parsed),
            Secrets = secrets,
            Tls = tls,
            Http = http,
            Replication = replication with { StartsFromBackup = restore is not null },
            Database = database,
            Backups = schedule,
            Archive = archive,
            Restore = restore,
            LogFormat = logFormat,
            LogLevel = logLevel,
        };
    }
}
