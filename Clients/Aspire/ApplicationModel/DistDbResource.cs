using DistDb.Data;

namespace Aspire.Hosting.ApplicationModel;

/// <summary>A DistDb cluster.</summary>
/// <param name="name">The name of the resource.</param>
public sealed class DistDbResource(string name) : Resource(name), IResourceWithConnectionString
{
    private readonly List<DistDbNodeResource> _nodes = [];

    /// <summary>The nodes. The first one is the master.</summary>
    public IReadOnlyList<DistDbNodeResource> Nodes => _nodes;

    /// <summary>The directory for the files of all nodes.</summary>
    public string DataFolder { get; internal set; } = Path.Combine(Path.GetTempPath(), $"distdb-{Guid.NewGuid():n}");

    /// <summary>The connection string for the database <c>main</c>, with the addresses of all nodes.</summary>
    public ReferenceExpression ConnectionStringExpression
    {
        get
        {
            var text = new ReferenceExpressionBuilder();
            text.AppendLiteral(nameof(DistDbConnectionStringBuilder.Servers) + "=");
            foreach (var node in _nodes)
            {
                text.AppendLiteral(node == _nodes[0] ? "" : ",");
                text.Append($"{node.Endpoint.Property(EndpointProperty.Url)}");
            }

            return text.Build();
        }
    }

    /// <summary>Whether the nodes have the same addresses after a restart of the app host.</summary>
    internal bool HasFixedPorts { get; init; }

    internal void Add(DistDbNodeResource node) => _nodes.Add(node);
}
