using System.Collections.Concurrent;
using System.Security.Cryptography;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Statements;
using DistDb.Node.Database.Writes;
using DistDb.Node.Raft;
using DistDb.Node.Replication.Integrity;
using DistDb.Node.Replication.Writes;
using DistDb.Node.Transport;

namespace DistDb.Node.Replication.Transactions;

/// <summary>
/// The interactive transactions of all clients, at the leader (docs/adr/0018). It executes their statements between two batches, in the
/// order of arrival and during the transaction's turn for its database (<see cref="WriteQueue"/>), and ends transactions that take too
/// long. A commit is queued like any other write and receives the statements here. Transactions end with the leader's term. Used on the
/// write loop's thread, except for <see cref="Receive"/>.
/// </summary>
/// <param name="send">Sends a response to a node.</param>
internal sealed class TransactionManager(
    DatabaseSet databases,
    WriteQueue queue,
    TransactionLimits limits,
    TimeProvider time,
    Action<NodeId, TransactionReply> send
)
{
    /// <summary>How often a long transaction may be repeated, so that it survives an occasional entry such as a verification.</summary>
    private const int LongRepeatsMax = 3;

    /// <summary>Transactions that this node ended, so that their clients receive the reason.</summary>
    private readonly RecentEnds _ended = new(limits.CountMax);

    /// <summary>Transactions that their clients ended, so that a late or repeated begin does not start them again.</summary>
    private readonly RecentEnds _endedByClient = new(limits.CountMax);
    private readonly Dictionary<Guid, LeaderTransaction> _all = [];
    private readonly ConcurrentQueue<(NodeId From, ulong Incarnation, TransactionRequest Request)> _inbox = new();
    private readonly List<LeaderTransaction> _ready = [];
    private Term _term;

    /// <summary>The tokens as of the last applied entry.</summary>
    public required Func<TokenSet?> Tokens { get; init; }

    /// <summary>The state of a node.</summary>
    public required Func<NodeId, OriginState> OriginOf { get; init; }

    /// <summary>The time that a new entry would have, in milliseconds since 1970 UTC.</summary>
    public required Func<long> NextTimeMs { get; init; }

    /// <inheritdoc cref="DamagePolicy.KeepsDamaged"/>
    public required Func<StorageFailedException, bool> KeepsDamaged { get; init; }

    /// <summary>Whether there is something to do now.</summary>
    public bool HasWork => !_inbox.IsEmpty || _ready.Count > 0 || _all.Values.Any(IsDue);

    /// <summary>Whether there are transactions, which may reach a deadline.</summary>
    public bool HasTransactions => _all.Count > 0;

    /// <summary>Queues a request. It is ignored if its term ends first.</summary>
    public void Receive(NodeId from, TransactionRequest request) => _inbox.Enqueue((from, OriginOf(from).Incarnation, request));

    /// <summary>Processes requests and deadlines between two batches.</summary>
    /// <param name="term">The term in which this node leads.</param>
    public void Run(Term term)
    {
        Begin(term);
        while (_inbox.TryDequeue(out var next))
        {
            if (next.Request.Term == term)
            {
                Take(next.From, next.Incarnation, next.Request);
            }
        }

        foreach (var transaction in _ready)
        {
            if (!transaction.IsOver && transaction.Request is { } request)
            {
                Execute(transaction, request);
            }
        }

        _ready.Clear();
        foreach (var transaction in _all.Values.Where(IsDue).ToList())
        {
            Expire(transaction);
        }
    }

    /// <summary>The turns of these transactions begin as soon as there is no open batch.</summary>
    public void TurnsBegin(IEnumerable<LeaderTransaction> transactions)
    {
        foreach (var transaction in transactions)
        {
            if (transaction.IsOver)
            {
                queue.EndTurn(transaction);
                continue;
            }

            transaction.End = time.DeadlineAfter(limits.Timeout);
            transaction.Idle = transaction.End;
            _ready.Add(transaction);
        }
    }

    /// <summary>Finds the transaction to commit as part of the current batch.</summary>
    /// <param name="commit">The commit from the client's node.</param>
    /// <returns>Why it cannot be committed, or null.</returns>
    public Failure? Find(WriteCommand commit, out InteractiveTransaction? content)
    {
        var id = commit.Interactive!.Transaction;
        content = _all.TryGetValue(id, out var transaction) ? transaction.Content : null;
        return content is null ? _ended.Find(id) ?? Unknown : null;
    }

    /// <summary>
    /// Commits a transaction that has written nothing, which needs no log entry. Can be repeated, because the answer may be lost.
    /// </summary>
    /// <returns>False if the transaction has writes, or was not found.</returns>
    public bool TryCommitWithoutWrites(WriteCommand commit)
    {
        var id = commit.Interactive!.Transaction;
        if (_all.TryGetValue(id, out var transaction) && transaction.Content is { HasWritten: false })
        {
            transaction.IsOver = true;
            _all.Remove(id);
            queue.EndTurn(transaction);
            _endedByClient.Add(id, CommittedWithoutWrites);
        }

        return _endedByClient.Find(id) == CommittedWithoutWrites;
    }

    /// <summary>The transaction is part of a proposed batch. Its turn ends.</summary>
    public void Committing(WriteCommand commit)
    {
        if (_all.TryGetValue(commit.Interactive!.Transaction, out var transaction))
        {
            transaction.IsCommitting = true;
            queue.EndTurn(transaction);
        }
    }

    /// <summary>The transaction's entry is committed.</summary>
    public void Committed(WriteCommand commit)
    {
        var id = commit.Interactive!.Transaction;
        _all.Remove(id);
        _endedByClient.Add(id, EndedByClient);
    }

    /// <summary>Ends the transactions of a database that is dropped or replaced.</summary>
    public void DatabaseGone(string database)
    {
        foreach (var transaction in _all.Values.Where(t => t.Start.Database == database && !t.IsCommitting).ToList())
        {
            End(
                transaction,
                new(
                    FailureCode.TransactionLost,
                    $"The database \"{database}\" was dropped or replaced in the meantime. The transaction was rolled back; begin it again."
                )
            );
        }
    }

    private static Failure Unknown { get; } =
        new(
            FailureCode.TransactionLost,
            "The leader changed or was restarted during the transaction. The transaction was rolled back; run it again from the beginning."
        );

    private static Failure EndedByClient { get; } =
        new(FailureCode.NoSuchTransaction, "The transaction was already committed or rolled back.");

    private static Failure CommittedWithoutWrites { get; } = new(FailureCode.NoSuchTransaction, "The transaction was already committed.");

    private void Begin(Term term)
    {
        if (_term == term)
        {
            return;
        }

        _term = term;
        foreach (var transaction in _all.Values)
        {
            transaction.IsOver = true;
            databases.Suspend(transaction.Start.Database);
        }

        _all.Clear();
        _ready.Clear();
    }

    private void Take(NodeId from, ulong incarnation, TransactionRequest request)
    {
        if ((_ended.Find(request.Transaction) ?? _endedByClient.Find(request.Transaction)) is { } reason)
        {
            send(from, new(_term, request.Transaction, request.Number, IsOver: true, null, reason));
            return;
        }

        if (!_all.TryGetValue(request.Transaction, out var transaction))
        {
            if (request.Start is not { } start)
            {
                if (request.Statement is null)
                {
                    // The rollback may have arrived before the begin.
                    _endedByClient.Add(request.Transaction, EndedByClient);
                }

                send(from, new(_term, request.Transaction, request.Number, IsOver: true, null, request.Statement is null ? null : Unknown));
                return;
            }

            if (Refusal(start) is { } refusal)
            {
                send(from, new(_term, request.Transaction, request.Number, IsOver: true, null, refusal));
                return;
            }

            transaction = new(request.Transaction, from, start) { Incarnation = incarnation };
            _all.Add(transaction.Id, transaction);
            queue.AddTurn(transaction, _term);
        }
        else if (from != transaction.Origin || request.Number <= transaction.Number)
        {
            if (transaction.Reply is { } reply && reply.Number == request.Number)
            {
                send(from, reply);
            }

            return;
        }
        else if (request.Statement is null)
        {
            End(transaction, null);
            _endedByClient.Add(transaction.Id, EndedByClient);
            send(from, new(_term, request.Transaction, request.Number, IsOver: true, null, null));
            return;
        }

        transaction.Number = request.Number;
        transaction.Request = request;
        transaction.RequestDeadline = time.DeadlineAfter(TimeSpan.FromMilliseconds(request.RemainingMs));
        transaction.Reply = null;
        if (transaction.Content is not null)
        {
            _ready.Add(transaction);
        }
    }

    private Failure? Refusal(TransactionStart start) =>
        start.Token is null && ClientAddress.NeedsToken(start.Client) && Tokens() is { All.Count: > 0 }
            ? new(FailureCode.Unauthorized, "This cluster now requires a token. Nothing was done.")
        : !SharedLimit.Allows(limits.CountMax, _all.Count, CountOfShare(start), 1)
            ? new(
                FailureCode.Overloaded,
                $"The leader has reached its limit of open transactions, {SharedLimit.OrShare}. The transaction was not begun; "
                    + "try again in a moment."
            )
        : null;

    private int CountOfShare(TransactionStart start) =>
        SharedLimit.ShareOf(start.Token, start.Role) is { } share ? _all.Values.Count(t => t.Start.Token == share) : 0;

    private void Execute(LeaderTransaction transaction, TransactionRequest request)
    {
        var start = transaction.Start;
        if (!databases.Names.Contains(start.Database))
        {
            Answer(transaction, null, DatabaseSet.NoSuchDatabase(start.Database), isOver: true);
            return;
        }

        if (transaction.Content is null)
        {
            if (start.BasisIndex is { } basis && databases.ContentIndexOf(start.Database) > basis)
            {
                Answer(
                    transaction,
                    null,
                    new(
                        FailureCode.Busy,
                        "database is locked: another client has written since this transaction's first read. It "
                            + "was rolled back; run it again, or begin it with BEGIN IMMEDIATE.",
                        SqliteErrors.BusySnapshot
                    ),
                    isOver: true
                );
                return;
            }

            transaction.Content = new(
                new(transaction.Id, NextTimeMs(), BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(8))),
                start.WithoutForeignKeys
            );
        }

        if (request.Statement is not { } statement)
        {
            Answer(transaction, null, null, isOver: false);
            return;
        }

        if (request.Describes)
        {
            var described = databases.Describe(start.Database, transaction.Content, statement);
            Answer(transaction, described.Result, described.Failure, described.IsOver);
            return;
        }

        var bytes = WriteSize.Of([statement]);
        if (transaction.Content.Statements.Count >= limits.StatementsMax || transaction.Bytes + bytes > limits.BytesMax)
        {
            Answer(
                transaction,
                null,
                new(
                    FailureCode.TooLarge,
                    $"A transaction can have at most {limits.StatementsMax} writing statements and "
                        + $"{limits.BytesMax} bytes of SQL and parameters. This statement was not executed; "
                        + "commit or roll back the transaction."
                ),
                isOver: false
            );
            return;
        }

        var logged = transaction.Content.Statements.Count;
        var rights = new WriteRights(
            MayChangeSchema: databases.MayChangeSchema(transaction.Origin.Value, start.Client),
            start.Role,
            limits.ResultBytesMax
        )
        {
            KeepsDamaged = KeepsDamaged,
            Interruption = queue.InterruptionOf(_term),
        };
        var left = transaction.End.Remaining;
        var outcome = databases.Step(start.Database, transaction.Content, statement, rights, transaction.RequestDeadline.Remaining);
        transaction.Bytes += transaction.Content.Statements.Count > logged ? bytes : 0;
        var repeatMax = limits.RepeatMax;
        if (start.Role.MayTakeLong())
        {
            // Its statements have their own limits, so only the time between them counts.
            transaction.End = time.DeadlineAfter(left);
            repeatMax += LongRepeatsMax * transaction.Content.ExecutedFor;
        }

        if (rights.Interruption.IsCancellationRequested)
        {
            outcome = new(null, Unknown, IsOver: true);
        }
        else if (!outcome.IsOver && transaction.Content.RepeatedFor > repeatMax)
        {
            outcome = new(null, TimedOut("it was interrupted by writes to other databases too often"), IsOver: true);
        }

        Answer(transaction, outcome.Result, outcome.Failure, outcome.IsOver);
    }

    private void Answer(LeaderTransaction transaction, StatementResult? result, Failure? failure, bool isOver)
    {
        var reply = new TransactionReply(_term, transaction.Id, transaction.Number, isOver, result, failure);
        transaction.Request = null;
        transaction.Reply = reply;
        transaction.Idle = time.DeadlineAfter(limits.Idle);
        if (isOver)
        {
            End(transaction, failure);
        }

        send(transaction.Origin, reply);
    }

    private bool IsDue(LeaderTransaction transaction) =>
        !transaction.IsCommitting
        && (
            HasLostOrigin(transaction)
            || (
                transaction.Content is null
                    ? transaction.RequestDeadline.HasPassed
                    : transaction.Request is null && (transaction.Idle.HasPassed || transaction.End.HasPassed)
            )
        );

    /// <summary>
    /// Whether the client's node has failed. A restarted node no longer knows the transaction. A node that does not respond may come back,
    /// so it keeps the transaction until others wait for it.
    /// </summary>
    private bool HasLostOrigin(LeaderTransaction transaction)
    {
        var origin = OriginOf(transaction.Origin);
        if (transaction.Incarnation == 0)
        {
            transaction.Incarnation = origin.Incarnation;
        }

        var wasRestarted = origin.Incarnation != 0 && origin.Incarnation != transaction.Incarnation;
        return wasRestarted || (origin.IsSilent && queue.IsAwaited(transaction));
    }

    private void Expire(LeaderTransaction transaction)
    {
        if (HasLostOrigin(transaction))
        {
            End(
                transaction,
                new(
                    FailureCode.TransactionLost,
                    $"Node {transaction.Origin}, which received the transaction, was restarted "
                        + "or did not respond to the leader while other clients waited for the transaction. "
                        + "The transaction was rolled back; run it again from the beginning."
                )
            );
            return;
        }

        if (transaction.Content is null)
        {
            Answer(
                transaction,
                null,
                new(
                    FailureCode.Timeout,
                    "database is locked: other clients were writing until the request's time limit. The "
                        + "transaction was not begun; try again.",
                    SqliteErrors.Busy
                ),
                isOver: true
            );
            return;
        }

        End(
            transaction,
            TimedOut(
                transaction.End.HasPassed
                    ? $"it took longer than {limits.Timeout.TotalSeconds:0.###} s (--transaction-timeout)"
                    : $"its client was idle for {limits.Idle.TotalSeconds:0.###} s (--transaction-idle)"
            )
        );
    }

    private static Failure TimedOut(string why) =>
        new(FailureCode.TransactionTimeout, $"The transaction was rolled back because {why}. Run it again from the beginning.");

    private void End(LeaderTransaction transaction, Failure? reason)
    {
        transaction.IsOver = true;
        _all.Remove(transaction.Id);
        if (transaction.Content is not null)
        {
            databases.Suspend(transaction.Start.Database);
        }

        queue.EndTurn(transaction);
        if (reason is not null)
        {
            _ended.Add(transaction.Id, reason);
        }
    }

    /// <summary>The last transactions that ended, and why.</summary>
    /// <param name="countMax">The number to remember.</param>
    private sealed class RecentEnds(int countMax)
    {
        private readonly Queue<Guid> _inOrder = new();
        private readonly Dictionary<Guid, Failure> _reasons = [];

        public Failure? Find(Guid transaction) => _reasons.GetValueOrDefault(transaction);

        public void Add(Guid transaction, Failure reason)
        {
            if (!_reasons.TryAdd(transaction, reason))
            {
                return;
            }

            _inOrder.Enqueue(transaction);
            if (_inOrder.Count > countMax)
            {
                _reasons.Remove(_inOrder.Dequeue());
            }
        }
    }
}
