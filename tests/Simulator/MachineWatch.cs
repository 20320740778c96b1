using DistDb.Node.Host;
using DistDb.Node.Raft;
using DistDb.Node.Storage;

namespace DistDb.Tests.Simulator;

/// <summary>What a machine has on its disk, for the <see cref="PromiseChecker"/>. It is also known while the machine is down.</summary>
internal sealed class MachineWatch
{
    private readonly SimulatedMachine _machine;

    // For each database, an entry after which its file may have changes that are not synced.
    private readonly Dictionary<string, LogIndex> _syncedUpTo = [];
    private Replica? _replica;

    // The log's state before its first write since its last sync; null if there was none.
    private (LogIndex Last, HardState HardState)? _beforeUnsynced;

    public MachineWatch(SimulatedMachine machine)
    {
        _machine = machine;
        machine.Ending += Look;
        machine.Disk.HasSynced += OnSynced;
    }

    /// <summary>The entry after which the log begins.</summary>
    public LogIndex BaseIndex { get; private set; }

    /// <summary>The last entry of the log.</summary>
    public LogIndex LastIndex { get; private set; }

    /// <summary>The databases whose files the node has given up without a fault.</summary>
    public IReadOnlyList<string> Outdated { get; private set; } = [];

    /// <summary>What a power failure would leave of the running node's log; null if it does not run.</summary>
    public (LogIndex Last, HardState HardState)? SyncedLog =>
        _machine.Node?.Replica.Storage.Log is { } log ? _beforeUnsynced ?? (log.LastIndex, log.HardState) : null;

    /// <summary>Options with which a log reports its writes to this object.</summary>
    public RaftStorageOptions LogOptions => new() { OpenFile = path => new WatchedFile(path, this) };

    /// <summary>The last entry whose effect on a database can have been synced.</summary>
    public LogIndex SyncedUpTo(string database) => _syncedUpTo[database];

    /// <summary>Reads the state of the node, if it runs or is still stopping.</summary>
    public void Look()
    {
        if ((_machine.Node ?? _machine.StoppingNode)?.Replica is not { } replica)
        {
            return;
        }

        (BaseIndex, LastIndex) = (replica.Storage.Log.BaseIndex, replica.Storage.Log.LastIndex);
        Outdated = [.. RandomCluster.Databases.Where(name => replica.Cluster.Health.Of(name).IsOutdated)];

        // Nothing is known about the files that a process finds, and a copy is synced under another name.
        foreach (var name in RandomCluster.Databases)
        {
            var known = replica == _replica ? _syncedUpTo[name] : LastIndex;
            _syncedUpTo[name] = replica.Cluster.Health.CanServe(name)
                ? LogIndex.Max(known, replica.Storage.Copies.IndexOf(name))
                : LastIndex;
        }

        _replica = replica;
    }

    private void OnSynced(string path)
    {
        if (path == _machine.Folder.RaftLogPath)
        {
            _beforeUnsynced = null;
        }
        else if (_machine.Node?.Replica is { } replica && replica == _replica)
        {
            foreach (var name in RandomCluster.Databases.Where(name => path == _machine.Folder.DatabasePath(name) + "-wal"))
            {
                _syncedUpTo[name] = LogIndex.Max(_syncedUpTo[name], replica.Cluster.Raft.CommitIndex);
            }
        }
    }

    private sealed class WatchedFile(string path, MachineWatch watch) : DiskFile(path)
    {
        public override void Write(long offset, ReadOnlySpan<byte> bytes)
        {
            watch._beforeUnsynced ??= watch.SyncedLog;
            base.Write(offset, bytes);
        }
    }
}
