using DistDb.Node.Cluster;
using DistDb.Node.Commands;

namespace DistDb.Master;

/// <summary>
/// Rejects some schema changes early on a node that is not the master, and creates the error message for all such rejections. The gate
/// relies on this node's view of the cluster, which may be out of date. The leader therefore makes the final decision when it executes the
/// write: it knows the master from the replicated state, and SQLite tells it whether the statement changes the schema.
/// </summary>
internal sealed class SchemaGate(ClusterTopology topology)
{
    /// <summary>Whether this node believes that a client may change the schema here.</summary>
    /// <param name="client">The client's address, or <see cref="ClientAddress.Application"/>.</param>
    public bool IsOpenTo(string client) => topology.SchemaPolicy.Allows(client, IsMaster);

    /// <summary>Whether this node believes that it is the master, which alone can restore databases.</summary>
    public bool IsMaster => topology.Master == topology.Self;

    /// <summary>The master's base address.</summary>
    public string MasterAddress => topology.AddressOf(topology.Master);

    /// <summary>Adds the master's address if the leader has rejected a schema change. Returns other errors as they are.</summary>
    public Failure Explain(Failure failure) =>
        failure.Code == FailureCode.NotMaster ? Refusal() with { StatementIndex = failure.StatementIndex } : failure;

    /// <summary>The error for a schema change sent to another node than the master.</summary>
    /// <param name="advice">What to do instead of sending the statement there; null for that.</param>
    public Failure Refusal(string? advice = null) =>
        new(
            FailureCode.NotMaster,
            $"Only the master may change the schema: node {topology.Master} at {MasterAddress}. "
                + $"Nothing was done; {advice ?? "send the statement there"}. "
                + DescribeAbsence()
                + "To let every node forward schema changes, run: distdb settings --schema-changes forward"
        );

    /// <summary>Without this hint, the user would follow the advice, and get a refused connection.</summary>
    private string DescribeAbsence() =>
        IsMaster || topology.IsConnected(topology.Master)
            ? ""
            : "This node cannot reach the master now. If it is down, start it, or make another node the master with 'distdb promote'. ";
}
