using System.Diagnostics;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Writes;
using DistDb.Node.Telemetry;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Integrity;

/// <summary>
/// Compares this node's content with its peers' in the background (ADR 9). The leader coordinates the regular verifications, and those that
/// nodes need after a start or a copy. Any node coordinates those for its operator, and those of a single database. Thread safe.
/// </summary>
internal sealed class ReplicaVerifier : IDisposable
{
    private readonly NodeId _self;
    private readonly DatabaseSet _databases;
    private readonly Func<Membership> _members;
    private readonly ReplicaPosition _position;
    private readonly CopyRecords _copies;
    private readonly Func<CompareOperation, Caller, Task<WriteResult>> _submit;
    private readonly IPeerTransport _transport;
    private readonly NodeRuntime _runtime;
    private readonly ILogger _logger;
    private readonly IVerificationEvents _events;
    private readonly LocalComparisons _local;
    private readonly ComparisonClient _client;
    private readonly SemaphoreSlim _operatorTurn = new(1);
    private readonly CancellationTokenSource _stop = new();

    private readonly Lock _lock = new();
    private readonly VerificationSchedule _schedule;
    private (VerificationRun Run, Task Task)? _scheduled;
    private VerificationResult? _lastOfAll;
    private volatile VerificationRun? _requested;
    private volatile VerificationResult? _last;

    /// <param name="self">This node.</param>
    /// <param name="options">The intervals.</param>
    /// <param name="databases">This node's databases.</param>
    /// <param name="members">Returns the members.</param>
    /// <param name="position">How far they have applied the log.</param>
    /// <param name="startedAfter">The end of the log when this process started.</param>
    /// <param name="copies">Which of them are copies.</param>
    /// <param name="events">Receives the results.</param>
    /// <param name="submit">Appends a comparison to the log.</param>
    /// <param name="transport">Reaches the peers.</param>
    /// <param name="problem">Called with problems that an operator should know about.</param>
    /// <param name="runtime">The node's threads and clock.</param>
    /// <param name="logger">Logs failures of background work.</param>
    public ReplicaVerifier(
        NodeId self,
        MaintenanceOptions options,
        DatabaseSet databases,
        Func<Membership> members,
        ReplicaPosition position,
        LogIndex startedAfter,
        CopyRecords copies,
        IVerificationEvents events,
        Func<CompareOperation, Caller, Task<WriteResult>> submit,
        IPeerTransport transport,
        Action<string> problem,
        NodeRuntime runtime,
        ILogger logger
    )
    {
        (_self, _databases, _members, _position, _submit, _transport, _logger) = (
            self,
            databases,
            members,
            position,
            submit,
            transport,
            logger
        );
        (_runtime, _events, _copies) = (runtime, events, copies);
        _schedule = new(self, options, _runtime.Time.GetTickMs(), _runtime.Time.GetUtcNow());
        _local = new(databases, position, startedAfter, copies, events.FindObstacle, Send, runtime, problem);
        _client = new(node => node == self || transport.StateOf(node).IsConnected, Send, runtime);
    }

    /// <summary>The last verification, or a later comparison that found something; null if there was none.</summary>
    public VerificationResult? Last => _last;

    /// <summary>How far the verification that this node coordinates has come, preferably an operator's; null if there is none.</summary>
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

    /// <summary>The running verification that this node began by itself, or null. The caller holds the lock.</summary>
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

    /// <inheritdoc cref="LocalComparisons.Begin"/>
    public void Begin(LogIndex index, CompareOperation operation) => _local.Begin(index, operation);

    /// <summary>Has a database compared soon, with its indexes.</summary>
    public void Suspect(string database)
    {
        lock (_lock)
        {
            _schedule.Suspect(database);
        }
    }

    /// <summary>Has the copy of a database compared soon.</summary>
    public void Replaced(string database)
    {
        lock (_lock)
        {
            _schedule.Replaced(database);
            _schedule.Demand(_runtime.Time.GetTickMs());
        }
    }

