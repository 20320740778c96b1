using DistDb.Node.Cluster;
using DistDb.Node.Database.Comparison;
using DistDb.Node.Engine;
using DistDb.Node.Host;
using DistDb.Node.Raft;
using DistDb.Tests.Support;
using Microsoft.Extensions.Logging;

namespace DistDb.Tests.Simulator;

/// <summary>Real nodes with real files on simulated machines, in the <see cref="EventLoop"/> of the calling thread.</summary>
internal class SimulatedCluster : IAsyncDisposable
{
    /// <summary>During an outage, these log messages would hide all others.</summary>
    private const int SlowStatementEvent = 490;

    private readonly List<SimulatedMachine> _machines = [];
    private readonly List<string> _messages = [];

    public SimulatedCluster()
    {
        SqliteLibrary.Initialize();
        Loop = EventLoop.Current ?? throw new InvalidOperationException("A simulated cluster needs [Scenario] or [ScenarioTheory].");
        Timeline = new(Loop, Folder);
        Network = new(Loop, Timeline);
    }

    public EventLoop Loop { get; }

    /// <summary>A correct clock.</summary>
    public TimeProvider Time => Loop.Time;

    /// <summary>The temporary folder that contains the nodes' folders.</summary>
    public string Folder { get; } = Directory.CreateTempSubdirectory("distdb-cluster-").FullName;

    public Timeline Timeline { get; }

    public SimulatedNetwork Network { get; }

    /// <summary>The machines, by the ids of their nodes.</summary>
    public IReadOnlyList<SimulatedMachine> Machines => _machines;

    /// <summary>The nodes that run.</summary>
    public IEnumerable<ClusterNode> Running => _machines.Select(machine => machine.Node).OfType<ClusterNode>();

    /// <summary>The nodes' log messages.</summary>
    public IReadOnlyList<string> Messages => [.. _messages];

    /// <summary>The errors that have stopped a node, or show a bug in it. A test removes those that it expects.</summary>
    public List<(int Node, string Text)> Failures { get; } = [];

    /// <summary>The nodes that may stop with a plain message, because they are being removed.</summary>
    public HashSet<int> MayStop { get; } = [];

    /// <summary>The URL of a node.</summary>
    public static Uri AddressOf(int node) => new($"http://node-{node}");

    /// <summary>The settings of a node that forms a cluster with the nodes from 0 on.</summary>
    public static ClusterSettings SettingsFor(int size) => new(Enumerable.Range(0, size).ToDictionary(node => new NodeId(node), AddressOf));

    /// <summary>Adds a machine for the next id.</summary>
    /// <param name="clockRate">See <see cref="SimulatedClock"/>.</param>
    public SimulatedMachine AddMachine(double clockRate = 1)
    {
        _machines.Add(new(this, _machines.Count, clockRate));
        return _machines[^1];
    }

    /// <summary>Receives a node's log.</summary>
    public virtual void Log(int node, LogLevel level, EventId kind, string message, Exception? exception)
    {
        _messages.Add(message);
        if (kind.Id == SlowStatementEvent)
        {
            Timeline.AddDetail([], () => ($"node {node}", message));
        }
        else
        {
            Timeline.Add($"node {node}", message);
        }

        if (exception is null or InjectedBugException ? level == LogLevel.Critical && !MayStop.Contains(node) : level >= LogLevel.Error)
        {
            Failures.Add((node, $"{message} {exception}"));
        }
    }

    /// <summary>Waits in virtual time until a condition is met.</summary>
    /// <param name="condition">Checks it.</param>
    /// <param name="what">Completes the sentence "Waited in vain until".</param>
    /// <param name="limit">The time; one minute by default.</param>
    /// <exception cref="TimeoutException">The time is over.</exception>
    /// <exception cref="InvalidOperationException">A node has failed.</exception>
    public Task UntilAsync(Func<bool> condition, string what, TimeSpan? limit = null)
    {
        return Wait.UntilAsync(what, IsMet, Describe, limit);

        bool IsMet()
        {
            var isMet = condition();
            if (!isMet)
            {
                ThrowIfAnyNodeFailed();
            }

            return isMet;
        }
    }

    /// <exception cref="InvalidOperationException">There are <see cref="Failures"/>.</exception>
    public void ThrowIfAnyNodeFailed()
    {
        if (Failures is [var (node, text), ..])
        {
            throw new InvalidOperationException($"Node {node} has failed: {text}");
        }
    }

    /// <summary>Whether the running nodes have one leader and the same log, have applied all entries, and have no pending writes.</summary>
    public bool IsSettled() =>
        Running.Where(node => node.Monitor.View.Role == Role.Leader).ToArray() is [var leader]
        && Running.All(node =>
            node.Topology.Leader == leader.Id
            && node.Monitor.View.Term == leader.Monitor.View.Term
            && node.Monitor.View.LastLogIndex == leader.Monitor.View.LastLogIndex
            && node.Position.Acknowledged == leader.Monitor.View.LastLogIndex
            && node.Topology.ClusterId != Guid.Empty
            && node.Monitor.View.Counters.PendingWrites == 0
        );

    /// <summary>
    /// Copies a running node's database with the SQLite library that the node uses. If another library of this process opened the file,
    /// closing it would release the node's locks.
    /// </summary>
    /// <returns>The path of the copy.</returns>
    public string CopyDatabase(ClusterNode node, string database, SqliteLibrary? library = null)
    {
        var copy = Path.Combine(Folder, $"copy-{node.Id}");
        var path = _machines[node.Id.Value].Folder.DatabasePath(database);
        using var snapshot = PinnedDatabase.Open(database, path, index: null, new() { Library = library ?? SqliteLibrary.Bundled });
        snapshot.CopyTo(copy);
        return copy;
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var machine in _machines)
        {
            machine.Disk.Hangs = false;
            Network.Disconnect(machine.Id);
        }

        await Task.WhenAll(_machines.Select(machine => machine.StopAsync(drains: false)));
        DeleteFiles();
        GC.SuppressFinalize(this);
    }

    /// <summary>Deletes the <see cref="Folder"/>. No node may run afterwards.</summary>
    public void DeleteFiles()
    {
        _machines.ForEach(machine => machine.Dispose());
        Directory.Delete(Folder, recursive: true);
    }

    /// <summary>The state of each running node, for a failure.</summary>
    protected virtual string Describe() =>
        string.Join(
            "\n",
            from node in Running
            let view = node.Monitor.View
            select $"node {node.Id}: {view.Role} in term {view.Term}, leader {node.Topology.Leader}, members {node.Topology.Membership}, "
                + $"log {view.FirstLogIndex} to {view.LastLogIndex}, committed {view.CommitIndex}, applied {node.Position.Acknowledged}, "
                + $"{view.Counters.PendingWrites} writes pending, {(view.IsReady ? "ready" : "not ready")}, repair {view.Repair}"
        );
}
