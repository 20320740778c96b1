using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Database.Statements;

namespace DistDb.Node.Database.Writes;

/// <summary>
/// A client's open transaction, in a lane: its statements, and digests of their results (docs/adr/0018). Their effects are present in
/// the writer's SQLite transaction only until the writer is needed for something else. When the transaction continues, they are executed
/// again, with the same random numbers. If others have written in the meantime, each result must be the one that the client saw.
/// </summary>
/// <param name="context">Its time and random seed.</param>
/// <param name="rules">The rules that its client has chosen.</param>
internal sealed class TransactionJournal(TransactionContext context, TransactionRules rules = default)
{
    private readonly List<InteractiveStep> _steps = [];
    private List<Statement> _statements = [];
    private int _readCount;

    // The last inserted rowid as the last execution has left it. Once a step has left a known one, the client's value is ignored: the row
    // may have got another id since, and the old one may belong to another client's row.
    private long? _rowid;
    private bool _ownsRowid;

    /// <summary>The error if the statements have a different effect when they are repeated on the same content.</summary>
    internal static Failure Irreproducible { get; } =
        new(
            FailureCode.TransactionLost,
            "The transaction's statements had a different result when they were repeated. It was rolled back; run it again."
        );

    /// <summary>
    /// The error if a statement that ran on the client's node has another result on the leader's file at the same entry. The client's node
    /// recognizes it by its text, so changing that needs a new <see cref="ProtocolVersion"/>.
    /// </summary>
    internal static Failure Differs { get; } =
        new(
            FailureCode.TransactionLost,
            "A statement of the transaction had another result on the leader than on the client's node, so one of their files may be "
                + "damaged. The transaction was rolled back; run it again from the beginning."
        );

    /// <summary>The error if a statement has another result when a new leader resumes its transaction.</summary>
    internal static Failure Overtaken { get; } =
        new(
            FailureCode.TransactionLost,
            "The leader changed during the transaction, and the database was written before the new leader could resume it. The "
                + "transaction was rolled back; run it again from the beginning."
        );

    /// <summary>The error for a member of a group (docs/adr/0056) that has seen the rows of a commit which has then failed.</summary>
    internal static Failure PredecessorLost { get; } =
        new(
            FailureCode.TransactionLost,
            "The transaction shared the write lock with others, and may have seen rows of one whose commit then failed or was not "
                + "confirmed. It was rolled back; discard what it has read, and run it again from the beginning."
        );

    /// <summary>
    /// If it was resumed, so that the content may have changed since its unchecked statements: the error if one of them has another result.
    /// Otherwise null.
    /// </summary>
    public Failure? ResumptionFailure { get; init; }

    /// <summary>Whether it was resumed.</summary>
    public bool IsResumed => ResumptionFailure is not null;

    /// <summary>On the client's node, the finished transaction of its group on top of which it runs; otherwise null.</summary>
    public TransactionJournal? Predecessor { get; init; }

    /// <summary>The idempotency key of its commit, once other transactions may run on top of it; otherwise null.</summary>
    public string? CommitKey { get; set; }

    /// <summary>
    /// Whether it cannot commit in a group. That is so if it violates a deferred foreign key, because its commit then fails and leaves it
    /// open. It is also so after a write to a virtual table, which the leader can undo only together with all earlier members.
    /// </summary>
    public bool MustCommitAlone { get; set; }

    /// <summary>The statements that ran under a delegated lock or an earlier leader, until this one has repeated their results.</summary>
    public Queue<SeenResult> Unchecked { get; set; } = [];

    /// <summary>Whether there are any. Until they are checked, the other properties do not include them.</summary>
    public bool HasUnchecked => Unchecked.Count > 0;

    /// <summary>Why the first of them has failed its check, or null. That is final, although a commit can be executed again.</summary>
    public Failure? CheckFailure { get; set; }

    /// <summary>Its time and random seed. The time moves on when its statements are repeated after other writes.</summary>
    public TransactionContext Context { get; set; } = context;

    public TransactionRules Rules => rules;

    /// <summary>The entry whose content its first reads have seen; null if it has made none before it came to the leader.</summary>
    public long? BasisIndex { get; init; }

    /// <summary>Whether those reads were answered from the file of the node that has this journal, so that they need no check.</summary>
    public bool IsBasisLocal { get; init; }

    /// <summary>
    /// The <see cref="Version"/> of the content at <see cref="BasisIndex"/>, if the reads are checked on that; otherwise 0.
    /// </summary>
    public long BasisVersion { get; set; }

