using DistDb.Node.Cluster.Members;
using DistDb.Node.Lanes;

namespace DistDb.Node.Api.Status;

/// <summary>The state of the whole node, for operators and for the peers. It changes nothing. Thread safe.</summary>
internal interface INodeMonitor
{
    /// <summary>The current state, from memory.</summary>
    NodeView View { get; }

    /// <inheritdoc cref="EntryClock.LeadMs"/>
    long LogLeadMs { get; }

    /// <summary>Reads the size of this node's files. This is not part of the <see cref="View"/>, because it asks the file system.</summary>
    StorageView MeasureStorage();

    /// <summary>Sends this node's status to all peers.</summary>
    /// <param name="status">The response of <c>GET /status</c> as UTF-8 JSON; peers return it in <see cref="PeerView.Report"/>.</param>
    void Report(ReadOnlyMemory<byte> status);
}