    /// <summary>Has all databases compared soon, and those that were bad with their indexes.</summary>
    public void Demand()
    {
        lock (_lock)
        {
            _schedule.Demand(_runtime.Time.GetTickMs());
        }
    }

    /// <summary>Forgets what is known about the content, because it is being replaced.</summary>
    public void Forget()
    {
        _local.Forget();
        lock (_lock)
        {
            _schedule.Doubt();
        }
    }

    /// <summary>Compares all databases and their indexes without pauses, after the operator's earlier requests.</summary>
    /// <param name="repairs">Whether nodes that differ from a majority, or have damaged files, replace their content.</param>
    /// <param name="cancellationToken">Cancels the wait, and the verification unless it has begun.</param>
    /// <exception cref="OperationCanceledException">Cancelled, or the node stops.</exception>
    public Task<VerifyAnswer> VerifyAsync(bool repairs, Caller caller, CancellationToken cancellationToken) =>
        VerifyAsync(() => PlanAll(checksIndexes: true, repairs), caller, cancellationToken);

    /// <summary>Commits an empty comparison, which shows that there is a majority and the leader accepts the caller.</summary>
    /// <returns>Null, or why that has failed.</returns>
    public async Task<Failure?> ProbeAsync(Caller caller) =>
        (await _submit(new([], ChecksIndexes: false), caller) as WriteResult.NotDone)?.Failure;

    /// <summary>Compares one database. Nodes that do not show this node's content replace theirs, unless this node's is damaged.</summary>
    /// <inheritdoc cref="VerifyAsync(bool, Caller, CancellationToken)" path="/exception"/>
    public Task<VerifyAnswer> KeepAsync(string database, Caller caller, CancellationToken cancellationToken) =>
        VerifyAsync(() => PlanOne(database) with { Kept = _self }, caller, cancellationToken);

    private async Task<VerifyAnswer> VerifyAsync(Func<VerificationPlan> plan, Caller caller, CancellationToken cancellationToken)
    {
        await _runtime.EnterAsync(_operatorTurn, Timeout.InfiniteTimeSpan, cancellationToken);
        var running = RunAsync();
        _ = running.LogFailureAsync(_logger, "A verification");
        return await running.WaitAsync(cancellationToken);

        async Task<VerifyAnswer> RunAsync()
        {
            try
            {
                var run = _requested = Create(plan(), caller);
                run.Hurry();
                return await Start(run);
            }
            finally
            {
                _requested = null;
                _operatorTurn.Release();
            }
        }
    }

    /// <summary>Processes a message about a verification.</summary>
    public void Receive(NodeId from, VerificationMessage message)
    {
        switch (message)
        {
            case ComparisonRequest request:
                _local.Answer(from, request);
                break;
            case DetailRequest request:
                _local.Answer(from, request);
                break;
            case ComparisonEnd end:
                // Closing files must not delay the connection's thread.
                _ = _runtime.Run(() => _local.End(end.Index)).LogFailureAsync(_logger, "Ending a comparison");
                break;
            case ComparisonReply reply:
                _client.Receive(from, reply);
                break;
            case DetailReply reply:
                _client.Receive(reply);
                break;
            case VerificationRequest request:
                OnRequest(from, request);
                break;
            case VerificationNotice notice:
                OnResult(VerificationCodec.DecodeResult(notice.Result.Span, _runtime.Time.GetUtcNow()));
                break;
            default:
                throw new UnreachableException(message.GetType().Name);
        }
    }

