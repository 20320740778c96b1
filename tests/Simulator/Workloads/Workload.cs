using DistDb.Data.Core;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Engine.Native;
using DistDb.Node.Lanes.Transactions;
using DistDb.Node.Requests.Offline;
using DistDb.Tests.Checkers.Linearizability;
using DistDb.Tests.Support;

namespace DistDb.Tests.Simulator.Workloads;

/// <summary>Some clients of a <see cref="Simulation"/>, and the check of what they have seen.</summary>
internal abstract class Workload(RandomCluster cluster)
{
    private readonly Stack<Session> _idleSessions = [];

    /// <summary>The statements that create its tables in each of its <see cref="Databases"/>.</summary>
    public virtual IReadOnlyList<string> Schema => [];

    /// <summary>Where it needs its tables. A deferred foreign key rules out early answers, so it must not be in all databases.</summary>
    public virtual IReadOnlyList<string> Databases => RandomCluster.Databases;

    /// <summary>The further errors of interactive transactions. A node with an empty folder does not know the database at first.</summary>
    protected static FailureCode[] TransactionErrors { get; } =
    [FailureCode.Busy, FailureCode.TransactionLost, FailureCode.TransactionTimeout, FailureCode.NoSuchDatabase];

    protected RandomCluster Cluster => cluster;

    protected Random Random => cluster.Random;

    /// <summary>The time for histories.</summary>
    protected long Now => cluster.Loop.Now.Ticks;

    /// <summary>Starts the clients. They end soon after the token is cancelled, and may throw a <see cref="FindingException"/>.</summary>
    public abstract IEnumerable<Task> Start(CancellationToken stop);

    /// <summary>Checks the histories against the data, when the clients have ended and the cluster is healthy.</summary>
    /// <exception cref="FindingException">A promise was broken.</exception>
    public virtual Task CheckAsync() => Task.CompletedTask;

    /// <summary>What a client knows about a write from its result, which is null if there was no answer.</summary>
    protected static Outcome OutcomeOf(WriteResult? result) =>
        result switch
        {
            WriteResult.Done => Outcome.Done,
            WriteResult.NotDone { Failure.Code: not FailureCode.OutcomeUnknown } => Outcome.NotDone,
            _ => Outcome.Unknown,
        };

    /// <exception cref="FindingException">The promise is broken.</exception>
    protected static void Require(bool isKept, string finding)
    {
        if (!isKept)
        {
            throw new FindingException(finding);
        }
    }

    /// <summary>An acknowledged write must be there once, a refused one never, and any other at most once.</summary>
    /// <exception cref="FindingException">It is not.</exception>
    protected static void RequireCount(Outcome outcome, long count, string write) =>
        Require(
            (outcome, count) is (Outcome.Done, 1) or (Outcome.NotDone, 0) or (Outcome.Unknown, <= 1),
            $"The write of {write} was answered as {outcome}, but is there {count} times."
        );

    /// <summary>Requires that the times of transactions, in the order of their commits, go back at most once for each reset.</summary>
    protected void RequireTimeOrder(List<(long Number, double Time)> commits)
    {
        long[] earlier = [.. commits.Skip(1).Where((commit, i) => commit.Time < commits[i].Time).Select(commit => commit.Number)];
        Require(earlier.Length <= Cluster.TimeResetCount, $"The time goes back at the transactions {string.Join(", ", earlier)}.");
    }

