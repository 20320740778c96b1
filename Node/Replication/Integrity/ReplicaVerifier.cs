using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Comparison;
using DistDb.Node.Raft;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Integrity;

/// <summary>
/// Compares this node's content with its peers'. A log entry defines the state to compare: the write loop takes a read snapshot there
/// (<see cref="Begin"/>), and the rest happens concurrently. Each node reads all its data, sends a digest to all others, and judges by
/// itself. If there are differences, one node (all nodes agree on which) requests the rows from the others and reports the keys that
/// differ. Thread safe.
/// <para>A node knows its own result as soon as a majority of the voters has the same digest. The overall result waits for all connected
/// nodes.</para>
/// </summary>
internal sealed class ReplicaVerifier(
    NodeId self,
    DatabaseSet databases,
    Func<Membership> members,
    Func<NodeId, bool> isReachable,
    Action<NodeId, PeerMessage> send
) : IDisposable
{
    /// <summary>Maximum number of rows that are listed to find differing keys: a few megabytes.</summary>
    private const int ListedRowsMax = 100_000;

    /// <summary>
    /// Maximum number of concurrent verifications. Each one holds a read snapshot, which prevents SQLite from resetting its write-ahead
    /// log.
    /// </summary>
    private const int PinsMax = 8;

    /// <summary>Number of verifications to remember, so that slower peers still get an answer.</summary>
    private const int RoundsMax = 16;

    /// <summary>Maximum size of a report, which must fit into one message. Enough for some ten thousand tables.</summary>
    private const int ReportBytesMax = 32 << 20;

    /// <summary>How long to wait for a peer that is not connected, because it may be reconnecting.</summary>
    private const long UnreachableTimeoutMs = 1000;

    /// <summary>How long to keep a read snapshot for slower peers.</summary>
    private const long ReportTimeoutMs = 60_000;

    private const long KeysTimeoutMs = 5000;
    private const long ResendMs = 500;

    private static readonly TimeSpan _pollInterval = TimeSpan.FromMilliseconds(100);

    private readonly Lock _lock = new();
    private readonly SortedDictionary<long, VerificationRound> _rounds = [];
    private readonly List<Task> _running = [];
    private readonly SemaphoreSlim _digestTurn = new(1);
    private CancellationTokenSource _stop = new();
    private volatile bool _isVerified;
    private VerificationResult? _last;
    private bool _isDisposed;
    private long _lastBegunAtMs = Environment.TickCount64;

    /// <summary>Called when this node's content is the same as on a majority.</summary>
    public Action Verified { get; init; } = () => { };

    /// <summary>
    /// Called with the reason when this node's content differs from a majority's and must be replaced. The content is still being read.
    /// </summary>
    public Action<string> RepairNeeded { get; init; } = _ => { };

    /// <summary>
    /// Called when a verification has finished and its content is no longer read. The text says why this node must be repaired, or is null.
    /// </summary>
    public Action<VerificationResult, string?> Finished { get; init; } = (_, _) => { };

    /// <summary>Called with problems that an operator should know about.</summary>
    public Action<string> Problem { get; init; } = _ => { };

    /// <summary>The last finished verification, or null.</summary>
    public VerificationResult? Last => Volatile.Read(ref _last);

    /// <summary>Whether this node's content was the same as on a majority, since its start or since <see cref="Invalidate"/>.</summary>
    public bool IsVerified => _isVerified;

    /// <summary>
    /// Whether the newest verification is in progress here. Older ones from the log do not count: they may wait for nodes that have
    /// forgotten them.
    /// </summary>
    public bool IsBusy
    {
        get
        {
            lock (_lock)
            {
                return _rounds.Count > 0 && _rounds.Values.Last().IsUnderWay;
            }
        }
    }

    /// <summary>When the last verification began, or this node started.</summary>
    public long LastBegunAtMs => Interlocked.Read(ref _lastBegunAtMs);

    /// <summary>The content must be verified (again).</summary>
    public void Invalidate() => _isVerified = false;

    /// <summary>
    /// Releases all read snapshots, because the content is about to be replaced. Returns when the content is no longer read.
    /// </summary>
    public void ReleaseSnapshots()
    {
        Task[] running;
        CancellationTokenSource stopped;
        lock (_lock)
        {
            (stopped, _stop) = (_stop, new());
            running = [.. _running];
        }

        stopped.Cancel();
        Task.WaitAll(running);
        stopped.Dispose();

        // A verification may have finished at this moment.
        Invalidate();
    }

    /// <summary>Starts a verification at the entry that was just applied. Called by the write loop between two entries.</summary>
    /// <exception cref="DatabaseTamperedException">A database file was replaced by another one.</exception>
    /// <exception cref="StorageFailedException">The file is damaged.</exception>
    public void Begin(LogIndex index, VerifyOperation operation)
    {
        lock (_lock)
        {
            if (Find(index) is not { } round)
            {
                // An old entry of the log, which the other nodes no longer compare.
                return;
            }

            if (_rounds.Values.Count(r => r.Pin is not null) < PinsMax)
            {
                try
                {
                    round.Pin = databases.Pin();
                }
                catch (StorageFailedException e) when (!e.IsDamage)
                {
                    Problem($"The data at entry {index} cannot be compared with other nodes: {e.Message}");
                }
            }

            round.Repairs = operation.Repairs;
            round.Members = members();
            round.BegunAtMs = Environment.TickCount64;
            Interlocked.Exchange(ref _lastBegunAtMs, round.BegunAtMs.Value);
            var token = _stop.Token;
            RunApart(index, () => RunAsync(round, token));
        }
    }

    /// <summary>Waits for the result of the verification at an entry.</summary>
    /// <exception cref="OperationCanceledException">The token was cancelled, or this node's content was replaced.</exception>
    public Task<VerificationResult> WaitForAsync(LogIndex index, CancellationToken cancellationToken)
    {
        lock (_lock)
        {
            return Find(index)?.Completion.Task.WaitAsync(cancellationToken) ?? Task.FromCanceled<VerificationResult>(new(canceled: true));
        }
    }

    /// <summary>Processes a peer's message about a verification.</summary>
    public void Receive(NodeId from, PeerMessage message)
    {
        switch (message)
        {
            case VerifyReport report:
                TakeReport(from, report);
                break;
            case VerifyKeysRequest request:
                AnswerKeys(from, request);
                break;
            case VerifyKeys keys:
                Take(keys.Index, round => round.Keys[(from, keys.Database, keys.Table)] = ContentCodec.DecodeKeys(keys.Keys.Span));
                break;
            case VerifyFindings findings:
                Take(findings.Index, round => round.Findings = VerificationCodec.Decode(findings.Differences.Span));
                break;
            default:
                throw new System.Diagnostics.UnreachableException(message.GetType().Name);
        }
    }

    public void Dispose()
    {
        lock (_lock)
        {
            if (_isDisposed)
            {
                return;
            }

            _isDisposed = true;
        }

        ReleaseSnapshots();
        lock (_lock)
        {
            foreach (var round in _rounds.Values)
            {
                round.Dispose();
            }

            _rounds.Clear();
        }

        _digestTurn.Dispose();
        _stop.Dispose();
    }

    /// <summary>The round of an index, created if necessary; null if it ended long ago. The caller holds the lock.</summary>
    private VerificationRound? Find(LogIndex index)
    {
        if (_rounds.TryGetValue(index.Value, out var known))
        {
            return known;
        }

        while (_rounds.Count >= RoundsMax && _rounds.Values.FirstOrDefault(r => !r.IsUnderWay) is { } oldest)
        {
            if (oldest.Index > index)
            {
                return null;
            }

            oldest.Completion.TrySetCanceled();
            _rounds.Remove(oldest.Index.Value);
        }

        return _rounds[index.Value] = new(index);
    }

    private void Take(LogIndex index, Action<VerificationRound> take)
    {
        lock (_lock)
        {
            if (Find(index) is { } round)
            {
                take(round);
                round.Changed.Release();
            }
        }
    }

    private void TakeReport(NodeId from, VerifyReport report)
    {
        ReadOnlyMemory<byte>? own = null;
        var isVerified = false;
        Take(report.Index, round =>
        {
            round.Reports[from] = ContentCodec.DecodeDigests(report.Digests.Span);
            own = round.OwnReport;

            // A peer with a large database may take longer than this node waited.
            isVerified =
                own is not null
                && round.Completion.Task.IsCompleted
                && new VerificationTally(
                    round.Members,
                    new Dictionary<NodeId, IReadOnlyList<DatabaseDigest>>(round.Reports)
                ).Healthy.Contains(self);
        });
        if (isVerified)
        {
            BecomeVerified();
        }

        if (report.WantsAnswer && own is { } digests)
        {
            send(from, new VerifyReport(report.Index, WantsAnswer: false, digests));
        }
    }

    private void AnswerKeys(NodeId from, VerifyKeysRequest request)
    {
        lock (_lock)
        {
            if (_rounds.TryGetValue(request.Index.Value, out var round) && round.Pin is not null)
            {
                var token = _stop.Token;
                RunApart(request.Index, async () =>
                {
                    var buckets = request.Buckets.ToArray().Select(b => (int)b).ToHashSet();
                    if (await ListAsync(round, request.Database, request.Table, buckets, token).ConfigureAwait(false) is { } keys)
                    {
                        send(from, new VerifyKeys(request.Index, request.Database, request.Table, ContentCodec.Encode(keys)));
                    }
                });
            }
        }
    }

    /// <summary>
    /// Runs work concurrently with the write loop. An error affects only the verification, so it is logged and the node continues. The
    /// caller holds the lock.
    /// </summary>
    private void RunApart(LogIndex index, Func<Task> work)
    {
        _running.RemoveAll(t => t.IsCompleted);
        _running.Add(
            Task.Run(
                async () =>
                {
                    try
                    {
                        await work().ConfigureAwait(false);
                    }
                    catch (Exception e)
                    {
                        var isExpected = e is StorageFailedException or DatabaseTamperedException or InvalidDataException;
                        Problem(
                            $"The verification at entry {index} failed on this node: {(isExpected ? e.Message : $"internal error, {e}")}"
                        );
                    }
                },
                CancellationToken.None
            )
        );
    }

    private async Task RunAsync(VerificationRound round, CancellationToken cancellationToken)
    {
        try
        {
            await DigestAsync(round, cancellationToken).ConfigureAwait(false);
            var tally = await GatherAsync(round, cancellationToken).ConfigureAwait(false);
            var differences = tally.FindDifferences();
            if (differences.Count > 0)
            {
                differences = await FindKeysAsync(round, tally, differences, cancellationToken).ConfigureAwait(false);
            }

            await UnpinAsync(round).ConfigureAwait(false);
            Finish(round, tally, differences);
        }
        catch (OperationCanceledException)
        {
            // The content is replaced, or the node stops.
        }
        finally
        {
            // Complete the round in every case, or waiting clients would hang and no other verification could start.
            try
            {
                await UnpinAsync(round).ConfigureAwait(false);
            }
            finally
            {
                round.Completion.TrySetCanceled(CancellationToken.None);
            }
        }
    }

    /// <summary>Reads all content and sends its digest to all nodes.</summary>
    private async Task DigestAsync(VerificationRound round, CancellationToken cancellationToken)
    {
        if (round.Pin is not { } pin)
        {
            return;
        }

        IReadOnlyList<DatabaseDigest> digests;
        await _digestTurn.WaitAsync(cancellationToken).ConfigureAwait(false);
        await round.PinTurn.WaitAsync(CancellationToken.None).ConfigureAwait(false);
        try
        {
            digests = pin.Digest(cancellationToken);
        }
        finally
        {
            round.PinTurn.Release();
            _digestTurn.Release();
        }

        foreach (var digest in digests.Where(d => d.IsCheckIncomplete))
        {
            Problem(
                $"The integrity check of the database \"{digest.Database}\" ended early, because a generated column or an indexed "
                    + "expression fails or is too slow. Its rows are still compared. Simplify the expression, so that indexes are checked."
            );
        }

        var report = ContentCodec.Encode(digests);
        if (report.Length > ReportBytesMax)
        {
            Problem($"The data at entry {round.Index} cannot be compared with other nodes: there are too many tables.");
            return;
        }

        lock (_lock)
        {
            round.Reports[self] = digests;
            round.OwnReport = report;
            round.OwnReportAtMs = Environment.TickCount64;
        }

        SendReport(round, report);
    }

    private void SendReport(VerificationRound round, ReadOnlyMemory<byte> report, bool onlyWhereMissing = false)
    {
        foreach (var peer in round.Members.Members.Select(m => m.Id).Where(m => m != self))
        {
            bool isMissing;
            lock (_lock)
            {
                isMissing = !round.Reports.ContainsKey(peer);
            }

            if (isMissing || !onlyWhereMissing)
            {
                send(peer, new VerifyReport(round.Index, WantsAnswer: isMissing, report));
            }
        }
    }

    /// <summary>Waits for the reports of all connected nodes.</summary>
    private async Task<VerificationTally> GatherAsync(VerificationRound round, CancellationToken cancellationToken)
    {
        var isVerdictKnown = false;
        var sentAt = Environment.TickCount64;
        while (true)
        {
            VerificationTally tally;
            bool isComplete;
            lock (_lock)
            {
                tally = new(round.Members, new Dictionary<NodeId, IReadOnlyList<DatabaseDigest>>(round.Reports));
                isComplete = IsComplete(round);
            }

            if (!isVerdictKnown && round.OwnReport is not null && (tally.Healthy.Count > 0 || isComplete))
            {
                isVerdictKnown = true;
                TakeOwnVerdict(round, tally);
            }

            if (isComplete)
            {
                return tally;
            }

            await round.Changed.WaitAsync(_pollInterval, cancellationToken).ConfigureAwait(false);
            if (round.OwnReport is { } report && Environment.TickCount64 - sentAt > ResendMs)
            {
                sentAt = Environment.TickCount64;
                SendReport(round, report, onlyWhereMissing: true);
            }
        }
    }

    private bool IsComplete(VerificationRound round)
    {
        var now = Environment.TickCount64;
        var begun = round.BegunAtMs!.Value;
        return now - Math.Max(begun, round.OwnReportAtMs) > ReportTimeoutMs
            || round.Members.Members.All(m =>
                m.Id == self || round.Reports.ContainsKey(m.Id) || (now - begun > UnreachableTimeoutMs && !isReachable(m.Id))
            );
    }

    private void TakeOwnVerdict(VerificationRound round, VerificationTally tally)
    {
        if (tally.Healthy.Contains(self))
        {
            BecomeVerified();
        }
        else if (WhyUnhealthy(round, tally, []) is { } reason)
        {
            Invalidate();
            if (round.Repairs)
            {
                RepairNeeded(reason);
            }
        }
    }

    private void BecomeVerified()
    {
        _isVerified = true;
        Verified();
    }

    /// <summary>Why this node must be repaired; null if it need not, or if there is no majority.</summary>
    private string? WhyUnhealthy(VerificationRound round, VerificationTally tally, IReadOnlyList<TableDifference> differences)
    {
        var verdict = tally.VerdictOf(self);
        var where = string.Join(
            ", ",
            differences
                .Where(d => d.Nodes.Contains(self))
                .Select(d =>
                    d.Keys.Count == 0 ? $"table {d.Table} ({d.Detail})" : $"table {d.Table} ({d.Detail}; {string.Join("; ", d.Keys)})"
                )
        );
        var tail = where.Length == 0 ? "." : $": {where}.";
        return verdict.Health switch
        {
            NodeHealth.Differs => $"At entry {round.Index} this node's data differs from the majority ({Names(tally.Healthy)}){tail}",

            // A single node has no healthy peer. The caller decides what to do.
            NodeHealth.Damaged when tally.Healthy.Count > 0 || round.Members.Members.Count == 1 =>
                $"At entry {round.Index} SQLite found this node's database file damaged ({verdict.Damage}){tail}",
            _ => null,
        };
    }

    /// <summary>Nodes as text, such as <c>nodes 1 and 2</c>.</summary>
    internal static string Names(IReadOnlyList<NodeId> nodes) =>
        nodes.Count == 1 ? $"node {nodes[0]}" : $"nodes {string.Join(", ", nodes.SkipLast(1))} and {nodes[^1]}";

    /// <summary>Finds the rows that differ, or receives them from the node that does this for all.</summary>
    private async Task<List<TableDifference>> FindKeysAsync(
        VerificationRound round,
        VerificationTally tally,
        List<TableDifference> differences,
        CancellationToken cancellationToken
    )
    {
        var deadline = Deadline.After(TimeSpan.FromMilliseconds(KeysTimeoutMs));
        if (tally.Reference != self)
        {
            // A little longer than that node waits itself.
            var timeout = deadline.Plus(TimeSpan.FromMilliseconds(ResendMs));
            await WaitAsync(round, () => round.Findings is not null, timeout, cancellationToken).ConfigureAwait(false);
            lock (_lock)
            {
                return round.Findings is { } findings ? [.. findings] : differences;
            }
        }

        List<TableDifference> found = [];
        foreach (var difference in differences)
        {
            found.Add(
                difference with
                {
                    Keys = await FindKeysAsync(round, tally, difference, deadline, cancellationToken).ConfigureAwait(false),
                }
            );
        }

        var message = new VerifyFindings(round.Index, VerificationCodec.Encode(found));
        foreach (var peer in round.Members.Members.Select(m => m.Id).Where(m => m != self))
        {
            send(peer, message);
        }

        return found;
    }

    private async Task<IReadOnlyList<string>> FindKeysAsync(
        VerificationRound round,
        VerificationTally tally,
        TableDifference difference,
        Deadline deadline,
        CancellationToken cancellationToken
    )
    {
        var buckets = tally.DifferingBuckets(difference);
        if (buckets.Count == 0)
        {
            return [];
        }

        NodeId[] asked = [.. difference.Nodes.Where(n => tally.Has(n, difference))];
        var request = new VerifyKeysRequest(round.Index, difference.Database, difference.Table, buckets.Select(b => (byte)b).ToArray());
        if (await ListAsync(round, difference.Database, difference.Table, buckets, cancellationToken).ConfigureAwait(false) is not { } own)
        {
            return [];
        }

        var missing = asked;
        while (missing.Length > 0 && !deadline.HasPassed)
        {
            // Repeated, because messages may be lost.
            foreach (var node in missing)
            {
                send(node, request);
            }

            await WaitAsync(
                    round,
                    () =>
                        (missing = [.. asked.Where(n => !round.Keys.ContainsKey((n, difference.Database, difference.Table)))]).Length == 0,
                    deadline.Earlier(Deadline.After(TimeSpan.FromMilliseconds(ResendMs))),
                    cancellationToken
                )
                .ConfigureAwait(false);
        }

        lock (_lock)
        {
            return
            [
                .. asked
                    .Select(n => round.Keys.GetValueOrDefault((n, difference.Database, difference.Table)))
                    .OfType<RowKeyList>()
                    .SelectMany(its => KeyComparison.FirstDiffering(own, its, VerificationResult.KeysMax))
                    .Distinct()
                    .Take(VerificationResult.KeysMax),
            ];
        }
    }

    private async Task WaitAsync(VerificationRound round, Func<bool> condition, Deadline deadline, CancellationToken cancellationToken)
    {
        while (!deadline.HasPassed)
        {
            lock (_lock)
            {
                if (condition())
                {
                    return;
                }
            }

            await round.Changed.WaitAsync(_pollInterval, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>This node's rows of a table; null if the read snapshot was released.</summary>
    private static async Task<RowKeyList?> ListAsync(
        VerificationRound round,
        string database,
        string table,
        IReadOnlySet<int> buckets,
        CancellationToken cancellationToken
    )
    {
        try
        {
            await round.PinTurn.WaitAsync(cancellationToken).ConfigureAwait(false);
            try
            {
                return round
                    .Pin?.Databases.FirstOrDefault(d => d.Name == database)
                    ?.ListKeys(table, buckets, ListedRowsMax, cancellationToken);
            }
            finally
            {
                round.PinTurn.Release();
            }
        }
        catch (Exception e) when (e is OperationCanceledException or StorageFailedException)
        {
            // The requesting node continues without the keys.
            return null;
        }
    }

    private static async Task UnpinAsync(VerificationRound round)
    {
        await round.PinTurn.WaitAsync().ConfigureAwait(false);
        round.Pin?.Dispose();
        round.Pin = null;
        round.PinTurn.Release();
    }

    private void Finish(VerificationRound round, VerificationTally tally, List<TableDifference> differences)
    {
        var result = new VerificationResult(
            round.Index,
            DateTimeOffset.UtcNow,
            TimeSpan.FromMilliseconds(Environment.TickCount64 - round.BegunAtMs!.Value),
            round.Repairs,
            tally.Outcome,
            [.. round.Members.Members.Select(m => tally.VerdictOf(m.Id))],
            differences
        );
        Volatile.Write(ref _last, result);
        round.Completion.TrySetResult(result);
        Finished(result, round.Repairs ? WhyUnhealthy(round, tally, differences) : null);
    }
}