    /// <summary>Whether no other client can write to its database from now on.</summary>
    public bool HasWriteLock { get; set; }

    /// <summary>The master if the client has sent one of the statements to it; otherwise null.</summary>
    public int? Master { get; set; }

    /// <summary>The statements whose results matter, in order.</summary>
    public IReadOnlyList<InteractiveStep> Steps => _steps;

    /// <summary>The statements that restore its effects and settings: see <see cref="TransactionContext"/>.</summary>
    public IReadOnlyList<Statement> Statements => _statements;

    /// <summary>
    /// The statements for the log, if it is committed now. Settings after the last write are left out. They cannot affect anything, and
    /// every replica would refuse a write that ends with one (<see cref="TransactionSettings.FindUnused"/>).
    /// </summary>
    public IReadOnlyList<Statement> LoggedStatements =>
        _statements[..(_statements.FindLastIndex(statement => !TransactionSettings.IsChange(Pragma.Parse(statement.Sql))) + 1)];

    /// <summary>Approximate bytes of the steps.</summary>
    public long Bytes { get; private set; }

    /// <summary>Whether there is something to commit.</summary>
    public bool HasWritten { get; private set; }

    /// <summary>The combined effect of its statements on the content of <see cref="Version"/>.</summary>
    public WriteEffect Effect { get; private set; }

    /// <summary>The last content on which its results were those that the client saw; 0 before the first, -1 if that is void.</summary>
    public long Version { get; set; }

    /// <summary>
    /// The <see cref="ProtocolVersion"/> for its next statements: the cluster's, and at the commit the entry's. If an upgrade changes it,
    /// the earlier results are compared again, as they are after a write by another client.
    /// </summary>
    public int Protocol
    {
        get;
        set => (Version, field) = (value != field && Version > 0 ? -1 : Version, value);
    } = ProtocolVersion.Current;

    /// <summary>The SQL whose result has changed, or null.</summary>
    public string? ConflictingSql { get; private set; }

    /// <summary>The random numbers of the next statement.</summary>
    internal SeedOrdinals NextOrdinals => new(_statements.Count, int.MaxValue - 1 - _readCount);

    /// <summary>Whether a failure means that two nodes' files of a database may differ.</summary>
    public static bool IsDifference(Failure? failure) => failure?.Detail == Differs.Detail;

    /// <summary>Adds a read that the client's node has answered.</summary>
    public void AddRead(SeenResult read)
    {
        Add(new(read.Statement, NextOrdinals, read.Digest, IsRead: true, HasFailed: false, ContinuesRowid: false));
        _readCount++;
    }

    /// <summary>A client's next statement, with the last inserted rowid that the earlier steps have left.</summary>
    internal Statement Prepare(Statement statement) => Continues(statement) ? InteractiveStep.WithRowid(statement, _rowid) : statement;

    /// <summary>Adds a client's statement after its first execution.</summary>
    /// <param name="statement">The statement as it has arrived.</param>
    /// <param name="outcome">What the client gets.</param>
    /// <param name="kind">What the statement did.</param>
    /// <param name="lastInsertId">The last inserted rowid so far.</param>
    /// <param name="isFinal">Whether the content cannot change before the commit.</param>
    internal void Add(Statement statement, StepOutcome outcome, InteractiveStatementKind kind, long lastInsertId, bool isFinal)
    {
        var (isRead, executed) = (kind == InteractiveStatementKind.Read, Prepare(statement));
        var tellsNothing = outcome.Failure is { } failure && !SeenResult.DependsOnData(failure);
        if (!isRead || !(isFinal || tellsNothing))
        {
            var digest = tellsNothing ? default(UInt128?) : DigestOf(outcome.Result, outcome.Failure, kind);
            Add(new(statement, NextOrdinals, digest, isRead, outcome.Failure is not null, Continues(statement)));
            if ((outcome.Result?.Counters ?? outcome.Failure?.Counters ?? executed.Counters) is { } counters)
            {
                _rowid = counters.LastInsertRowid;
                _ownsRowid |= _rowid is not null;
            }
        }

        if (isRead)
        {
            _readCount++;
        }
        else
        {
            var result = kind == InteractiveStatementKind.Write ? outcome.Result : null;
            _statements.Add(outcome.Failure is null ? executed : TransactionContext.Failed with { Counters = outcome.Failure.Counters });
            HasWritten |= result is not null;
            Effect = new(Effect.RowsAffected + (result?.RowsAffected ?? 0), lastInsertId);
        }
    }

