using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Engine.Statements;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// A client's open transaction: its statements, and digests of their results (docs/design/transactions.md). Their effects are present in
/// the writer's SQLite transaction only until the writer is needed for something else. When the transaction continues, they are executed
/// again, with the same random numbers. If others have written in the meantime, each result must be the one that the client saw. Not thread
/// safe.
/// </summary>
/// <param name="context">Its time and random seed.</param>
internal sealed class TransactionJournal(TransactionContext context, TransactionRules rules = default)
{
    private List<JournalStep> _steps = [];
    private int _readCount;

    // The last inserted rowid after the most recent execution. Once a step has set a known rowid, the client's value is ignored: the row
    // may have received a different id since, and the old id may belong to another client's row.
    private long? _rowid;
    private bool _ownsRowid;

    /// <summary>The error if the statements have a different effect when they are repeated on the same content.</summary>
    internal static Failure Irreproducible { get; } =
        new(
            FailureCode.TransactionLost,
            "The transaction's statements had a different result when they were repeated. It was rolled back; run it again."
        );

    /// <summary>The error if another client has written after a transaction has acquired the write lock.</summary>
    internal static Failure Overtaken { get; } =
        new(
            FailureCode.TransactionLost,
            "The transaction lost its write lock, because a node failed or did not respond, and the database was written in the meantime. "
                + "The transaction was rolled back; run it again from the beginning."
        );

    /// <summary>The transaction's time and random seed. The time advances when the statements are repeated after other writes.</summary>
    public TransactionContext Context { get; set; } = context;

    public TransactionRules Rules => rules;

    /// <summary>The entry up to which the database was applied when the statements last had the results that the client saw.</summary>
    public long Position { get; set; }

    /// <summary>Whether the results must be compared even if the database has no entry after <see cref="Position"/>.</summary>
    public bool MustCompare { get; private set; }

    /// <summary>Whether the transaction got the write lock. If so, a write by others after <see cref="Position"/> fails it.</summary>
    public bool IsPinned { get; private set; }

    /// <summary>Whether the client has seen the data at <see cref="Position"/> on another node, even if there are no steps yet.</summary>
    public bool IsResumed { get; init; }

    /// <summary>The master's node id, if the client has sent one of the statements to the master; otherwise null.</summary>
    public int? Master { get; set; }

    /// <summary>The statements whose results matter, in order.</summary>
    public IReadOnlyList<JournalStep> Steps => _steps;

    /// <summary>The statements that reproduce the transaction's changes and settings; see <see cref="TransactionContext"/>.</summary>
    public IEnumerable<Statement> Statements => _steps.Select(step => step.Logged).OfType<Statement>();

    public int StatementCount { get; private set; }

    /// <summary>
    /// The statements for the log, if it is committed now. Settings after the last write are left out. They cannot affect anything, and
    /// every replica would refuse a write that ends with one (<see cref="TransactionSettings.FindUnused"/>).
    /// </summary>
    public IReadOnlyList<Statement> LoggedStatements =>
        [.. Statements.Reverse().SkipWhile(statement => TransactionSettings.IsChange(Pragma.Parse(statement.Sql))).Reverse()];

    /// <summary>Approximate bytes of the steps.</summary>
    public long Bytes { get; private set; }

    /// <summary>Whether there is something to commit.</summary>
    public bool HasWritten { get; private set; }

    /// <summary>The combined effect of its statements, when they were last executed.</summary>
    public WriteEffect Effect { get; private set; }

    /// <summary>
    /// The <see cref="ProtocolVersion"/> for its next statements: the cluster's, and at the commit the entry's. If an upgrade changes it,
    /// the earlier results are compared again, as they are after a write by another client.
    /// </summary>
    public int Protocol
    {
        get;
        set => (MustCompare, field) = (MustCompare || (value != field && StatementCount > 0), value);
    } = ProtocolVersion.Current;

    /// <summary>The position of the step whose result has changed, or null.</summary>
    public int? ConflictPosition { get; private set; }

    /// <summary>The ordinals that seed the random numbers of the next statement.</summary>
    internal SeedOrdinals NextOrdinals => OrdinalsOf(StatementCount, _readCount);

    /// <summary>On the leader, the journal that arrived with a commit. It can be compared and committed, but not continued.</summary>
    public static TransactionJournal Of(CommitRequest commit) =>
        new(commit.Context, commit.Rules)
        {
            Protocol = commit.Protocol,
            _steps = [.. commit.Steps],
            StatementCount = commit.Steps.Count(step => step.Logged is not null),
            Effect = commit.Effect,
            Position = commit.Position,
            IsPinned = commit.Lock is not null,
        };

    /// <summary>The ordinals that seed a statement which follows the given numbers of logged statements and reads.</summary>
    internal static SeedOrdinals OrdinalsOf(int statementCount, int readCount) => new(statementCount, int.MaxValue - 1 - readCount);

    /// <summary>Converts the journal into a commit request for the leader.</summary>
    public CommitRequest ToCommit() => new(Context, rules, _steps.ToArray(), Effect, Position, Protocol) { Master = Master };

    /// <summary>Adds a read that a snapshot has answered.</summary>
    public void AddRead(Statement read, StepOutcome outcome)
    {
        Add(new(read, DigestOf(outcome.Result, outcome.Failure, InteractiveStatementKind.Read), Logged: null, ContinuesRowid: false));
        _readCount++;
    }

