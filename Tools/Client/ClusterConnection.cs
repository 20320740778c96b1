using DistDb.Data;

namespace DistDb.Tools.Client;

/// <summary>
/// A connection to a cluster: the known nodes and the current one. The member list comes from the current node. If that node fails, the
/// first other node that responds becomes the current one. Statements go through the ADO.NET provider,
/// and administrative requests through <see cref="SendAsync"/>. Not thread-safe.
/// </summary>
internal sealed class ClusterConnection : IDisposable
{
    private readonly ConnectionSettings _settings;
    private readonly List<Data.Cluster> _providers = [];
    private List<Uri> _nodes;

    private ClusterConnection(ConnectionSettings settings, ClusterClient client, Uri current)
    {
        _settings = settings;
        Client = client;
        Current = current;
        _nodes = [current];
    }

    public ClusterClient Client { get; }

    /// <summary>The current node: the last one that responded.</summary>
    public Uri Current { get; private set; }

    /// <summary>All known nodes, from the command line and the member list, including the current one.</summary>
    public IReadOnlyList<Uri> Nodes => _nodes;

    /// <summary>Called when the current node changes.</summary>
    public Action<Uri>? Moved { get; set; }

    /// <summary>
    /// Connects to the first node that responds, from the addresses given by the user or, without any, the default ports.
    /// </summary>
    /// <param name="atLeast">Minimum timeout, for slow requests.</param>
    /// <exception cref="NodeException">No node responded; this is the first node's error.</exception>
    public static async Task<ClusterConnection> OpenAsync(
        ConnectionSettings settings,
        CancellationToken cancellation,
        TimeSpan atLeast = default
    )
    {
        var client = settings.Connect(atLeast);
        try
        {
            // Use the user's timeout to find a node, even if later requests have a longer one.
            using var finder = settings.Connect();
            var node = await settings.FindNodeAsync(finder, cancellation);
            var connection = new ClusterConnection(settings, client, node);
            await connection.LearnAsync(cancellation);
            return connection;
        }
        catch
        {
            client.Dispose();
            throw;
        }
    }

    /// <summary>Updates the list of nodes from the current node's member list.</summary>
    public async Task LearnAsync(CancellationToken cancellation)
    {
        IEnumerable<Uri> members = [];
        try
        {
            var answer = await Client.GetMembersAsync(Current, cancellation);
            members = answer.Members.Select(member => new Uri(member.Address));
        }
        catch (NodeException)
        {
            // The node requires another token or is starting; the addresses given by the user are still known.
        }

        // If the cluster was reached by https, never send the token to a node by plain http.
        _nodes =
        [
            .. new[] { Current }
                .Concat(_settings.Urls)
                .Concat(members.Where(node => node.Scheme == Current.Scheme))
                .DistinctBy(PlaceOf, StringComparer.OrdinalIgnoreCase),
        ];
    }

    /// <summary>Creates the state for connections of the provider, which begin at the current node. Dispose closes it.</summary>
    /// <param name="retryTime">How long a request is repeated while no node accepts it.</param>
    public Data.Cluster CreateProviderCluster(TimeSpan retryTime)
    {
        _providers.Add(Client.CreateProviderCluster([.. Nodes.Prepend(Current).DistinctBy(node => node.Authority)], retryTime));
        return _providers[^1];
    }

    /// <summary>Opens a connection for statements. That sends nothing.</summary>
    /// <param name="timeout">The time limit of its statements and transactions.</param>
    /// <param name="retryTime">How long a request is repeated while no node accepts it.</param>
    public DistDbConnection Connect(string database, TimeSpan timeout, TimeSpan retryTime = default) =>
        ToolSql.Open(CreateProviderCluster(retryTime), database, timeout);

    /// <summary>Normalizes a node's address, because users write localhost and nodes report 127.0.0.1.</summary>
    private static string PlaceOf(Uri node) => node.IsLoopback ? $"localhost:{node.Port}" : node.Authority;

    /// <summary>Parses the address that the cluster has reported for a node, before a request is sent there.</summary>
    /// <exception cref="ToolException">The cluster was reached by https, and the address is plain http, as behind a proxy.</exception>
    public Uri AddressOf(string reported) =>
        new Uri(reported) is var node && (Current.Scheme != Uri.UriSchemeHttps || node.Scheme == Uri.UriSchemeHttps)
            ? node
            : throw new ToolException(
                $"This needs the node at {node.GetLeftPart(UriPartial.Authority)}, but the cluster was reached by https. Nothing was sent "
                    + "there, because the token and the data would not be encrypted. Use an address that leads to that node.",
                ExitCode.Failure
            );

    /// <summary>Makes another node the current one.</summary>
    public void Use(Uri node) => Current = node;

    /// <summary>Takes note of the node that has answered a request for the current one.</summary>
    public void Responded(Uri node)
    {
        if (node != Current)
        {
            Current = node;
            Moved?.Invoke(node);
        }
    }

    /// <summary>
    /// Sends a request to the current node and, if it fails, to the others; requests that require the master go to the master reported by a
    /// node. Only for requests that are safe to repeat (see <see cref="Failover"/>).
    /// </summary>
    /// <param name="send">Sends the request to a node.</param>
    /// <param name="timeout">How long to retry if no node responds.</param>
    /// <exception cref="NodeException">The request failed on all nodes, or permanently.</exception>
    public async Task<T> SendAsync<T>(Func<Uri, Task<T>> send, CancellationToken cancellation, TimeSpan timeout = default)
    {
        try
        {
            var first = Math.Max(0, _nodes.FindIndex(node => node.Authority == Current.Authority));
            var (node, answer) = await Failover.SendAsync(_nodes, first, timeout, send, cancellation);
            Responded(node);
            return answer;
        }
        catch (NodeProblemException e) when (e is { Code: "not_master", Master: not null })
        {
            return await AskMasterAsync(e, send, timeout, cancellation);
        }
    }

    /// <summary>Finds the master, for a request that must not be repeated.</summary>
    /// <exception cref="NodeException">No node responded.</exception>
    /// <exception cref="ToolException">The master's address is not known, or not safe (<see cref="AddressOf"/>).</exception>
    public async Task<Uri> FindMasterAsync(CancellationToken cancellation)
    {
        var status = await SendAsync(node => Client.GetClusterAsync(node, cancellation), cancellation);

        // Prefer the address that has worked. Behind a published port, the master does not know it.
        return status.Node == status.Master ? Current
            : status.Nodes.FirstOrDefault(n => n.Id == status.Master)?.Address is { } address ? AddressOf(address)
            : throw new ToolException("The master's address is not known yet. Nothing was sent; try again in a moment.", ExitCode.Failure);
    }

    public void Dispose()
    {
        _providers.ForEach(provider => provider.Close());
        Client.Dispose();
    }

    private async Task<T> AskMasterAsync<T>(
        NodeProblemException refusal,
        Func<Uri, Task<T>> send,
        TimeSpan timeout,
        CancellationToken cancellation
    )
    {
        try
        {
            return (await Failover.SendAsync([AddressOf(refusal.Master!.OriginalString)], 0, timeout, send, cancellation)).Answer;
        }
        catch (NodeUnreachableException e)
        {
            throw new NodeProblemException(
                refusal.Node,
                refusal.Status,
                refusal.Code,
                $"This requires the master, and the master at {e.Message}. Wait until it is available, or make "
                    + "another node the master with 'distdb promote <id>'.",
                null
            );
        }
    }
}
