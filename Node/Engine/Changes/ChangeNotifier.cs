using System.Collections.Concurrent;
using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Engine.Changes;

/// <summary>Notifies clients that follow a database's changes when there may be new ones. Thread safe.</summary>
internal sealed class ChangeNotifier(NodeRuntime runtime)
{
    private readonly ConcurrentDictionary<string, TaskCompletionSource> _waiting = new(StringComparer.Ordinal);

    /// <summary>Completes when a database may have new changes. Call it before reading the changes, so that none are missed.</summary>
    public Task Next(string database) => _waiting.GetOrAdd(database, static (_, runtime) => runtime.NewCompletion(), runtime).Task;

    /// <summary>Whether a client has asked for the <see cref="Next"/> changes of a database.</summary>
    public bool IsAwaited(string database) => _waiting.ContainsKey(database);

    public void Notify(string database)
    {
        if (_waiting.TryRemove(database, out var waiting))
        {
            waiting.SetResult();
        }
    }

    public void NotifyAll()
    {
        foreach (var database in _waiting.Keys.Order(StringComparer.Ordinal))
        {
            Notify(database);
        }
    }
}
