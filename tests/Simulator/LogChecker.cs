using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Host;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Tests.Simulator;

/// <summary>
/// Reads each entry when it is committed, and compares it with what nodes have said about its writes. This covers the writes of all
/// workloads, also those whose repetition would leave no trace in the data.
/// </summary>
internal sealed class LogChecker(RandomCluster cluster)
{
    private readonly Dictionary<LogIndex, Term> _terms = [];
    private readonly Dictionary<WriteId, Term> _committed = [];
    private readonly Dictionary<WriteId, Term> _forwarded = [];
    private readonly HashSet<(WriteId, Term)> _refused = [];

    // The idempotency keys and the numbers of offline writes.
    private readonly HashSet<(string Database, string Name)> _names = [];
    private readonly Dictionary<string, long> _timesMs = [];

    /// <summary>Reads the entries after an index that a node takes for committed.</summary>
    public void Read(ClusterNode node, LogIndex after)
    {
        var log = node.Replica.Storage.Log;
        for (var index = LogIndex.Max(after, log.BaseIndex).Next; index <= node.Replica.Cluster.Raft.CommitIndex; index = index.Next)
        {
            var entry = log.Read(index, index, bytesMax: 1)[0];
            _terms[index] = entry.Term;
            if (entry.ReadCommand() is WriteBatch batch)
            {
                Check(entry, batch);
                CheckRepairs(entry, batch, node.Topology.Membership.Voters.Count());
            }
        }
    }

    /// <summary>All nodes commit the same entries (Raft, figure 3).</summary>
    public void Compare(ClusterNode node)
    {
        var (log, index) = (node.Replica.Storage.Log, node.Replica.Cluster.Raft.CommitIndex);
        if (index > log.BaseIndex && _terms.TryGetValue(index, out var term) && !log.Holds(index, term))
        {
            cluster.Fail($"Node {node.Id} has committed another entry {index} than that of term {term}.");
        }
    }

    /// <summary>Receives each message between nodes. The leader's own writes have none, so only their entries are checked.</summary>
    public void Check(Letter letter)
    {
        if (letter.Message is ForwardedWrite attempt)
        {
            _forwarded[attempt.Command.Id] = attempt.Term;
            Check(attempt.Command.Id);
        }
        else if (letter.Message is WriteRefused { Failure.Code: not FailureCode.OutcomeUnknown } refusal)
        {
            _refused.Add((refusal.Id, refusal.Term));
            Check(refusal.Id);
        }
    }

    private void Check(Entry entry, WriteBatch batch)
    {
        if (batch.Writes is [{ Command.Operation: ResetTimeOperation }])
        {
            _timesMs.Clear();
            cluster.TimeResetCount++;
        }

        foreach (var write in batch.Writes.Select(logged => logged.Command).Where(write => write.Id != default))
        {
            if (!_committed.TryAdd(write.Id, entry.Term))
            {
                cluster.Fail($"Entry {entry.Index} has the write {write.Id} a second time.");
            }

            Check(write.Id);

            // A database that is dropped or restored begins afresh.
            if (!RandomCluster.Databases.Contains(write.Lane))
            {
                continue;
            }

            string?[] names =
            [
                write.IdempotencyKey,
                write.Offline is { IsEpochStart: false } kept ? $"{kept.Number} of {kept.Outbox}" : null,
            ];
            foreach (var name in names.OfType<string>().Where(name => !_names.Add((write.Database, name))))
            {
                cluster.Fail($"Entry {entry.Index} has the write {name} a second time.");
            }

            if (batch.TimeMs < _timesMs.GetValueOrDefault(write.Database))
            {
                cluster.Fail($"The time of {write.Database} goes back in entry {entry.Index}.");
            }

            _timesMs[write.Database] = batch.TimeMs;
        }
    }

    /// <summary>Only a majority of unmarked files decides. Clients cannot tell, because any node's value may win after an alarm.</summary>
    private void CheckRepairs(Entry entry, WriteBatch batch, int voterCount)
    {
        foreach (var repair in batch.Writes.Select(logged => logged.Command.Operation).OfType<RepairOperation>())
        {
            var unmarkedMax = cluster.Machines.Count - repair.Replaced.Count - repair.ClearedMarks.Count;
            if (repair is { Keeper: null, ConfirmsRejection: false } && unmarkedMax < Quorum.Size(voterCount))
            {
                cluster.Fail($"Entry {entry.Index} repairs {repair.Name}, although at most {unmarkedMax} unmarked files have agreed.");
            }
        }
    }

    /// <summary>The leader that commits a write does not refuse it, and no later leader gets it (docs/design/log.md).</summary>
    private void Check(WriteId id)
    {
        if (_committed.TryGetValue(id, out var term) && (_refused.Contains((id, term)) || _forwarded.GetValueOrDefault(id) > term))
        {
            cluster.Fail($"The write {id} is committed in term {term}, but was refused in it, or sent to a later leader.");
        }
    }
}
