using DistDb.Node.Platform;

namespace DistDb.Node.Replication.Integrity;

/// <summary>Holds the <see cref="ReplicaHealth"/> of this node. Thread safe.</summary>
internal sealed class HealthMonitor(ReplicaHealth initial, NodeRuntime runtime)
{
    private readonly Lock _lock = new();
    private ReplicaHealth _current = initial;
    private TaskCompletionSource _nextChange = runtime.NewCompletion();

    /// <summary>Raised after each change, on the thread that made it.</summary>
    public event Action? Changed;

    public ReplicaHealth Current => Volatile.Read(ref _current);

    /// <summary>Applies an event.</summary>
    public void Update(Func<ReplicaHealth, ReplicaHealth> apply)
    {
        TaskCompletionSource changed;
        lock (_lock)
        {
            var next = apply(_current);
            if (next == _current)
            {
                return;
            }

            Volatile.Write(ref _current, next);
            (changed, _nextChange) = (_nextChange, runtime.NewCompletion());
        }

        changed.SetResult();
        Changed?.Invoke();
    }

    /// <summary>Waits until a condition is true.</summary>
    /// <exception cref="OperationCanceledException">The token was cancelled first.</exception>
    public async Task WaitForAsync(Func<ReplicaHealth, bool> condition, CancellationToken cancellationToken)
    {
        while (true)
        {
            Task changed;
            lock (_lock)
            {
                if (condition(_current))
                {
                    return;
                }

                changed = _nextChange.Task;
            }

            await changed.WaitAsync(cancellationToken);
        }
    }
}
