using System.Collections.Concurrent;
using System.Globalization;
using System.Net;
using System.Text.Json;
using DistDb.Tests.Support;

namespace DistDb.Tests.Harness.Soak;

/// <summary>
/// A cluster with controllable faults: each node reaches every other one through a separate proxy, clients connect directly or through
/// another proxy, and each node's clock can be shifted. Faults claim the nodes that they affect, so that faults do not interfere with each
/// other, and it is known when a majority is healthy.
/// </summary>
internal sealed class Arena : IAsyncDisposable
{
    private readonly Dictionary<(int From, int To), TcpProxy> _links = [];
    private readonly TcpProxy[] _clientLinks;
    private readonly string _clockFolder;
    private readonly Lock _lock = new();
    private readonly HashSet<int> _claimed = [];

    // Nodes that have not responded since their last fault, or whose last status was not healthy.
    private readonly HashSet<int> _recovering = [];
    private readonly NodeHealth _health = new();
    private readonly int[] _incarnations;
    private readonly ConcurrentDictionary<long, string> _activeFaults = [];
    private long _releaseCount;
    private long _nextFault;
    private int _isDestroying;

    private Arena(int nodeCount, TimeSpan pauseMax)
    {
        Pauses = new(pauseMax, TimeProvider.System);
        _incarnations = new int[nodeCount];
        _clockFolder = Directory.CreateTempSubdirectory("distdb-clocks-").FullName;
        foreach (
            var (from, to) in from a in Enumerable.Range(0, nodeCount)
            from b in Enumerable.Range(0, nodeCount)
            where a != b
            select (a, b)
        )
        {
            _links[(from, to)] = new();
        }

        _clientLinks = [.. Enumerable.Range(0, nodeCount).Select(_ => new TcpProxy())];
        Cluster = ProcessCluster.Create(nodeCount - 1, Arguments);
        foreach (var ((_, to), link) in _links)
        {
            link.Target = EndPointOf(to);
        }

        foreach (var (node, link) in _clientLinks.Index())
        {
            link.Target = EndPointOf(node);
        }

        LogPath = Path.Combine(Cluster.Folder, "soak.log");
    }

    public ProcessCluster Cluster { get; }

    public int NodeCount => Cluster.Nodes.Count;

    /// <summary>The pauses of writes while a majority was healthy.</summary>
    public PauseDetector Pauses { get; }

    /// <summary>The log of events with their times.</summary>
    public string LogPath { get; }

    /// <summary>The active faults.</summary>
    public string ActiveFaults => string.Join(", ", _activeFaults.Values.Order());

    /// <summary>Starts a cluster and waits until it is ready.</summary>
    /// <param name="nodeCount">The number of nodes.</param>
    /// <param name="pauseMax">The limit for <see cref="Pauses"/>.</param>
    public static async Task<Arena> StartAsync(int nodeCount, TimeSpan pauseMax)
    {
        for (var attempt = 1; ; attempt++)
        {
            var arena = new Arena(nodeCount, pauseMax);
            try
            {
                arena.Cluster.StartAll();
                await arena.Cluster.WaitUntilReadyAsync();
                return arena;
            }
            catch (InvalidOperationException)
                when (attempt < 5 && arena.Cluster.Logs.Contains(" is in use by another process", StringComparison.Ordinal))
            {
                // Another process took one of the ports before the node did.
                await arena.DisposeAsync();
            }
            catch
            {
                await arena.DisposeAsync();
                throw;
            }
        }
    }

    /// <summary>Claims nodes for a fault.</summary>
    /// <returns>Releases the nodes when disposed; null if another fault has claimed one of them.</returns>
    public IDisposable? TryClaim(params IReadOnlyCollection<int> nodes)
    {
        lock (_lock)
        {
            if (nodes.Any(_claimed.Contains))
            {
                return null;
            }

            _claimed.UnionWith(nodes);
            NoteMajority();
        }

        return new Ending(() =>
        {
            lock (_lock)
            {
                _releaseCount++;
                _claimed.ExceptWith(nodes);
                _recovering.UnionWith(nodes);
            }
        });
    }

