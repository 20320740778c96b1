using System.Diagnostics;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Machine;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Machine.Telemetry;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Repair.Integrity;

/// <summary>
/// Compares this node's data with that of the other nodes in the background, to detect replicas that have diverged
/// (docs/design/integrity.md). The leader coordinates the scheduled verifications, and those that a node needs after it has started or
/// copied a database. Any node can coordinate a verification that its operator has requested, or one of a single database. Thread safe.
/// </summary>
/// <param name="position">How far the databases have applied the log.</param>
/// <param name="local">This node's part of the comparisons.</param>
/// <param name="runner">Runs the verifications that this class schedules.</param>
internal sealed class ReplicaVerifier(
    NodeId self,
    MaintenanceOptions options,
    DatabaseSet databases,
    ReplicaPosition position,
    LocalComparisons local,
    VerificationRunner runner,
    NodeRuntime runtime,
    ILogger logger
) : IDisposable
{
    private readonly SemaphoreSlim _operatorLock = new(1);
    private readonly Lock _lock = new();
    private readonly VerificationSchedule _schedule = new(self, options, runtime.Time.GetTickMs(), runtime.Time.GetUtcNow());
    private (VerificationRun Run, Task Task)? _scheduled;
    private VerificationResult? _lastOfAll;
    private volatile VerificationRun? _requested;
    private volatile VerificationResult? _last;

    /// <summary>
    /// Raised on any thread with the result for a single database or a whole verification, and whether it is about this node's current
    /// content.
    /// </summary>
    public event Action<VerificationResult, bool>? Finished;

    /// <summary>
    /// The result of the last verification, or of a later comparison that reported or cleared a finding; null if there was none.
    /// </summary>
    public VerificationResult? Last => _last;

    /// <summary>
    /// The progress of the verification that this node coordinates, or null if there is none. An operator's verification takes precedence.
    /// </summary>
    public VerificationProgress? Progress
    {
        get
        {
            VerificationRun? run;
            lock (_lock)
            {
                run = _requested ?? Scheduled;
            }

            return run?.Progress;
        }
    }

    /// <summary>The running verification that this node started automatically, or null. The caller holds the lock.</summary>
    private VerificationRun? Scheduled => _scheduled is { Task.IsCompleted: false, Run: var run } ? run : null;

    /// <inheritdoc cref="VerificationSchedule.IsConfirmed"/>
    public bool IsConfirmed(string database)
    {
        lock (_lock)
        {
            return _schedule.IsConfirmed(database);
        }
    }

    /// <inheritdoc cref="VerificationSchedule.WasIntact"/>
    public bool WasIntact(string database)
    {
        lock (_lock)
        {
            return _schedule.WasIntact(database);
        }
    }

    /// <summary>Schedules a comparison of a database, including its indexes.</summary>
    public void Suspect(string database)
    {
        lock (_lock)
        {
            _schedule.Suspect(database);
        }
    }

    /// <summary>Schedules a comparison of a database's new content. The content is not confirmed until then.</summary>
    public void Replaced(string database)
    {
        lock (_lock)
        {
            // Operators see the findings of the last full verification until another full verification clears them.
            _schedule.Replaced(database, runtime.Time.GetTickMs(), needsAll: _last is { Database: null, HasFindings: true });
        }
    }

    /// <summary>Schedules a comparison of all databases. For those that were bad, it includes the indexes.</summary>
    public void Demand()
    {
        lock (_lock)
        {
            _schedule.Demand(runtime.Time.GetTickMs());
        }
    }

    /// <summary>Forgets what is known about the content, because it is being replaced.</summary>
    public void Forget()
    {
        local.Forget();
        lock (_lock)
        {
            _schedule.SuspectAll();
        }
    }

    /// <summary>Compares all databases and their indexes without pauses, after the operator's earlier requests.</summary>
    /// <param name="repairs">Whether nodes that differ from a majority, or have damaged files, replace their content.</param>
    /// <param name="cancellationToken">Cancels the wait, and the verification unless it has begun.</param>
    /// <exception cref="OperationCanceledException">Cancelled, or the node stops.</exception>
    public Task<VerifyAnswer> VerifyAsync(bool repairs, Caller caller, CancellationToken cancellationToken) =>
        VerifyAsync(() => PlanAll(checksIndexes: true, repairs), caller, cancellationToken);

    /// <summary>Compares one database before this node's file of it is copied. A file that turns out to be wrong is repaired.</summary>
    /// <exception cref="OperationCanceledException">Cancelled, or the node stops.</exception>
    public Task<VerifyAnswer> CompareSourceAsync(string database, CancellationToken cancellationToken)
    {
        // The node that loads the copy checks its indexes.
        var running = runner.Start(runner.Create(PlanOne(database) with { ChecksIndexes = _ => false, Source = self }));
        _ = running.LogFailureAsync(logger, "Comparing a database");
        return running.WaitAsync(cancellationToken);
    }

    /// <summary>Compares one database, and makes all other nodes replace their files of it, unless this node's file is damaged.</summary>
    /// <inheritdoc cref="VerifyAsync(bool, Caller, CancellationToken)" path="/exception"/>
    public Task<VerifyAnswer> KeepAsync(string database, ulong logId, Caller caller, CancellationToken cancellationToken) =>
        VerifyAsync(() => PlanOne(database) with { Kept = (self, logId) }, caller, cancellationToken);

    private async Task<VerifyAnswer> VerifyAsync(Func<VerificationPlan> plan, Caller caller, CancellationToken cancellationToken)
    {
        await runtime.EnterAsync(_operatorLock, Timeout.InfiniteTimeSpan, cancellationToken);
        var running = RunAsync();
        _ = running.LogFailureAsync(logger, "A verification");
        return await running.WaitAsync(cancellationToken);

        async Task<VerifyAnswer> RunAsync()
        {
            try
            {
                var run = _requested = runner.Create(plan(), caller);
                run.Hurry();
                return await runner.Start(run);
            }
            finally
            {
                _requested = null;
                _operatorLock.Release();
            }
        }
    }

    public void Receive(NodeId from, VerificationMessage message)
    {
        switch (message)
        {
            case ComparisonRequest request:
                local.Answer(from, request);
                break;
            case ComparisonEnd end:
                // Closing files must not delay the connection's thread.
                _ = runtime.Run(() => local.End(end.Index)).LogFailureAsync(logger, "Ending a comparison");
                break;
            case ComparisonReply reply:
                runner.Client.Receive(from, reply);
                break;
            case VerificationRequest request:
                OnRequest(from, request);
                break;
            case VerificationNotice notice:
                OnResult(VerificationCodec.DecodeResult(notice.Result.Span, runtime.Time.GetUtcNow()));
                break;
            default:
                throw new UnreachableException(message.GetType().Name);
        }
    }

    /// <summary>Begins or requests the verifications that are due. Called every few dozen milliseconds.</summary>
    /// <param name="leader">The leader; null if this node should not ask for verifications now.</param>
    public void Sweep(NodeId? leader)
    {
        local.Sweep();
        if (leader is null)
        {
            return;
        }

        VerificationRequest? request;
        lock (_lock)
        {
            var now = runtime.Time.GetTickMs();
            request = _schedule.TakeRequest(now, position.Applied);
            if (leader == self && request is null && Scheduled is null && _schedule.TakeRegular(now))
            {
                Schedule(PlanRegular());
            }

            if (_schedule.TakeSuspect(now) is { } name)
            {
                _ = ExamineAsync(name).LogFailureAsync(logger, "Comparing a database");
            }
        }

        if (request is not null)
        {
            runner.Send(leader.Value, request);
        }
    }

    /// <summary>
    /// Compares the databases that need a verdict, with growing pauses, until they have one. Called every few dozen milliseconds.
    /// </summary>
    public void Examine(IReadOnlyList<string> undecided)
    {
        lock (_lock)
        {
            if (_schedule.TakeUndecided(undecided, runtime.Time.GetTickMs()) is { } name)
            {
                _ = ExamineAsync(name).LogFailureAsync(logger, "Comparing a database");
            }
        }
    }

    public void Dispose()
    {
        runner.Stop();
        local.Forget();
    }

    private void OnRequest(NodeId from, VerificationRequest request)
    {
        VerificationResult? missed;
        lock (_lock)
        {
            missed = _lastOfAll is { Repairs: true } last && last.FirstIndex > request.After ? last : null;
            if (missed is null && Scheduled is null)
            {
                Schedule(PlanAll(checksIndexes: false, repairs: true));
            }
        }

        if (missed is not null)
        {
            runner.Send(from, new VerificationNotice(VerificationCodec.Encode(missed)));
        }
    }

    private void OnResult(VerificationResult result)
    {
        if (result.Database is not null && databases.IsReplacedAfter(result.Database, result.Index.Value))
        {
            // The result is about the old content. But a restore keeps the internal tables, and with them any difference there, so the
            // new content must be compared. Demanding a verification of all databases is not enough: one that has already passed this
            // database would satisfy the demand.
            if (result.HasFindings && result.HealthOf(self) != ComparisonVerdict.Healthy)
            {
                Replaced(result.Database);
            }

            return;
        }

        // The check above is about the whole database; this check is only about this node's file. If that file was not compared, the result
        // is still logged.
        var isOfContent = local.HasContentOf(result.FirstIndex, result.Database);
        lock (_lock)
        {
            if (result.Database is not { } name)
            {
                isOfContent = _schedule.OnVerified(result, isOfContent, databases.Files.Contains, runtime.Time.GetTickMs());
                if (result.Index == _lastOfAll?.Index)
                {
                    // This is a repeat of a known result, because this node's request and the result crossed in transit.
                    return;
                }

                _lastOfAll = result.Scope == VerificationScope.All ? result : _lastOfAll;
            }
            else
            {
                _schedule.OnCompared(name, result, isOfContent);
            }

            _last = result.Database is null || result.HasFindings || result.Database == _last?.Database ? result : _last;
        }

        Finished?.Invoke(result, isOfContent);
    }

    private VerificationPlan PlanOne(string name) => new(VerificationScope.One, position.Applied.Value, [name], _ => true, Repairs: true);

    private VerificationPlan PlanAll(bool checksIndexes, bool repairs) =>
        new(VerificationScope.All, position.Applied.Value, databases.Files, _ => checksIndexes, repairs);

    /// <summary>The caller holds the lock.</summary>
    private VerificationPlan PlanRegular()
    {
        var listedAt = position.Applied.Value;
        var isScrubbed = _schedule.FindScrubbed(runtime.Time.GetUtcNow());
        var thorough = databases.Files.Where(name => isScrubbed(name) || _schedule.Differing.Contains(name)).ToHashSet();
        var names = databases.FindChangedAfter(_schedule.ComparedUpTo).Union(thorough);
        return new(VerificationScope.Changed, listedAt, [.. names.Order(databases.Files.KeyComparer)], thorough.Contains, Repairs: true);
    }

    /// <summary>The caller holds the lock.</summary>
    private void Schedule(VerificationPlan plan)
    {
        var run = runner.Create(plan with { IgnoresLost = true });
        _scheduled = (run, runner.Start(run).LogFailureAsync(logger, "A verification"));
    }

    private async Task ExamineAsync(string name)
    {
        try
        {
            await runner.Start(runner.Create(PlanOne(name)));
        }
        finally
        {
            lock (_lock)
            {
                _schedule.Examined(name, runtime.Time.GetTickMs());
            }
        }
    }
}