    /// <summary>Notes that the transaction acquired the write lock at an entry.</summary>
    public void Pin(long position)
    {
        MustCompare |= _steps.Count > 0 && position > Position;
        (Position, IsPinned) = (Math.Max(Position, position), true);
    }

    /// <summary>Changes the time of its statements, in milliseconds since 1970 UTC.</summary>
    public void MoveTo(long timeMs) => (MustCompare, Context) = (MustCompare || Context.TimeMs != 0, Context with { TimeMs = timeMs });

    /// <summary>A client's next statement, with the last inserted rowid that the earlier steps have left.</summary>
    internal Statement Prepare(Statement statement) => Continues(statement) ? JournalStep.WithRowid(statement, _rowid) : statement;

    /// <summary>Adds a client's statement after its first execution.</summary>
    /// <param name="executed">The result of <see cref="Prepare"/>.</param>
    /// <param name="outcome">What the client gets.</param>
    /// <param name="kind">What the statement did.</param>
    internal void Add(Statement executed, StepOutcome outcome, InteractiveStatementKind kind, long lastInsertId)
    {
        var isRead = kind == InteractiveStatementKind.Read;
        var tellsNothing = outcome.Failure is { } failure && !JournalStep.DependsOnData(failure);
        if (!isRead || (!IsPinned && !tellsNothing))
        {
            var logged =
                isRead ? null
                : outcome.Failure is null ? executed
                : TransactionContext.Failed with { Counters = outcome.Failure.Counters };
            Add(new(executed, tellsNothing ? null : DigestOf(outcome.Result, outcome.Failure, kind), logged, Continues(executed)));
            if ((outcome.Result?.Counters ?? outcome.Failure?.Counters ?? executed.Counters) is { } counters)
            {
                _rowid = counters.LastInsertRowid;
                _ownsRowid |= _rowid is not null;
            }
        }

        if (isRead)
        {
            _readCount += tellsNothing ? 0 : 1;
            return;
        }

        var result = kind == InteractiveStatementKind.Write ? outcome.Result : null;
        StatementCount++;
        HasWritten |= result is not null;
        Effect = new(Effect.RowsAffected + (result?.RowsAffected ?? 0), lastInsertId);
    }

    /// <summary>The digest of what the client learns from a statement.</summary>
    internal UInt128 DigestOf(StatementResult? result, Failure? failure, InteractiveStatementKind kind) =>
        JournalStep.DigestOf(result, failure, withId: !rules.HidesIds && kind == InteractiveStatementKind.Write);

    /// <summary>Notes that all steps had the same results on different content.</summary>
    /// <param name="steps">The steps, with the rowids from that execution.</param>
    /// <param name="lastInsertId">The last rowid that they have inserted.</param>
    /// <param name="rowid">The connection's last inserted rowid after them.</param>
    internal void Confirm(List<JournalStep> steps, long lastInsertId, long? rowid) =>
        (MustCompare, _steps, Effect, _rowid) = (false, steps, Effect with { LastInsertId = lastInsertId }, rowid);

    /// <summary>
    /// Drops the reads if they will never be compared again, so that they neither count towards the size limit nor go to the leader.
    /// </summary>
    internal void DropUnneededReads()
    {
        if (IsPinned && !MustCompare && _steps.Count > StatementCount)
        {
            _steps = _steps.FindAll(step => step.Logged is not null);
            Bytes = _steps.Sum(step => WriteSize.Of([step.Statement]));
        }
    }

    /// <summary>The error if the step at a position has a different result now.</summary>
    internal Failure Conflict(int position)
    {
        ConflictPosition = position;
        return Busy($"another client has changed the result of this transaction's statement {_steps[position].Quoted}.");
    }

    /// <summary>The error if the writer rejects a read from a snapshot, so that its result cannot be compared.</summary>
    internal static Failure Incomparable(JournalStep step, Failure refusal) =>
        Busy(
            $"another client has written, and the node cannot check this transaction's statement {step.Quoted}: "
                + (refusal.Code == FailureCode.TooLarge ? "its result is too large." : "it is only available outside of writes.")
        );

    /// <summary>The error if a repeated step reaches a limit. Otherwise the client would blame its current statement.</summary>
    internal static Failure Unfinished(JournalStep step, Failure failure) =>
        failure with
        {
            Detail =
                $"Another client has written, so this transaction's statement {step.Quoted} was executed again, and "
                + (failure.Code == FailureCode.Timeout ? "reached the time limit" : "the node had too little memory")
                + ". The transaction was rolled back; begin it as immediate.",
        };

    private static Failure Busy(string cause) =>
        new(
            FailureCode.Busy,
            $"database is locked: {cause} The transaction was rolled back; run it again, or begin it as immediate.",
            SqliteErrors.BusySnapshot
        );

    private bool Continues(Statement statement) => _ownsRowid && statement.Counters is not null;

    private void Add(JournalStep step)
    {
        _steps.Add(step);
        Bytes += WriteSize.Of([step.Statement]);
    }
}

/// <summary>The result of a statement in an interactive transaction.</summary>
/// <param name="Result">Its result if it succeeded.</param>
/// <param name="Failure">The error if it failed.</param>
/// <param name="IsOver">Whether the whole transaction has been rolled back.</param>
internal readonly record struct StepOutcome(StatementResult? Result, Failure? Failure, bool IsOver = false);