    /// <summary>Claims a random node that has no fault.</summary>
    public (int Node, IDisposable Claim)? TryClaimAny(Random random)
    {
        int[] nodes = [.. Enumerable.Range(0, NodeCount)];
        random.Shuffle(nodes);
        foreach (var node in nodes)
        {
            if (TryClaim(node) is { } claim)
            {
                return (node, claim);
            }
        }

        return null;
    }

    /// <summary>Checks which nodes without a fault are healthy. Must be called regularly.</summary>
    public Task CheckHealthAsync() => Task.WhenAll(Enumerable.Range(0, NodeCount).Select(CheckHealthAsync));

    /// <summary>Adds a fault to the log and to <see cref="ActiveFaults"/>.</summary>
    /// <returns>Ends the entry when disposed.</returns>
    public IDisposable Announce(string fault)
    {
        var number = Interlocked.Increment(ref _nextFault);
        ChangeFaults(() => _activeFaults[number] = fault);
        Log(fault);
        return new Ending(() =>
        {
            ChangeFaults(() => _activeFaults.TryRemove(number, out _));
            Log($"over: {fault}");
        });
    }

    public void Log(string text)
    {
        lock (_lock)
        {
            File.AppendAllText(LogPath, string.Create(CultureInfo.InvariantCulture, $"{DateTime.UtcNow:O} {text}\n"));
        }
    }

    /// <summary>Number of restarts of a node. If two values are equal, the same process was running in between.</summary>
    public int IncarnationOf(int node) => Volatile.Read(ref _incarnations[node]);

    public void Kill(int node)
    {
        Interlocked.Increment(ref _incarnations[node]);
        Cluster[node].Kill();
    }

    /// <param name="node">The node.</param>
    /// <param name="more">Additional arguments for this start.</param>
    public void Start(int node, params IEnumerable<string> more) => Cluster[node].Start(more);

    /// <summary>The address that a node uses to reach another one.</summary>
    public string AddressFor(int from, int to) =>
        string.Create(CultureInfo.InvariantCulture, $"http://127.0.0.1:{_links[(from, to)].Port}");

    /// <summary>
    /// Claims the right to destroy one node's data. Only one such fault is allowed at a time, because the other copies must stay intact
    /// until the node has recovered. Returns null if there is another one.
    /// </summary>
    public IDisposable? TryClaimDestruction() =>
        Interlocked.CompareExchange(ref _isDestroying, 1, 0) == 0 ? new Ending(() => Volatile.Write(ref _isDestroying, 0)) : null;

    /// <summary>Runs a verification and returns whether all nodes are identical. If not, the cluster repairs them.</summary>
    public async Task<bool> IsEqualAsync()
    {
        try
        {
            var answer = await Cluster[0].PostAsync("/cluster/verify", """{"repair":true}""");
            return answer.IsOk && answer.Json.GetProperty("outcome").GetString() == "equal";
        }
        catch (Exception e) when (e is HttpRequestException or OperationCanceledException)
        {
            return false;
        }
    }

    /// <summary>Whether a node is ready and is a voter whose log identity is recorded.</summary>
    public async Task<bool> IsVoterAsync(int node) =>
        await Cluster[node].IsReadyAsync() && (await Cluster[node].StatusAsync())?.GetProperty("suffrage").GetString() == "voter";

    /// <summary>Stops a node gracefully.</summary>
    /// <returns>The exit code.</returns>
    public async Task<int> StopAsync(int node)
    {
        Interlocked.Increment(ref _incarnations[node]);
        return await Cluster[node].StopAsync();
    }

    /// <summary>The link on which a node sends to another one.</summary>
    public TcpProxy Link(int from, int to) => _links[(from, to)];

    /// <summary>The port of a node for clients.</summary>
    /// <param name="node">The node.</param>
    /// <param name="isLossy">Whether to use the proxy instead of the node's own port.</param>
    public int PortOf(int node, bool isLossy) => isLossy ? _clientLinks[node].Port : Cluster[node].Address.Port;

