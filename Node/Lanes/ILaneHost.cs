using DistDb.Node.Commands;
using DistDb.Node.Raft;

namespace DistDb.Node.Lanes;

/// <summary>
/// What the <see cref="WriteScheduler"/> needs from its node. The scheduler calls these members under its lock, so they must not block or
/// call back into it.
/// </summary>
internal interface ILaneHost
{
    /// <summary>Whether the cluster has no id yet, which a leader must propose.</summary>
    bool IsUnformed { get; }

    IReadOnlySet<string> Databases { get; }

    bool HasAlarm(string database);

    /// <summary>Whether a client of this node waits for the next changes of a database.</summary>
    bool HasSubscribers(string database);

    /// <summary>The lanes that an entry needs; null if it changes no file.</summary>
    EntryScope? ScopeOf(Entry entry);

    /// <summary>Reports that an entry of the cluster's lane is committed. No lane has committed a later entry to its file yet.</summary>
    /// <returns>
    /// The id of the entry's write if it changes tokens, because such a change takes effect now, before the entry is applied; otherwise
    /// null.
    /// </returns>
    WriteId? Dispatching(Entry entry);
}
