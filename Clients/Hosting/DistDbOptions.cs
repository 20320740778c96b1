namespace DistDb.Hosting;

/// <summary>The settings of the node in an application.</summary>
public sealed class DistDbOptions
{
    /// <summary>The id of this node: its position in <see cref="Nodes"/>. Default: 0, the master of a new cluster.</summary>
    public int NodeId { get; set; }

    /// <summary>
    /// The addresses of all nodes, in the order of their ids, such as <c>http://10.0.0.1:8080</c>. This node listens on its own. Default:
    /// a single node that opens no port, so only this application can use it. A cluster needs three nodes to keep working if one fails.
    /// </summary>
    public IList<string> Nodes { get; set; } = [];

    /// <summary>The folder for the databases. Relative to the working folder. Default: <c>data</c>.</summary>
    public string DataFolder { get; set; } = "data";

    /// <summary>
    /// The secret that all nodes of the cluster share, at least 16 characters. Required if the nodes are on different machines; by default,
    /// it is created in <see cref="DataFolder"/>.
    /// </summary>
    public string? ClusterSecret { get; set; }

    /// <summary>
    /// The first admin token, for the tools and the web console; at least 16 characters. It is added if the cluster has no tokens. Default:
    /// none.
    /// </summary>
    public string? InitialToken { get; set; }

    /// <summary>
    /// The PEM file with this node's certificate, followed by any intermediate certificates. Required if the node's address in
    /// <see cref="Nodes"/> begins with <c>https</c>. It is loaded again when it changes.
    /// </summary>
    public string? CertificateFile { get; set; }

    /// <summary>The PEM file with the private key of <see cref="CertificateFile"/>.</summary>
    public string? KeyFile { get; set; }

    /// <summary>The PEM file with the CAs to trust for the other nodes' certificates. Default: the operating system's CAs.</summary>
    public string? CaFile { get; set; }

    /// <summary>
    /// The IP address to listen on. Default: this machine only if the node's address in <see cref="Nodes"/> is a loopback address,
    /// otherwise all addresses.
    /// </summary>
    public string? Listen { get; set; }

    /// <summary>
    /// Addresses of nodes in a running cluster that this node joins at its first start. Default: none, because the nodes form a new
    /// cluster.
    /// </summary>
    public IList<string> Join { get; set; } = [];

    /// <summary>
    /// Whether this node never votes: it receives all data and serves this application, but the cluster does not depend on it. Requires
    /// <see cref="Join"/> at the first start. Default: false.
    /// </summary>
    public bool ReadReplica { get; set; }

    /// <summary>
    /// How long a request waits for a majority, and the time limit of statements without their own. The application's commands have their
    /// command timeout, up to 6 hours. Default: 30 s.
    /// </summary>
    public TimeSpan RequestTimeout { get; set; } = TimeSpan.FromSeconds(30);

    /// <summary>Maximum duration of a transaction, without the time of its statements. Default: 30 s.</summary>
    public TimeSpan TransactionTimeout { get; set; } = TimeSpan.FromSeconds(30);
}
