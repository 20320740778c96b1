using System.Collections.Immutable;
using DistDb.Node.Commands;
using DistDb.Node.Machine.Platform;

namespace DistDb.Node.Cluster.Health;

/// <summary>
/// Holds the <see cref="FileHealth"/> of each of this node's files. A database depends only on its own file and on the cluster's file. As a
/// database argument, null means all databases, and <see cref="DatabaseName.Cluster"/> means only the cluster's file. Thread safe.
/// </summary>
internal sealed class HealthMonitor(NodeRuntime runtime)
{
    private readonly Lock _lock = new();
    private volatile ImmutableSortedDictionary<string, FileHealth> _files = ImmutableSortedDictionary.Create<string, FileHealth>(
        StringComparer.Ordinal
    );

    private volatile ImmutableSortedDictionary<string, FileHealth> _faulty = ImmutableSortedDictionary.Create<string, FileHealth>(
        StringComparer.Ordinal
    );

    private volatile ImmutableSortedSet<string> _doubted = ImmutableSortedSet.Create<string>(StringComparer.Ordinal);
    private volatile int _outdatedCount;

    // The cached sum of the trouble of all files. The Raft loop reads it at each tick, and a new node lacks thousands of databases.
    private volatile int _trouble;
    private TaskCompletionSource _nextChange = runtime.NewCompletion();

    /// <summary>Raised after each change, on the thread that made it.</summary>
    public event Action? Changed;

    /// <summary>The files that are suspect or were repaired recently, sorted by name.</summary>
    public IReadOnlyDictionary<string, FileHealth> Files => _files;

    /// <summary>
    /// The <see cref="Files"/> that are not sound, except the outdated ones. The sweeps look only at these files: a new node lacks all
    /// databases, and scanning 50,000 files forty times a second would use up the CPU time that it needs to copy them.
    /// </summary>
    public IReadOnlyDictionary<string, FileHealth> Faulty => _faulty;

    /// <summary>The names of the <see cref="Files"/> that have a <see cref="FileHealth.Doubt"/>, sorted.</summary>
    public IEnumerable<string> Doubted => _doubted;

    /// <summary>How many of the <see cref="Files"/> are outdated.</summary>
    public int OutdatedCount => _outdatedCount;

    /// <summary>
    /// How unsuitable this node is as the leader: 0 if no file is suspect, and <see cref="int.MaxValue"/> if the cluster's file is.
    /// </summary>
    public int Trouble => CanServe(DatabaseName.Cluster) ? _trouble : int.MaxValue;

    /// <summary>Whether all files were set aside, so that nothing is applied until a snapshot is installed.</summary>
    public bool IsReplacingAll => Of(DatabaseName.Cluster).State == ContentState.Missing;

    public FileHealth Of(string name) => _files.GetValueOrDefault(name, FileHealth.Good);

    /// <inheritdoc cref="FileHealth.CanServe"/>
    public bool CanServe(string? database) => FindFailing(database, static file => file.CanServe) is null;

    /// <inheritdoc cref="FileHealth.IsTrusted"/>
    public bool IsTrusted(string database) => FindFailing(database, static file => file.IsTrusted) is null;

    /// <inheritdoc cref="FileHealth.CanRead"/>
    public bool CanRead(string? database) => FindFailing(database, static file => file.CanRead) is null;

    /// <inheritdoc cref="FileHealth.IsOutdated"/>
    public bool IsOutdated(string? database) => FindFailing(database, static file => !file.IsOutdated) is not null;

    /// <summary>The first file that a database depends on and that fails a test, or null. The cluster's file is tested first.</summary>
    public string? FindFailing(string? database, Func<FileHealth, bool> test)
    {
        var files = _files;
        return files.IsEmpty ? null
            : !test(Of(DatabaseName.Cluster)) ? DatabaseName.Cluster
            : database is null ? FindAny(files, test)
            : test(Of(database)) ? null
            : database;

        static string? FindAny(IReadOnlyDictionary<string, FileHealth> files, Func<FileHealth, bool> test) =>
            files.FirstOrDefault(file => !test(file.Value)).Key;
    }

    /// <summary>Applies an event to a file's health. Only the project Repair calls this.</summary>
    public void Update(string name, Func<FileHealth, FileHealth> apply)
    {
        TaskCompletionSource changed;
        lock (_lock)
        {
            var current = Of(name);
            var next = apply(current);
            if (next == current)
            {
                return;
            }

            _files = next == FileHealth.Good ? _files.Remove(name) : _files.SetItem(name, next);
            var isFaulty = !next.IsOutdated && !next.IsSound;
            _faulty = isFaulty ? _faulty.SetItem(name, next) : _faulty.Remove(name);
            _doubted = next.Doubt is null ? _doubted.Remove(name) : _doubted.Add(name);
            _outdatedCount += (next.IsOutdated ? 1 : 0) - (current.IsOutdated ? 1 : 0);
            _trouble += next.Trouble - current.Trouble;
            (changed, _nextChange) = (_nextChange, runtime.NewCompletion());
        }

        changed.SetResult();
        Changed?.Invoke();
    }

    /// <summary>Waits until a condition about the files is true.</summary>
    /// <exception cref="OperationCanceledException">The token was cancelled first.</exception>
    public async Task WaitForAsync(Func<bool> condition, CancellationToken cancellationToken)
    {
        while (true)
        {
            Task changed;
            lock (_lock)
            {
                if (condition())
                {
                    return;
                }

                changed = _nextChange.Task;
            }

            await changed.WaitAsync(cancellationToken);
        }
    }
}
