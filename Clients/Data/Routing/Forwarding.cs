using System.Collections.Concurrent;

namespace DistDb.Data;

/// <summary>
/// The clusters that databases have moved to from a connection string's servers, as far as known (docs/design/feed-outbox-moves.md). Thread
/// safe.
/// </summary>
/// <param name="home">The cluster of the connection string.</param>
/// <param name="servers">Its nodes.</param>
/// <param name="trusted">The other nodes that may receive the token.</param>
/// <param name="create">Creates the state for other nodes.</param>
internal sealed class Forwarding(Cluster home, Uri[] servers, Uri[] trusted, Func<Uri[], Cluster> create)
{
    private readonly ConcurrentDictionary<string, Cluster> _byServers = [];
    private readonly ConcurrentDictionary<string, Cluster> _byDatabase = new(StringComparer.OrdinalIgnoreCase);

    /// <summary>The cluster that had a database last.</summary>
    public Cluster Find(string database) => _byDatabase.GetValueOrDefault(database, home);

    /// <summary>Notes that a cluster has a database. Its index must include the database's arrival.</summary>
    public void Remember(string database, Cluster cluster) => _byDatabase[database] = cluster;

    /// <summary>The cluster at a forwarding address, with only its trusted nodes; null if it has none.</summary>
    public Cluster? Resolve(string address)
    {
        Uri?[] named = [.. address.Split(',').Select(text => Uri.TryCreate(text, UriKind.Absolute, out var node) ? node : null)];
        if (named.Intersect(servers).Any())
        {
            return home;
        }

        Uri[] nodes = [.. named.Intersect(trusted).OfType<Uri>()];
        return nodes is [] ? null : _byServers.GetOrAdd(string.Join<Uri>(',', nodes), _ => create(nodes));
    }

    /// <inheritdoc cref="Calls.NetworkTransport.Close"/>
    public void Close()
    {
        foreach (var (_, cluster) in _byServers)
        {
            cluster.Close();
        }
    }
}
