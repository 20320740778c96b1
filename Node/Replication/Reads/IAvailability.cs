using DistDb.Node.Commands;

namespace DistDb.Node.Replication.Reads;

/// <summary>Whether a node serves clients, and the errors if it does not. Thread safe.</summary>
internal interface IAvailability
{
    /// <summary>Cancelled when the node stops.</summary>
    CancellationToken Stopped { get; }

    /// <summary>Why this node does not serve clients now, or null.</summary>
    Failure? Refusal();

    /// <summary>The error while this node's content cannot be used.</summary>
    Failure Unavailable();

    /// <summary>Explains why there is no majority, as far as this node knows.</summary>
    string DescribeQuorum();
}
