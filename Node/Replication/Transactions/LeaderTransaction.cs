using DistDb.Node.Database.Writes;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Transactions;

/// <summary>
/// An interactive transaction at the leader. The lock of <see cref="TransactionManager"/> guards it, except while it
/// <see cref="IsExecuting"/>.
/// </summary>
internal sealed class LeaderTransaction(Guid id, NodeId origin, TransactionStart start)
{
    public Guid Id { get; } = id;

    public NodeId Origin { get; } = origin;

    public TransactionStart Start { get; } = start;

    /// <summary>Identifies the process of <see cref="Origin"/> when the transaction began; 0 if unknown.</summary>
    public ulong Incarnation { get; set; }

    /// <summary>Its executed statements; null until its turn.</summary>
    public InteractiveTransaction? Content { get; set; }

    /// <summary>Approximate bytes of the executed statements.</summary>
    public long Bytes { get; set; }

    /// <summary>The request to process next.</summary>
    public TransactionRequest? Request { get; set; }

    /// <summary>The deadline of that request.</summary>
    public Deadline RequestDeadline { get; set; }

    /// <summary>The number of the last request.</summary>
    public int Number { get; set; }

    /// <summary>The last response, which is sent again if the request arrives twice.</summary>
    public TransactionReply? Reply { get; set; }

    /// <summary>When it is rolled back if its client sends nothing.</summary>
    public Deadline Idle { get; set; }

    /// <summary>When it is rolled back in any case.</summary>
    public Deadline End { get; set; }

    /// <summary>Whether its lane is executing its request.</summary>
    public bool IsExecuting { get; set; }

    /// <summary>Whether it is part of the open batch.</summary>
    public bool IsCommitting { get; set; }

    public bool IsOver { get; set; }
}