    /// <summary>The digest of what the client learns from a statement.</summary>
    internal UInt128 DigestOf(StatementResult? result, Failure? failure, InteractiveStatementKind kind) =>
        SeenResult.DigestOf(
            result is not null && (rules.HidesIds || kind != InteractiveStatementKind.Write) ? result with { LastInsertId = 0 } : result,
            failure
        );

    /// <summary>All steps had the same results on another content.</summary>
    /// <param name="version">That content.</param>
    /// <param name="statements">The statements for the log, with the rowids that they had there.</param>
    /// <param name="lastInsertId">The last rowid that they have inserted.</param>
    /// <param name="rowid">The connection's last inserted rowid after them.</param>
    internal void Confirm(long version, List<Statement> statements, long lastInsertId, long? rowid) =>
        (Version, _statements, Effect, _rowid) = (version, statements, Effect with { LastInsertId = lastInsertId }, rowid);

    /// <summary>A step has another result now. Returns the error for the client.</summary>
    internal Failure Conflict(InteractiveStep step)
    {
        ConflictingSql = step.Statement.Sql;
        return Busy($"another client has changed the result of this transaction's statement {step.Quoted}.");
    }

    /// <summary>The error if the writer rejects a read from a snapshot, so that its result cannot be compared.</summary>
    internal Failure Incomparable(InteractiveStep step, Failure refusal) =>
        Busy(
            $"another client has written, and the leader cannot check this transaction's statement {step.Quoted}: "
                + (refusal.Code == FailureCode.TooLarge ? "its result is too large." : "it is only available outside of writes.")
        );

    /// <summary>The error if a repeated step reaches a limit. Otherwise the client would blame its current statement.</summary>
    internal static Failure Unfinished(InteractiveStep step, Failure failure) =>
        failure with
        {
            Detail =
                $"Another client has written, so this transaction's statement {step.Quoted} was executed again, and "
                + (failure.Code == FailureCode.Timeout ? "reached the time limit" : "the leader had too little memory")
                + ". The transaction was rolled back; begin it as immediate.",
        };

    private Failure Busy(string cause) =>
        !rules.IsConcurrent
            ? Irreproducible
            : new(
                FailureCode.Busy,
                $"database is locked: {cause} The transaction was rolled back; run it again, or begin it as immediate.",
                SqliteErrors.BusySnapshot
            );

    private bool Continues(Statement statement) => _ownsRowid && statement.Counters is not null;

    private void Add(InteractiveStep step)
    {
        _steps.Add(step);
        Bytes += WriteSize.Of([step.Statement]);
    }
}

/// <summary>A statement that an interactive transaction has executed.</summary>
/// <param name="Statement">The statement as it has arrived.</param>
/// <param name="Ordinals">Determine its random numbers.</param>
/// <param name="Digest">What its client has seen; null for an error that does not depend on the data.</param>
/// <param name="IsRead">Whether it only reads, so that it is not logged.</param>
/// <param name="HasFailed">Whether it failed, so that the log gets <see cref="TransactionContext.Failed"/>.</param>
/// <param name="ContinuesRowid">Whether <c>last_insert_rowid()</c> is what the earlier statements have left.</param>
internal sealed record InteractiveStep(
    Statement Statement,
    SeedOrdinals Ordinals,
    UInt128? Digest,
    bool IsRead,
    bool HasFailed,
    bool ContinuesRowid
)
{
    /// <summary>The beginning of its SQL, in quotes, for errors.</summary>
    public string Quoted => Statement.Quote(Statement.Sql);

    /// <summary>A statement that has counters, with another last inserted rowid.</summary>
    public static Statement WithRowid(Statement statement, long? rowid) =>
        statement with
        {
            Counters = statement.Counters! with { LastInsertRowid = rowid },
        };
}

/// <summary>The result of a statement in an interactive transaction.</summary>
/// <param name="Result">Its result if it succeeded.</param>
/// <param name="Failure">The error if it failed.</param>
/// <param name="IsOver">Whether the whole transaction was rolled back with it.</param>
internal readonly record struct StepOutcome(StatementResult? Result, Failure? Failure, bool IsOver = false)
{
    /// <summary>Whether it must be executed again once no entry is open. The transaction is as before.</summary>
    public bool IsPostponed { get; init; }
}