    /// <summary>Begins or requests the verifications that are due. Called every few dozen milliseconds.</summary>
    /// <param name="leader">The leader; null if this node should not ask for verifications now.</param>
    public void Sweep(NodeId? leader)
    {
        _local.Sweep();
        if (leader is null)
        {
            return;
        }

        VerificationRequest? request;
        lock (_lock)
        {
            var now = _runtime.Time.GetTickMs();
            request = _schedule.TakeRequest(now, _position.Applied);
            if (leader == _self && request is null && Scheduled is null && _schedule.TakeRegular(now))
            {
                Schedule(PlanRegular());
            }

            if (_schedule.TakeSuspect(now) is { } name)
            {
                _ = ExamineAsync(name).LogFailureAsync(_logger, "Comparing a database");
            }
        }

        if (request is not null)
        {
            Send(leader.Value, request);
        }
    }

    /// <summary>Ends the verifications that this node coordinates, now and later.</summary>
    public void Stop() => _stop.Cancel();

    public void Dispose()
    {
        Stop();
        _local.Forget();
    }

    private void Send(NodeId to, PeerMessage message)
    {
        if (to == _self)
        {
            Receive(to, (VerificationMessage)message);
        }
        else
        {
            _transport.Send(to, message);
        }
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
            Send(from, new VerificationNotice(VerificationCodec.Encode(missed)));
        }
    }

    private void OnResult(VerificationResult result)
    {
        var isOfContent =
            _local.HasContentOf(result.FirstIndex) && !(result.Database is { } file && _copies.IndexOf(file) >= result.FirstIndex);
        lock (_lock)
        {
            if (result.Database is not { } name)
            {
                isOfContent = _schedule.OnVerified(result, isOfContent, _databases.Files.Contains, _runtime.Time.GetTickMs());
                if (result.Index == _lastOfAll?.Index)
                {
                    // This node's request has crossed the result.
                    return;
                }

                _lastOfAll = result.Scope == VerificationScope.All ? result : _lastOfAll;
            }
            else
            {
                _schedule.OnCompared(name, result, isOfContent);
            }

            _last = result.Database is null || result.HasFindings ? result : _last;
        }

        _events.Finished(result, isOfContent);
    }

    private VerificationPlan PlanOne(string name) => new(VerificationScope.One, _position.Applied.Value, [name], _ => true, Repairs: true);

    private VerificationPlan PlanAll(bool checksIndexes, bool repairs) =>
        new(VerificationScope.All, _position.Applied.Value, _databases.Files, _ => checksIndexes, repairs);

    /// <summary>The caller holds the lock.</summary>
    private VerificationPlan PlanRegular()
    {
        var listedAt = _position.Applied.Value;
        var isScrubbed = _schedule.FindScrubbed(_runtime.Time.GetUtcNow());
        var names = _databases
            .FindChangedAfter(_schedule.ComparedUpTo)
            .Union(_databases.Files.Where(name => isScrubbed(name) || _schedule.Differing.Contains(name)));
        return new(VerificationScope.Changed, listedAt, [.. names.Order(_databases.Files.KeyComparer)], isScrubbed, Repairs: true);
    }

    /// <summary>The caller holds the lock.</summary>
    private void Schedule(VerificationPlan plan)
    {
        var run = Create(plan);
        _scheduled = (run, Start(run).LogFailureAsync(_logger, "A verification"));
    }

    private async Task ExamineAsync(string name)
    {
        try
        {
            await Start(Create(PlanOne(name)));
        }
        finally
        {
            lock (_lock)
            {
                _schedule.Examined(_runtime.Time.GetTickMs());
            }
        }
    }

    private VerificationRun Create(VerificationPlan plan, Caller caller = default) =>
        new(plan, _members, operation => _submit(operation, caller), _client, _local, _runtime.Time, Publish);

    private Task<VerifyAnswer> Start(VerificationRun run) => _runtime.Run(() => run.RunAsync(_databases.ByteCount, _stop.Token));

    private void Publish(VerificationResult result)
    {
        var notice = new VerificationNotice(VerificationCodec.Encode(result));
        foreach (var node in _members().Members.Select(m => m.Id).Union([_self]).OrderBy(node => node == _self))
        {
            Send(node, notice);
        }
    }
}
