using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Lanes;
using DistDb.Node.Raft;

namespace DistDb.Node.Host;

/// <summary>Reads entries and cluster state for the <see cref="WriteScheduler"/>, which knows nothing of files or formats.</summary>
internal sealed class LaneHost(DatabaseSet databases, AppliedState applied) : ILaneHost
{
    /// <summary>Raised under the scheduler's lock when a comparison is committed, before any lane has passed its entry.</summary>
    public event Action<LogIndex, CompareOperation>? Comparing;

    public bool IsUnformed => !applied.IsFormed;

    public IReadOnlySet<string> Databases => databases.Names;

    public bool HasAlarm(string database) => applied.Rules.Alarms.ContainsKey(database);

    public bool HasSubscribers(string database) => databases.ChangeNotifier.IsAwaited(database);

    public EntryScope? ScopeOf(Entry entry) => entry.ReadScope();

    public WriteId? Dispatching(Entry entry)
    {
        if (entry.ReadCommand() is not WriteBatch batch)
        {
            return null;
        }

        applied.Anticipate(entry.Index, batch);
        if (batch.Writes is [{ Command.Operation: CompareOperation compare }])
        {
            Comparing?.Invoke(entry.Index, compare);
        }

        return batch.Writes is [{ Command: { Operation: CreateTokenOperation or RevokeTokenOperation, Id: var id } }] ? id : null;
    }
}
