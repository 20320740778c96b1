using DistDb.Node.Commands;

namespace DistDb.Node.Cluster;

/// <summary>Whether a node serves clients, and the errors if it does not. Thread safe.</summary>
internal interface IAvailability
{
    /// <summary>Cancelled when the node stops.</summary>
    CancellationToken Stopped { get; }

    /// <summary>Why this node does not serve a database now, or null.</summary>
    /// <param name="database">Null for all; <see cref="DatabaseName.Cluster"/> for a request that needs none.</param>
    Failure? Refusal(string? database);

    bool HasAlarm(string database);

    /// <summary>The error while this node's copy of a database cannot be used.</summary>
    Failure Unavailable(string? database);

    /// <summary>Explains why there is no majority, as far as this node knows.</summary>
    string DescribeQuorum();
}
