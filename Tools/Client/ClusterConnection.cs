using DistDb.Data;
using DistDb.Data.Core;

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

    /// <summary>Has the user's timeout, even if <see cref="Client"/> waits longer for a transfer.</summary>
    private ClusterClient QuickClient => Client.WithTimeout(_settings.Timeout);

    private Uri[] NodesFromCurrent => [.. Nodes.Prepend(Current).DistinctBy(node => node.Authority)];

    /// <summary>Called when the current node changes.</summary>
    public Action<Uri>? Moved { get; set; }

    /// <summary>
    /// Connects to the first node that responds, from the addresses given by the user or, without any, the default ports.
    /// </summary>
    /// <param name="atLeast">Minimum timeout, for slow requests.</param>
    /// <exception cref="NodeFailure">No node responded; this is the first node's error.</exception>
    public static async Task<ClusterConnection> OpenAsync(
        ConnectionSettings settings,
        CancellationToken cancellation,
        TimeSpan atLeast = default
    )
    {
        // Only this node decides which cluster is meant. The next default port, or the next address of the user, may be another one's.
        var node = await settings.FindNodeAsync(cancellation);
        var client = (settings with { Urls = [node] }).Connect(atLeast);
        try
        {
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
            var answer = await QuickClient.GetMembersAsync(Current, cancellation);
            await QuickClient.IdentifyAsync(cancellation);
            members = answer.Members.Select(member => new Uri(member.Address));
        }
        catch (NodeFailure)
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
        _providers.Add(Client.CreateProviderCluster(NodesFromCurrent, retryTime));
        return _providers[^1];
    }

    /// <summary>Opens a connection for statements. That sends nothing.</summary>
    /// <param name="retryTime">How long a request is repeated while no node accepts it.</param>
    public DistDbConnection Connect(string database, TimeSpan timeout, TimeSpan retryTime = default) =>
        ToolSql.Open(CreateProviderCluster(retryTime), database, timeout);

    /// <summary>Normalizes a node's address, because users write localhost and nodes report 127.0.0.1.</summary>
    private static string PlaceOf(Uri node) => node.IsLoopback ? $"localhost:{node.Port}" : node.Authority;

    /// <summary>Parses the address that the cluster has reported for a node, before a request is sent there.</summary>
    /// <exception cref="ToolException">The cluster was reached by https, and the address is plain http, as behind a proxy.</exception>
    public Uri AddressOf(string reported) =>
        new Uri(reported) is var node && !NodeAddress.IsDowngrade(Current, node)
            ? node
            : throw new ToolException(
                $"This command needs the node at {node.GetLeftPart(UriPartial.Authority)}, but the cluster was reached over https. "
                    + "Nothing was sent there, because the token and the data would not be encrypted. Use an address that "
                    + "leads to that node."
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
    /// node. Only for requests that are safe to repeat: reads, idempotent requests, and writes with an idempotency key.
    /// </summary>
    /// <param name="mayWrite">Whether a failure must say so if any attempt may have been executed.</param>
    /// <param name="timeout">How long to retry if no node responds.</param>
    /// <exception cref="NodeFailure">The request failed on all nodes, or permanently.</exception>
    public async Task<T> SendAsync<T>(Func<Uri, Task<T>> send, bool mayWrite, CancellationToken cancellation, TimeSpan timeout = default)
    {
        try
        {
            var (node, answer) = await Client.FailOverAsync(NodesFromCurrent, timeout, send, mayWrite, cancellation);
            Responded(node);
            return answer;
        }
        catch (NodeFailure e) when (e.Master is { } master)
        {
            // Explains why the request was not sent there, if it would not have been encrypted.
            _ = AddressOf(master.OriginalString);
            throw;
        }
    }

    /// <summary>Like <see cref="SendAsync"/>, for a request that changes nothing.</summary>
    public Task<T> ReadAsync<T>(Func<Uri, Task<T>> send, CancellationToken cancellation, TimeSpan timeout = default) =>
        SendAsync(send, mayWrite: false, cancellation, timeout);

    /// <summary>Sends an idempotent request to any node, and parses its response.</summary>
    /// <param name="body">An object to send as JSON; null for none.</param>
    /// <inheritdoc cref="SendAsync" path="/exception"/>
    public Task<T> RequestAsync<T>(HttpMethod method, string path, object? body, CancellationToken cancellation) =>
        SendAsync(node => Client.SendAsync<T>(node, method, path, body, cancellation), mayWrite: method != HttpMethod.Get, cancellation);

    /// <summary>Sends a request that only the master executes, and at most once: a repeated restore would overwrite newer writes.</summary>
    /// <param name="send">Sends it with <c>forward=true</c>, because the current address may lead to another node each time.</param>
    /// <exception cref="NodeFailure">The request failed, or its outcome is unknown.</exception>
    /// <exception cref="ToolException">The master's address is needed, but does not respond, or is not safe (<see
    /// cref="AddressOf"/>).</exception>
    public async Task<T> SendToMasterAsync<T>(Func<Uri, Task<T>> send, CancellationToken cancellation)
    {
        try
        {
            return await send(Current);
        }
        catch (NodeFailure e) when (e.Master is { } master)
        {
            // That node has done nothing, because it cannot reach the master.
            var address = AddressOf(master.OriginalString);
            try
            {
                await QuickClient.SendAsync(address, HttpMethod.Get, "/health/live", cancellation);
            }
            catch (NodeFailure silence)
            {
                throw new ToolException($"{silence.Message} {e.Message}", ExitCode.Unreachable);
            }

            return await send(address);
        }
    }

    /// <summary>Finds the address of a member, and checks that it leads there. A tunnel on that port may end at another node.</summary>
    /// <param name="reported">Its address in the list of members.</param>
    /// <exception cref="NodeFailure">It does not respond at that address.</exception>
    /// <exception cref="ToolException">The address is not safe (<see cref="AddressOf"/>).</exception>
    public async Task<Uri> ReachAsync(int id, string reported, CancellationToken cancellation)
    {
        var address = AddressOf(reported);
        return (await QuickClient.GetStatusAsync(address, cancellation)).Id is var found && found == id
            ? address
            : throw NodeFailure.Unreachable(address, $"from this machine, it leads to node {found} instead of {id}", mayBeDone: false);
    }

    public void Dispose()
    {
        _providers.ForEach(provider => provider.Close());
        Client.Dispose();
    }
}