    public TcpProxy ClientLink(int node) => _clientLinks[node];

    /// <summary>Sets the offset of a node's clock.</summary>
    public void SetClock(int node, TimeSpan offset)
    {
        // Replace the file atomically, so that the node never reads a partial number.
        var file = ClockFile(node);
        File.WriteAllText(file + ".new", ((long)offset.TotalMilliseconds).ToString(CultureInfo.InvariantCulture));
        File.Move(file + ".new", file, overwrite: true);
    }

    /// <summary>The leader according to the node with the latest term; null if unknown.</summary>
    public async Task<int?> FindLeaderAsync()
    {
        (long Term, int? Leader) latest = (0, null);
        foreach (var status in await Task.WhenAll(Cluster.Nodes.Select(n => n.StatusAsync())))
        {
            if (
                status is { } known
                && known.GetProperty("term").GetInt64() is var term
                && term >= latest.Term
                && known.GetProperty("leader") is { ValueKind: JsonValueKind.Number } leader
            )
            {
                latest = (term, leader.GetInt32());
            }
        }

        return latest.Leader;
    }

    /// <summary>Nodes that exited without a fault.</summary>
    public IEnumerable<ProcessNode> EndedByThemselves()
    {
        lock (_lock)
        {
            return [.. Cluster.Nodes.Where(n => !_claimed.Contains(n.Id) && !n.IsRunning)];
        }
    }

    /// <summary>Moves the nodes' output to files next to their data.</summary>
    public void MoveLogs()
    {
        foreach (var node in Cluster.Nodes)
        {
            node.MoveLogTo(Path.Combine(Cluster.Folder, $"node-{node.Id}.log"));
        }
    }

    public async ValueTask DisposeAsync()
    {
        await Cluster.DisposeAsync();
        foreach (var link in _links.Values.Concat(_clientLinks))
        {
            await link.DisposeAsync();
        }

        Directory.Delete(_clockFolder, recursive: true);
    }

    private IPEndPoint EndPointOf(int node) => new(IPAddress.Loopback, Cluster[node].Address.Port);

    private string ClockFile(int node) => Path.Combine(_clockFolder, $"clock-{node}");

    private IEnumerable<string> Arguments(int id)
    {
        var peers = _links.Where(l => l.Key.From == id).Select(l => $"{l.Key.To}=http://127.0.0.1:{l.Value.Port}");

        // A short timeout, so that responses reflect the faults; a short log, so that nodes need snapshots after an outage.
        return ["--peers", string.Join(',', peers), "--clock-offset-file", ClockFile(id), "--timeout", "3s", "--log-tail", "300"];
    }

    private async Task CheckHealthAsync(int node)
    {
        long releaseCount;
        lock (_lock)
        {
            if (_claimed.Contains(node))
            {
                return;
            }

            releaseCount = _releaseCount;
        }

        // A node that hangs without a fault remains healthy, so that the pause is reported.
        if (await Cluster[node].StatusAsync() is not { } status || !status.TryGetProperty("suffrage", out _))
        {
            return;
        }

        lock (_lock)
        {
            // Otherwise the status may be from before a fault.
            if (releaseCount == _releaseCount)
            {
                _ = _health.Observe(status) ? _recovering.Remove(node) : _recovering.Add(node);
                NoteMajority();
            }
        }
    }

    private void ChangeFaults(Action change)
    {
        lock (_lock)
        {
            change();
            Pauses.SetFaults([.. _activeFaults.Values]);
        }
    }

    /// <summary>
    /// Reports whether a majority is healthy. It is then also connected, because each faulty link belongs to a claimed node. The caller
    /// must hold the lock.
    /// </summary>
    private void NoteMajority() => Pauses.SetMajorityHealthy(_claimed.Union(_recovering).Count() <= (NodeCount - 1) / 2);

    private sealed class Ending(Action end) : IDisposable
    {
        private int _isOver;

        public void Dispose()
        {
            if (Interlocked.Exchange(ref _isOver, 1) == 0)
            {
                end();
            }
        }
    }
}