    /// <summary>Runs a client that repeats a step, with random pauses of up to some seconds.</summary>
    protected async Task RepeatAsync(Func<Task> step, double pauseSecondsMax, CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            await step();
            await cluster.RestAsync(pauseSecondsMax);
        }
    }

    /// <summary>Runs a transaction of one statement on a process.</summary>
    /// <param name="process">The process.</param>
    /// <param name="options">The transaction.</param>
    /// <param name="sql">The statement.</param>
    /// <param name="beforeCommit">What happens between the statement and the commit; null for nothing.</param>
    /// <returns>The commit's index with the statement's result, or the first error; null if the process was killed.</returns>
    protected Task<WriteResult?> TransactAsync(
        SimulatedProcess process,
        TransactionOptions options,
        string sql,
        Func<Task>? beforeCommit = null
    ) =>
        process.RequestAsync(async node =>
        {
            var limit = cluster.RequestTimeout;
            using var transaction = node.Transactions.Open(options, out var refusal);
            var step = (refusal ?? await transaction!.BeginAsync(limit, default)) is { } failure
                ? new(null, failure)
                : await transaction!.RunAsync(RandomCluster.Sql(sql), limit, default);
            if (step.Failure is not null)
            {
                return new WriteResult.NotDone(step.Failure);
            }

            // A process ends only after its requests, so this one must not wait for other nodes then.
            for (var work = beforeCommit?.Invoke(); work is { IsCompleted: false } && process.IsRunning; )
            {
                await Task.WhenAny(work, cluster.PauseAsync(0.05));
            }

            var result = await transaction!.CommitAsync(limit, default);
            return result is WriteResult.Done done ? done with { Results = [step.Result!] } : result;
        });

    /// <summary>Does something while a transaction is open, which then must not commit.</summary>
    /// <param name="process">The transaction's process.</param>
    /// <param name="options">The transaction.</param>
    /// <param name="sql">Its write.</param>
    /// <param name="end">Ends its token or its database, and returns whether that was acknowledged. It is called once.</param>
    /// <returns>The result of <paramref name="end"/>.</returns>
    protected async Task<bool> OutliveAsync(SimulatedProcess process, TransactionOptions options, string sql, Func<Task<bool>> end)
    {
        Task<bool>? ending = null;

        // With the write lock, it must soon make way for other writers.
        options = Random.Pick(
            options with
            {
                Mode = TransactionMode.Concurrent,
            },
            options with
            {
                Mode = TransactionMode.Immediate,
                Duration = TimeSpan.FromMilliseconds(200),
            }
        );
        var result = await TransactAsync(process, options, sql, () => ending = end());
        var hasEnded = await (ending ?? end());
        Require(
            !hasEnded || !process.IsRunning || result is not WriteResult.Done,
            $"{sql} was committed after the end of its token or database."
        );
        return hasEnded;
    }

    /// <summary>
    /// Whether an offline write is a conflict through no fault of its own. An operator may have cancelled its submission. That may
    /// also have hit an injected bug, whose code the outbox does not store, or a damaged file for which no majority had a better one yet.
    /// </summary>
    protected bool IsAccidental(OfflineWrite write) =>
        write.Conflict!.Failure is var failure
        && (
            failure.Code == FailureCode.Cancelled
            || failure.Detail == InternalErrors.Failure.Detail
            || (failure.SqliteCode == CountedVfs.WrongChecksum && cluster.HasDamagedFiles)
        );

    /// <summary>The operator retries or discards the conflicts of a database on a random node.</summary>
    /// <param name="database">The database.</param>
    /// <param name="retries">Checks a conflict, and returns whether to retry it.</param>
    protected async Task ResolveConflictsAsync(string database, Func<OfflineWrite, bool> retries) =>
        ResolveConflicts((await cluster.DrawProcessAsync()).Node!.Offline.Outbox, database, retries);

    /// <summary>Resolves conflicts until no node has an offline write of a database.</summary>
    /// <inheritdoc cref="ResolveConflictsAsync" path="/param"/>
    protected async Task EmptyOutboxesAsync(string database, Func<OfflineWrite, bool> retries)
    {
        while (cluster.Running.Any(node => OfflineWritesOf(node.Offline.Outbox, database).Any()))
        {
            // Hundreds of writes may wait behind a conflict, and become conflicts one after the other.
            cluster.Running.ToList().ForEach(node => ResolveConflicts(node.Offline.Outbox, database, retries));
            await cluster.PauseAsync(0.1);
        }
    }

    /// <summary>Sends a write to a random node. With an idempotency key, it is repeated a few times while its outcome is unknown.</summary>
    /// <param name="write">The write.</param>
    /// <param name="expected">The errors that it may get besides the usual ones.</param>
    /// <returns>Null if the outcome is unknown.</returns>
    protected async Task<WriteResult?> SendAsync(WriteCommand write, params FailureCode[] expected)
    {
        var result = await cluster.WriteAsync(await cluster.DrawProcessAsync(), write, expected);
        if (OutcomeOf(result) != Outcome.Unknown)
        {
            return result;
        }

        // If a repetition is refused, the first attempt may still have been executed.
        for (var count = 0; count < 5 && write.IdempotencyKey is not null; count++)
        {
            await cluster.PauseAsync(0.5);
            if (await cluster.WriteAsync(await cluster.DrawProcessAsync(), write, expected) is WriteResult.Done done)
            {
                cluster.Count(done.IsDuplicate ? "repeated write, recognized" : "repeated write, executed");
                return done;
            }
        }

        return null;
    }

    /// <summary>Like <see cref="SendAsync"/>, with a new idempotency key. All such writes of a workload go to one database.</summary>
    protected Task<WriteResult?> SendWithKeyAsync(WriteCommand write, params FailureCode[] expected) =>
        Random.Next(3) == 0
            ? SendAsync(write with { IdempotencyKey = $"key-{cluster.NextNumber()}" }, expected)
            : SendNumberedAsync(write, expected);

    /// <summary>Sends the next write of a session. Copies of its earlier writes arrive at the same time, or afterwards.</summary>
    private async Task<WriteResult?> SendNumberedAsync(WriteCommand write, FailureCode[] expected)
    {
        var session = _idleSessions.TryPop(out var idle) ? idle : new(new($"{cluster.NextNumber():x32}"));
        write = write with { IdempotencyKey = new NumberedId(session.Id, cluster.NextNumber()).ToString() };

        // An abandoned write may still be executed, but only once.
        var racing = session.Abandoned is { } abandoned ? SendCopyAsync(abandoned) : Task.FromResult<WriteResult?>(null);
        var sent = SendAsync(write, expected);
        await Task.WhenAll(racing, sent);
        var result = await sent;
        if (result is WriteResult.Done && session.Earlier.Count > 0 && (session.Abandoned is not null || Random.Next(5) == 0))
        {
            var late = session.Abandoned ?? Random.Pick(session.Earlier);
            var answer = await SendCopyAsync(late);
            Require(answer is not WriteResult.Done, $"The write {late.IdempotencyKey} has succeeded after {write.IdempotencyKey}.");
            cluster.Count($"late copy of a numbered write: {(answer as WriteResult.NotDone)?.Failure.Code.ToString() ?? "no answer"}");
        }

        session.Earlier.Add(write);
        session.Abandoned = OutcomeOf(result) == Outcome.Unknown ? write : null;
        _idleSessions.Push(session);
        return result;

        async Task<WriteResult?> SendCopyAsync(WriteCommand copy) =>
            await cluster.WriteAsync(await cluster.DrawProcessAsync(), copy, [.. expected, FailureCode.Conflict]);
    }

    private static void ResolveConflicts(Outbox outbox, string database, Func<OfflineWrite, bool> retries)
    {
        foreach (var write in OfflineWritesOf(outbox, database).Where(write => write.Conflict is not null))
        {
            _ =
                !TokenWorkload.IsAbuse(write) && retries(write)
                    ? outbox.Retry(database, write.Id, retried => retried)
                    : outbox.Discard(database, write.Id, withOrphans: true);
        }
    }

    /// <summary>The waiting writes and conflicts of a database, in their order.</summary>
    protected static IEnumerable<OfflineWrite> OfflineWritesOf(Outbox outbox, string database) =>
        outbox.List(name => name == database, withOrphans: true).SelectMany(queue => queue.Writes);

    /// <summary>A session of <see cref="NumberedId"/>s.</summary>
    private sealed class Session(Guid id)
    {
        public Guid Id { get; } = id;

        public List<WriteCommand> Earlier { get; } = [];

        /// <summary>The last write, if its outcome is unknown.</summary>
        public WriteCommand? Abandoned { get; set; }
    }
}
