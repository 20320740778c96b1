using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Health;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Comparison;
using DistDb.Node.Engine;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Repair.Integrity;

/// <summary>
/// This node's side of comparisons. When it reaches a comparison's entry, it pins the state of the databases. It reads them only when the
/// coordinator asks (<see cref="VerificationRun"/>), so old comparison entries in the log cost nothing. Thread safe.
/// </summary>
/// <param name="position">How far the databases have applied the log.</param>
/// <param name="startedAfter">The end of the log when this process started.</param>
/// <param name="copies">Reports which databases are copies.</param>
/// <param name="health">Reports which databases are stopped.</param>
/// <param name="findObstacle">Returns why this node will not reach a comparison soon, as a clause, or null.</param>
/// <param name="send">Sends a message to a node, which may be this one.</param>
/// <param name="problem">Called with problems that an operator should know about.</param>
internal sealed class LocalComparisons(
    DatabaseSet databases,
    ReplicaPosition position,
    LogIndex startedAfter,
    CopyRecords copies,
    HealthMonitor health,
    Func<string?> findObstacle,
    Action<NodeId, PeerMessage> send,
    NodeRuntime runtime,
    Action<string> problem
)
{
    /// <summary>Enough for every node to coordinate a comparison. Each open comparison keeps SQLite from resetting its WALs.</summary>
    private const int OpenMax = 8;

    /// <summary>A comparison ends after this long without a request. An active coordinator asks twice a second.</summary>
    private const long IdleMaxMs = 15_000;

    /// <summary>Maximum size of the digests of a database's tables, which must fit into one message. Enough for 100,000 tables.</summary>
    private const int TablesBytesMax = 8 << 20;

    private readonly Lock _lock = new();
    private readonly SortedDictionary<LogIndex, Comparison> _open = [];

    // For each node, the last request that arrived before this node reached the requested entry.
    private readonly Dictionary<NodeId, ComparisonRequest> _early = [];
    private LogIndex? _firstRead;

    /// <summary>Whether this node took part in a comparison at or before this entry, and still has the same content.</summary>
    /// <param name="database">
    /// The database, if it was compared on its own. A copy of it that has arrived since counts as different content.
    /// </param>
    public bool HasContentOf(LogIndex index, string? database = null)
    {
        lock (_lock)
        {
            if (!(_firstRead <= index))
            {
                return false;
            }
        }

        return database is null || copies.ArrivalOf(database) < index;
    }

    /// <summary>The rows that a comparison has read so far.</summary>
    public long CountRows(LogIndex index)
    {
        lock (_lock)
        {
            return _open.GetValueOrDefault(index)?.Read.Sum(database => database.ReadRowCount) ?? 0;
        }
    }

    /// <summary>Pins the databases at an entry. It neither waits nor uses the disk; see <see cref="DatabaseSet.Pin"/>.</summary>
    public void Begin(LogIndex index, CompareOperation operation)
    {
        Comparison? comparison = null;
        Comparison? evicted = null;
        lock (_lock)
        {
            // Make room by ending a comparison that no coordinator has asked about.
            if (_open.Count >= OpenMax && _open.FirstOrDefault(c => c.Value.Work is null) is { Value: not null } unused)
            {
                _open.Remove(unused.Key, out evicted);
            }

            if (_open.Count < OpenMax && databases.Pin(index.Value, operation.Databases.Contains) is { } content)
            {
                _open[index] = comparison = new(operation, content) { UsedAtMs = runtime.Time.GetTickMs() };
            }
        }

        _ = runtime.Run(async () =>
        {
            try
            {
                evicted?.Dispose();
                await CompleteAsync(index, comparison);
            }
            catch (Exception e) when (e is not OperationCanceledException)
            {
                ReportBug(e);
            }
        });
    }

    /// <summary>Answers a coordinator with the reports if they are ready. Otherwise replies with the stage, and sends them later.</summary>
    public void Answer(NodeId from, ComparisonRequest request)
    {
        var obstacle = findObstacle();

        // Begin is called before its entry is applied, so a comparison that is missing after that will never be opened.
        var isPast = position.AppliedOf(DatabaseName.Cluster) >= request.Index;
        ComparisonReply reply;
        lock (_lock)
        {
            _early[from] = request;
            _open.TryGetValue(request.Index, out var comparison);
            comparison?.UsedAtMs = runtime.Time.GetTickMs();
            if (comparison is { IsComplete: true })
            {
                // Comparisons from before this process started do not count: the coordinator may have an earlier process's outdated report.
                _firstRead ??= request.Index > startedAfter ? request.Index : null;
                comparison.Work ??= Start(() => Read(from, request.Index, comparison));
                reply = comparison.Reply ?? new(request.Index, ComparisonStage.Reading);
            }
            else
            {
                obstacle ??= isPast && comparison is null ? "it was restarted, was still catching up, or had too many comparisons" : null;
                reply = obstacle is null ? new(request.Index, ComparisonStage.Behind) : Unable(request.Index, obstacle);
            }
        }

        send(from, reply);
    }

    public void End(LogIndex index) => End((at, _) => at == index);

    /// <summary>Ends the comparisons whose coordinators no longer ask. Called every few dozen milliseconds.</summary>
    public void Sweep() =>
        End((_, c) => runtime.Time.GetTickMs() - c.UsedAtMs > IdleMaxMs + (c.Work is { IsCompleted: false } ? IdleMaxMs : 0));

    /// <summary>Ends all comparisons, because the content is replaced.</summary>
    public void Forget()
    {
        End((_, _) => true);
        lock (_lock)
        {
            _firstRead = null;
        }
    }

    private static ComparisonReply Unable(LogIndex index, string reason) => new(index, ComparisonStage.Unable) { Problem = reason };

    /// <summary>Waits until the lanes of a comparison have reached its entry, and answers the coordinators that have asked.</summary>
    /// <param name="comparison">Null if this node cannot take part.</param>
    /// <exception cref="OperationCanceledException">The comparison has ended.</exception>
    private async Task CompleteAsync(LogIndex index, Comparison? comparison)
    {
        if (comparison is not null)
        {
            foreach (var name in comparison.Operation.Databases)
            {
                if (!await ReachAsync(name, index, comparison.Ended))
                {
                    comparison.Stopped.Add(name);
                }
            }

            comparison.Content.Complete(comparison.Operation.Databases);
        }

        List<KeyValuePair<NodeId, ComparisonRequest>> waiting;
        lock (_lock)
        {
            comparison?.IsComplete = true;
            waiting = [.. _early.Where(early => early.Value.Index == index)];
        }

        waiting.ForEach(early => Answer(early.Key, early.Value));
    }

    /// <summary>Waits for a lane to reach an entry. Returns false if it is stopped, so that other databases are still compared.</summary>
    private async Task<bool> ReachAsync(string name, LogIndex index, CancellationToken ended)
    {
        if (position.AppliedOf(name) < index)
        {
            using var either = CancellationTokenSource.CreateLinkedTokenSource(ended);
            await Task.WhenAny(
                position.WaitForAsync(name, index, either.Token),
                health.WaitForAsync(() => health.Of(name).IsStopped, either.Token)
            );
            either.Cancel();
            ended.ThrowIfCancellationRequested();
        }

        return position.AppliedOf(name) >= index;
    }

    private void ReportBug(Exception e) =>
        problem($"A comparison failed on this node; the node continues. This is a bug in DistDb; please report it. {e}");

    private void End(Func<LogIndex, Comparison, bool> isOver)
    {
        List<KeyValuePair<LogIndex, Comparison>> ended;
        lock (_lock)
        {
            ended = [.. _open.Where(c => isOver(c.Key, c.Value))];
            ended.ForEach(c => _open.Remove(c.Key));
        }

        ended.ForEach(c => c.Value.Dispose());
    }

    /// <summary>Uses a separate thread, because the calling thread starts further work, which would inherit the low priority.</summary>
    private T RunWithLowPriority<T>(Func<T> work)
    {
        T result = default!;
        runtime.Wait(runtime.StartThread("distdb compare", () => result = work(), isLowPriority: true));
        return result;
    }

    private Task Start(Action work) => runtime.StartThread("distdb compare", () =>
        {
            try
            {
                work();
            }
            catch (Exception e)
            {
                ReportBug(e);
            }
        });

    private void Read(NodeId coordinator, LogIndex index, Comparison comparison)
    {
        var reply = Unable(index, "an internal error occurred; see its log");
        try
        {
            DatabaseReport[] reports = [.. comparison.Operation.Databases.Select(name => Read(comparison, name))];
            reply = new(index, ComparisonStage.Done) { Reports = VerificationCodec.Encode(reports) };
        }
        finally
        {
            comparison.Reply = reply;
            send(coordinator, reply);
        }
    }

    private DatabaseReport Read(Comparison comparison, string name)
    {
        if (!comparison.Content.Names.Contains(name))
        {
            return new(Hash: 0);
        }

        if (databases.Missing.Contains(name))
        {
            return DatabaseReport.Unchecked($"it waits for a copy of \"{name}\"");
        }

        if (comparison.Stopped.Contains(name))
        {
            return DatabaseReport.Unchecked($"it cannot apply an entry of \"{name}\"");
        }

        try
        {
            var database = comparison.Content.Open(name);
            lock (_lock)
            {
                comparison.Read.Add(database);
            }

            var digest = RunWithLowPriority(() => database.Digest(comparison.Operation.ChecksIndexes));
            if (digest.IsCheckIncomplete)
            {
                problem(
                    $"The integrity check of the database \"{name}\" ended early, because a generated column or an indexed expression "
                        + "fails or is too slow. Its rows are still compared. Simplify the expression so that the "
                        + "indexes can be checked."
                );
            }

            var tables = comparison.Operation.Databases.Count == 1 ? ContentCodec.Encode(digest.Tables) : [];
            return new(digest.Hash, digest.Damage, digest.HasAllRows)
            {
                Mark = database.Mark,
                CopyArrival = copies.ArrivalOf(name).Value,
                Tables = tables.Length <= TablesBytesMax ? tables : default,
            };
        }
        catch (Exception e) when (e is DatabaseTamperedException or StorageFailedException { IsDamage: true })
        {
            return new(Hash: 0, (e as StorageFailedException)?.Reason ?? e.Message.TrimEnd('.'), HasAllRows: false);
        }
        catch (StorageFailedException e)
        {
            return DatabaseReport.Unchecked($"it could not read \"{name}\": {e.Reason.TrimEnd('.')}");
        }
        finally
        {
            comparison.Content.Release(name);
        }
    }

    private sealed record Comparison(CompareOperation Operation, PinnedDatabases Content) : IDisposable
    {
        // Never disposed: it has no timer.
        private readonly CancellationTokenSource _ended = new();

        public CancellationToken Ended => _ended.Token;

        /// <summary>The databases that did not reach the comparison's entry, because their lanes were stopped.</summary>
        public HashSet<string> Stopped { get; } = [];

        /// <summary>Whether all databases that are not stopped have reached the comparison's entry.</summary>
        public bool IsComplete { get; set; }

        public long UsedAtMs { get; set; }

        /// <summary>Reads the databases; null until a coordinator has asked for that.</summary>
        public Task? Work { get; set; }

        /// <summary>The databases that were read, or are being read.</summary>
        public List<PinnedDatabase> Read { get; } = [];

        /// <summary>The final reply, once there is one.</summary>
        public ComparisonReply? Reply { get; set; }

        public void Dispose()
        {
            _ended.Cancel();
            Content.Dispose();
        }
    }
}
