using System.Globalization;
using DistDb.Tools;

namespace DistDb.Bench.Compare;

/// <summary>The operations of a comparison.</summary>
internal enum Job
{
    /// <summary>Write a new row or key of about 100 bytes, flushed to disk by a majority.</summary>
    Write,

    /// <summary>Read a row by key on the contacted node: from its local data, or under DistDb's lease.</summary>
    Read,

    /// <summary>Read a row by key, linearizable.</summary>
    StrongRead,
}

/// <summary>A database cluster on this machine with full durability, and a load generator for it. Disposing stops the nodes.</summary>
/// <param name="nodeCount">Number of nodes.</param>
internal abstract class Peer(int nodeCount = Peer.ComparedNodeCount) : IAsyncDisposable
{
    /// <summary>Number of nodes of each compared system.</summary>
    public const int ComparedNodeCount = 3;

    /// <summary>The name in the results.</summary>
    public abstract string Name { get; }

    /// <summary>Whether writes through a follower are possible and are measured separately.</summary>
    public virtual bool HasFollowers => false;

    /// <summary>For DistDb and PostgreSQL: maps a node's port to the one that other nodes connect to. Null for direct links.</summary>
    public Func<int, int>? Route { get; init; }

    /// <summary>Current memory use of all nodes in bytes; each page is counted once.</summary>
    public long MemoryBytes => Running.Sum(node => node.MemoryBytes);

    /// <summary>The processor time that all nodes have used, including their child processes.</summary>
    public TimeSpan ProcessorTime => PeerProcess.ProcessorTimeOf(Running);

    /// <summary>The nodes that have been started as processes.</summary>
    public IEnumerable<PeerProcess> Running => Nodes.OfType<PeerProcess>();

    protected int NodeCount => nodeCount;

    /// <summary>The nodes by ID; null if not started.</summary>
    protected PeerProcess?[] Nodes { get; } = new PeerProcess?[nodeCount];

    /// <summary>Describes how the system performs an operation; null if it does not support it.</summary>
    /// <param name="job">The operation.</param>
    public abstract string? Describe(Job job);

    /// <summary>Starts the nodes and inserts the data for the reads.</summary>
    /// <exception cref="ToolException">A node does not start.</exception>
    public abstract Task StartAsync(CancellationToken cancellation);

    /// <summary>Runs a load through the best node for writes, or through another one.</summary>
    /// <param name="job">An operation that <see cref="Describe"/> supports.</param>
    /// <param name="throughFollower">Whether the clients connect to a follower. Must be false if the system has none.</param>
    /// <param name="clients">Number of clients, each with one request at a time.</param>
    /// <param name="load">The duration.</param>
    /// <param name="cancellation">Cancels the load.</param>
    public abstract Task<Sample> RunAsync(Job job, bool throughFollower, int clients, LoadTime load, CancellationToken cancellation);

    public virtual ValueTask DisposeAsync()
    {
        foreach (var node in Running)
        {
            node.Dispose();
        }

        return ValueTask.CompletedTask;
    }

    protected static string Text(int number) => number.ToString(CultureInfo.InvariantCulture);
}

/// <summary>The duration of a load.</summary>
/// <param name="WarmUp">Time before the measurement.</param>
/// <param name="Measured">Measured time.</param>
internal readonly record struct LoadTime(TimeSpan WarmUp, TimeSpan Measured);
