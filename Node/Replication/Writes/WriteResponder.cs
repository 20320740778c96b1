using DistDb.Node.Commands;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Writes;

/// <summary>
/// Sends the leader's answers to the clients' nodes, one of which may be this node. There is none for an applied write, because its node
/// applies the entry too. Thread safe.
/// </summary>
internal sealed class WriteResponder(NodeId self, IPeerTransport transport, PendingWrites pending, IWriteEvents events)
{
    /// <summary>A write failed, and is not in the log.</summary>
    public void Refuse(WriteId id, Term term, Failure failure)
    {
        if (id.Node == self.Value)
        {
            pending.Refused(id, term, failure);
        }
        else
        {
            transport.Send(new(id.Node), new WriteRefused(id, term, failure));
        }
    }

    /// <summary>A write was already applied by an earlier entry.</summary>
    public void Remember(WriteDuplicate message)
    {
        if (message.Id.Node == self.Value)
        {
            pending.Duplicate(message.Id, message.Term, message.Index, message.Results);
        }
        else
        {
            transport.Send(new(message.Id.Node), message);
        }
    }

    /// <summary>Answers a request of an interactive transaction.</summary>
    public void Reply(NodeId origin, TransactionReply reply)
    {
        if (origin == self)
        {
            events.TransactionAnswered(reply);
        }
        else
        {
            transport.Send(origin, reply);
        }
    }
}
