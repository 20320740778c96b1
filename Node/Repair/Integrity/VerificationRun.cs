using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Database.Comparison;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Repair.Integrity;

/// <summary>The progress of a verification.</summary>
/// <param name="RowsRead">The rows that the coordinator has read.</param>
internal sealed record VerificationProgress(int DatabasesDone, int DatabasesTotal, long RowsRead);

/// <summary>
/// Coordinates one verification, as a series of comparisons. Each is a log entry that lists a few databases, for which all nodes report one
/// hash each. A database with findings is compared again alone. Only then do the nodes report its tables, and learn the result. A verdict
/// in the log may then follow.
/// </summary>
/// <param name="members">Returns the members. The members at the start of the run are compared, but the current voters decide.</param>
/// <param name="submit">Appends a comparison or a verdict to the log.</param>
internal sealed class VerificationRun(
    VerificationPlan plan,
    Func<Membership> members,
    Func<Operation, Task<WriteResult>> submit,
    Func<string, Alarm?> alarmOf,
    ComparisonClient client,
    LocalComparisons local,
    TimeProvider time,
    Action<VerificationResult> publish
)
{
    /// <summary>
    /// After each comparison, the run pauses for this multiple of the comparison's duration, so that it uses a fifth of a core and of the
    /// disk.
    /// </summary>
    private const int PauseFactor = 4;

    private static readonly TimeSpan _pauseStep = TimeSpan.FromMilliseconds(100);

    /// <summary>Enough for a new leader, or for this node to repair a database.</summary>
    private const int AttemptsMax = 3;

    private readonly NodeId[] _nodes = [.. members().Members.Select(m => m.Id)];
    private readonly long _started = time.GetTimestamp();

    // Nodes that missed a comparison, with the reason. They are not asked again, because waiting for them would take too long.
    private readonly Dictionary<NodeId, string> _leftOut = [];
    private VerificationResult? _result;
    private volatile Position _position = new(0, 0, LogIndex.Zero);
    private volatile bool _isHurried;

    /// <summary>The progress of the verification. Thread safe.</summary>
    public VerificationProgress Progress
    {
        get
        {
            var position = _position;
            return new(position.Databases, CountOf(plan.Databases), position.Rows + local.CountRows(position.Current));
        }
    }

    /// <summary>Ends the pauses between comparisons, because someone waits for the result. Thread safe.</summary>
    public void Hurry() => _isHurried = true;

    /// <summary>Runs the verification, and publishes its result.</summary>
    /// <param name="cancellationToken">Cancelled when the node stops.</param>
    public async Task<VerifyAnswer> RunAsync(Func<string, long> bytesOf, CancellationToken cancellationToken)
    {
        var pause = TimeSpan.Zero;
        foreach (var operation in plan.Split(bytesOf))
        {
            for (; pause > TimeSpan.Zero && !_isHurried; pause -= _pauseStep)
            {
                await Task.Delay(pause < _pauseStep ? pause : _pauseStep, time, cancellationToken);
            }

            var started = time.GetTimestamp();
            if (await CompareAsync(operation, cancellationToken) is { } failure)
            {
                if (_result is null)
                {
                    return new VerifyAnswer.NotDone(failure);
                }

                var report = DatabaseReport.Unchecked($"the verification ended early: {failure.Detail.TrimEnd('.')}");
                Add(ResultOf(_result.Index, new(members(), _nodes.ToDictionary(node => node, _ => report))));
                break;
            }

            pause = PauseFactor * time.GetElapsedTime(started);
            _position = _position with { Databases = _position.Databases + CountOf(operation.Databases) };
        }

        var result = _result! with
        {
            Scope = plan.Scope,
            Database = null,
            ChecksIndexes = plan.Databases.All(plan.ChecksIndexes),
            DatabaseCount = _position.Databases,
            Duration = time.GetElapsedTime(_started),
        };
        if (plan.Scope != VerificationScope.One)
        {
            publish(result);
        }

        return new VerifyAnswer.Done(result);
    }

    /// <summary>Counts the databases without the cluster's file, which operators do not see as a database.</summary>
    private static int CountOf(IReadOnlyList<string> files) => files.Count(name => name != DatabaseName.Cluster);

    /// <summary>Returns null once the databases are compared, or the reason why a log entry could not be appended.</summary>
    private async Task<Failure?> CompareAsync(CompareOperation operation, CancellationToken cancellationToken)
    {
        var written = await submit(operation).WaitAsync(cancellationToken);
        for (var attempt = 1; written is WriteResult.NotDone && _result is not null && attempt < AttemptsMax; attempt++)
        {
            written = await submit(operation).WaitAsync(cancellationToken);
        }

        if (written is not WriteResult.Done { Index: var index })
        {
            return ((WriteResult.NotDone)written).Failure;
        }

        List<string> suspects;
        VerdictOperation? verdict;
        try
        {
            _position = _position with { Current = index };
            (suspects, verdict) = await JudgeAsync(index, operation, cancellationToken);
        }
        finally
        {
            _position = _position with { Rows = _position.Rows + local.CountRows(index), Current = LogIndex.Zero };
            client.End(index, _nodes);
        }

        if (plan.Kept is not null)
        {
            // Only the operator can retry the choice of a node, so a failure must be reported as the answer.
            var refusal = verdict is RepairOperation { Keeper: not null }
                ? (await submit(verdict).WaitAsync(cancellationToken) as WriteResult.NotDone)?.Failure
                : new(
                    FailureCode.Conflict,
                    "This node's copy is damaged or could not be compared, so it was not kept. Choose another node."
                );
            _result = refusal is null ? _result : null;
            return refusal;
        }

        if (verdict is not null)
        {
            // If this fails, the leader compares the database again.
            _ = await submit(verdict).WaitAsync(cancellationToken);
        }

        if (suspects.Count > 0)
        {
            // The nodes that were left out may be back, and their reports may be needed for a verdict.
            _leftOut.Clear();
        }

        foreach (var name in suspects)
        {
            if (await CompareAsync(operation with { Databases = [name] }, cancellationToken) is { } failure)
            {
                return failure;
            }
        }

        return null;
    }

    /// <summary>Adds the results of a comparison. Returns the databases that must be compared again, and the verdict.</summary>
    private async Task<(List<string> Suspects, VerdictOperation? Verdict)> JudgeAsync(
        LogIndex index,
        CompareOperation operation,
        CancellationToken cancellationToken
    )
    {
        var started = time.GetTimestamp();
        NodeId[] asked = [.. _nodes.Where(node => !_leftOut.ContainsKey(node))];
        Dictionary<NodeId, IReadOnlyList<DatabaseReport>> reports = [];
        foreach (var (node, reply) in await client.GatherAsync(index, operation, asked, HasVerdictOnSource, cancellationToken))
        {
            if (reply.Problem is { } problem)
            {
                _leftOut[node] = problem;
            }
            else
            {
                reports[node] = VerificationCodec.DecodeReports(reply.Reports.Span);
            }
        }

        // Even without databases, the result shows which nodes took part.
        Add(ResultOf(index, Tally(_ => new(Hash: 0))));
        List<string> suspects = [];
        VerdictOperation? verdict = null;
        foreach (var (position, name) in operation.Databases.Index())
        {
            var tally = Tally(node => reports[node][position], alarmOf(name));
            var result = ResultOf(index, tally) with { Database = name, ChecksIndexes = operation.ChecksIndexes };
            if (operation.Databases.Count == 1)
            {
                verdict =
                    tally.IsKept ? new RepairOperation(name, index.Value) { Keeper = plan.Kept!.Value.LogId }
                    : plan.Repairs ? tally.Judge(name, index)
                    : null;
                result = result with { Differences = FindDifferences(name, tally, node => reports[node][position].Tables) };
                publish(result with { Duration = time.GetElapsedTime(started), NeedsVerdict = verdict is not null });
            }
            else if (tally.HasFindings || alarmOf(name) is not null)
            {
                // A wrong checksum starts a repair at once, so the next comparison may no longer see the damaged file.
                suspects.Add(name);
                if (!result.Nodes.Any(node => node.Health == ComparisonVerdict.Damaged))
                {
                    continue;
                }
            }

            if (!plan.IgnoresLost || tally.Reference is not null)
            {
                Add(result);
            }
        }

        return (suspects, verdict);

        ComparisonTally Tally(Func<NodeId, DatabaseReport> reportOf, Alarm? alarm = null) =>
            new(
                members(),
                _nodes.ToDictionary(
                    node => node,
                    node => _leftOut.TryGetValue(node, out var why) ? DatabaseReport.Unchecked(why) : reportOf(node)
                ),
                plan.Kept?.Node,
                alarm
            );
    }

    /// <summary>
    /// Whether a majority has decided on the file of the <see cref="VerificationPlan.Source"/>, so that a frozen node causes no delay.
    /// </summary>
    private bool HasVerdictOnSource(Dictionary<NodeId, ComparisonReply> replies)
    {
        if (plan.Source is not { } source || replies.GetValueOrDefault(source)?.Stage != ComparisonStage.Done)
        {
            return false;
        }

        var reports = replies
            .Where(reply => reply.Value.Stage == ComparisonStage.Done)
            .ToDictionary(reply => reply.Key, reply => VerificationCodec.DecodeReports(reply.Value.Reports.Span)[0]);
        return new ComparisonTally(members(), reports).Healthy.Count > 0;
    }

    /// <summary>Finds the tables that differ, as far as the nodes have reported their digests.</summary>
    private static List<TableDifference> FindDifferences(
        string database,
        ComparisonTally tally,
        Func<NodeId, ReadOnlyMemory<byte>> tablesOf
    )
    {
        if (tally is not { Differing.Count: > 0, Reference: { } reference })
        {
            return [];
        }

        var tables = tally
            .Differing.Prepend(reference)
            .Where(node => !tablesOf(node).IsEmpty)
            .ToDictionary(node => node, node => ContentCodec.DecodeTables(tablesOf(node).Span));
        return tables.ContainsKey(reference) && tables.Count > 1
            ? [.. new TableComparison(database, reference, tables).FindDifferences()]
            : [new(database, PinnedDatabase.SchemaName, tally.Differing, "the tables that differ could not be determined")];
    }

    private VerificationResult ResultOf(LogIndex index, ComparisonTally tally) =>
        new(index, time.GetUtcNow(), TimeSpan.Zero, plan.Repairs, tally.Outcome, tally.Verdicts, [])
        {
            FirstIndex = index,
            ListedAt = plan.ListedAt,
        };

    private void Add(VerificationResult next) => _result = _result?.Merge(next) ?? next;

    /// <param name="Databases">The databases that were compared.</param>
    /// <param name="Rows">The rows that this node read for them.</param>
    /// <param name="Current">The entry of the comparison in progress; zero if there is none.</param>
    private sealed record Position(int Databases, long Rows, LogIndex Current);
}
