using DistDb.Node.Commands;
using DistDb.Node.Raft;

namespace DistDb.Node.Replication.Writes;

/// <summary>
/// What the <see cref="WriteScheduler"/> needs from its node (<see cref="LaneHost"/>). It calls these members under its
/// lock, so they must neither wait nor call it.
/// </summary>
internal interface ILaneHost
{
    /// <summary>Whether the cluster has no id yet, which a leader must propose.</summary>
    bool IsUnformed { get; }

    /// <summary>The names of all databases.</summary>
    IReadOnlySet<string> Databases { get; }

    /// <summary>Whether a database is under an <see cref="Alarm"/>.</summary>
    bool HasAlarm(string database);

    /// <summary>Whether a database's writes must wait for a comparison.</summary>
    bool IsDoubted(string database);

    /// <summary>Whether a client of this node waits for the next changes of a database.</summary>
    bool HasSubscribers(string database);

    /// <summary>The lanes that an entry needs; null if it changes no file.</summary>
    EntryScope? ScopeOf(Entry entry);

    /// <summary>An entry of the cluster's lane is committed. No lane has committed a later one to its file.</summary>
    /// <returns>Its write if that changes tokens, which takes effect now, before the entry is applied; otherwise null.</returns>
    WriteId? Dispatching(Entry entry);

    /// <summary>Starts a thread that performs steps as a new <see cref="Worker"/>.</summary>
    void StartWorker();
}
