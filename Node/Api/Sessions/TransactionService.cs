using DistDb.Data.Calls;
using DistDb.Data.Core;
using DistDb.Master;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;
using DistDb.Node.Engine;
using DistDb.Node.Lanes.Transactions;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Raft;
using DistDb.Node.Requests.Transactions;
using static DistDb.Node.Requests.Transactions.TransactionStage;

namespace DistDb.Node.Api.Sessions;

/// <summary>The next steps of an interactive transaction.</summary>
/// <param name="Statements">Statements to execute in order, up to the first that fails; may be empty.</param>
/// <param name="Id">The commit's idempotency key, or null.</param>
/// <param name="Counters">The counters of the client's connection; null to continue with those of the transaction.</param>
/// <param name="Timeout">The time limit for each statement and for the commit; null for the node's default.</param>
internal sealed record TransactionSteps(
    IReadOnlyList<Statement> Statements,
    bool EndsWithCommit,
    bool EndsWithRollback,
    string? Id,
    SessionCounters? Counters,
    TimeSpan? Timeout
)
{
    /// <summary>The options that the client has asked for if this request begins the transaction; otherwise null.</summary>
    public TransactionOptions? Begin { get; init; }

    /// <summary>The signed ticket of the transaction that it resumes when it begins, or null.</summary>
    public string? Ticket { get; init; }

    /// <summary>Whether it only shows that the client is alive.</summary>
    public bool IsKeepAlive => this is { Begin: null, Statements.Count: 0, EndsWithCommit: false, EndsWithRollback: false };

    /// <summary>The node to which the client has sent this request; null if it begins the transaction.</summary>
    public NodeId? Via { get; init; }
}

/// <summary>What has become of some <see cref="TransactionSteps"/>.</summary>
/// <param name="State">The transaction's state: <c>open</c>, <c>committed</c>, <c>rolled_back</c> or <c>unknown</c>.</param>
/// <param name="Failure">The error; null if all steps have succeeded.</param>
internal sealed record TransactionOutcome(string State, Failure? Failure = null)
{
    /// <summary>The results of the statements, if all have succeeded.</summary>
    public IReadOnlyList<StatementResult> Results { get; init; } = [];

    /// <summary>What the client needs to resume the transaction on another node; null if it has not asked for that, or cannot.</summary>
    public ResumePoint? Point { get; init; }

    /// <summary>The log index that the results reflect.</summary>
    public long Index { get; init; }

    /// <summary>The new counters of the client's connection; null if it has none, or they are unchanged.</summary>
    public SessionCounters? Counters { get; init; }

    /// <summary>The transaction's node cannot be reached. It may have executed a commit, of these steps or of earlier ones.</summary>
    /// <param name="why">A sentence for the client.</param>
    public static TransactionOutcome WithoutOwner(TransactionSteps steps, string why)
    {
        var (code, advice) = steps.EndsWithCommit
            ? (FailureCode.OutcomeUnknown, "was committed or rolled back; check before you run it again")
            : (FailureCode.TransactionLost, "was rolled back, unless you sent its commit; run it again from the beginning");
        return new("unknown", new(code, $"{why} The transaction {advice}."));
    }
}

/// <summary>
/// Begins and commits the interactive transactions of all three protocols, so that they behave alike. For the JSON API and the calls of the
/// .NET provider, it also keeps them and executes their steps. Thread safe.
/// </summary>
internal sealed class TransactionService(
    ClusterTopology topology,
    RequestTimeouts timeouts,
    ReplicaPosition position,
    TransactionRegistry registry,
    SchemaGate schema,
    TransactionStore store,
    StreamTokenSigner seal,
    NodeRuntime runtime
)
{
    /// <inheritdoc cref="TransactionRegistry.IsClosed"/>
    public bool IsClosed => registry.IsClosed;

    /// <summary>
    /// Begins a transaction without executing its statements. If its client does not receive the id, the caller must dispose the
    /// transaction, because the client cannot end it.
    /// </summary>
    /// <returns>The transaction, and its id for the client.</returns>
    /// <exception cref="RequestRejectedException">It was not begun.</exception>
    public async Task<(KeptTransaction Kept, string Id)> BeginAsync(
        TransactionSteps steps,
        ClientAccess access,
        CancellationToken cancellation
    )
    {
        var options = OptionsOf(access, steps.Begin!);
        options = steps.Ticket is { } ticket ? options with { Resumes = TicketSigner.Read(seal, ticket, options) } : options;
        if (options.NeedsMaster && !schema.IsOpenTo(options.Client!))
        {
            throw new RequestRejectedException(
                FailureCode.NotMaster,
                $"A transaction that changes the schema must begin on the master: node {topology.Master} at "
                    + $"{schema.MasterAddress}. Nothing was done; send the request there."
            );
        }

        var limit = timeouts.Of(steps.Timeout, options.Token);
        var (transaction, failure) = await BeginAsync(options, limit, isStatementNext: steps.Statements.Count > 0, cancellation);
        var kept = new KeptTransaction(transaction ?? throw new RequestRejectedException(failure!));
        store.Keep(kept);
        return (kept, seal.Write(new(topology.Self, kept.Id, 0)));
    }

    /// <summary>Begins a transaction that the caller keeps and disposes. Returns it, or why it has not begun.</summary>
    public async Task<(Transaction? Transaction, Failure? Failure)> BeginAsync(
        TransactionOptions options,
        TimeSpan limit,
        bool isStatementNext,
        CancellationToken cancellation
    )
    {
        var transaction = registry.Open(options, out var failure);
        try
        {
            failure ??= await transaction!.BeginAsync(limit, isStatementNext, cancellation);
            return (failure is null ? transaction : null, failure);
        }
        catch
        {
            transaction!.Dispose();
            throw;
        }
    }

    /// <summary>Commits a transaction. Returns the client's counters too, because its rows may have got other ids than at first.</summary>
    public static async Task<(WriteResult Result, SessionCounters Counters)> CommitAsync(
        Transaction transaction,
        string? key,
        SessionCounters counters,
        ClientAccess access,
        TimeSpan limit,
        CancellationToken cancellation
    )
    {
        _ = access.BeginChange();
        var result = await transaction.CommitAsync(key, limit, cancellation);
        var final =
            transaction.Options.MayRenumberRows && result is WriteResult.Done done ? StatementResult.CountersAfter(done.Results) : null;
        return (result, final is null ? counters : counters with { LastInsertRowid = final.LastInsertRowid });
    }

    /// <summary>Reads the id that a client has sent. If it names another node, the caller forwards the request there.</summary>
    /// <exception cref="RequestRejectedException">No node of this cluster has created it.</exception>
    public StreamId ReadId(string id) =>
        seal.Read(id)
        ?? throw new RequestRejectedException(FailureCode.NoSuchTransaction, "The transaction id is invalid. Nothing was done.");

    /// <summary>
    /// Names this node in a request that it forwards: the transaction's id, signed with this node instead of the owner. Clients never get
    /// it.
    /// </summary>
    public string ViaFor(StreamId transaction) => seal.Write(transaction with { Node = topology.Self });

    /// <summary>Finds a transaction of this node.</summary>
    /// <param name="via">The result of <see cref="ViaFor"/> if another node has forwarded the request; otherwise null.</param>
    /// <returns>The transaction, and the steps with the node to which the client has sent them.</returns>
    /// <exception cref="RequestRejectedException">It is gone, or belongs to another token.</exception>
    public (KeptTransaction Kept, TransactionSteps Steps) Find(StreamId id, string? via, TransactionSteps steps, ClientAccess access) =>
        store.Find(id.Id) is { } kept && kept.Transaction.Options.Token?.Id == access.Token?.Id
            ? (kept, steps with { Via = via is not null && seal.Read(via) is { } relay && relay.Id == id.Id ? relay.Node : topology.Self })
            : throw new RequestRejectedException(
                FailureCode.NoSuchTransaction,
                "The node no longer has this transaction: it ended a while ago, or the node was restarted. "
                    + "Unless you sent its commit, it was rolled back; begin a new one."
            );

    /// <summary>Waits for the transaction's earlier requests, and executes the steps of this one.</summary>
    /// <param name="memory">The request's reservation, which the caller keeps until it has sent the results.</param>
    /// <exception cref="RequestRejectedException">A statement begins or ends a transaction.</exception>
    public async Task<TransactionOutcome> RunAsync(
        KeptTransaction kept,
        TransactionSteps steps,
        ClientAccess access,
        MemoryReservation memory,
        CancellationToken cancellation
    )
    {
        await runtime.EnterAsync(kept.Gate, Timeout.InfiniteTimeSpan, cancellation);
        try
        {
            List<StatementResult> results = [];
            var transaction = kept.Transaction;
            var failed = FindRefusal(transaction, steps);
            if (failed is null && steps.IsKeepAlive)
            {
                transaction.KeepAlive();
            }
            else if (failed is null && transaction.Stage is not Committed)
            {
                // A repeated commit must not get here: it has the rowid from before the first one, which may be that of another row.
                RejectBeginAndEnd(steps);
                (kept.Counters, transaction.Via) = (steps.Counters ?? kept.Counters, steps.Via);
                failed = await ExecuteAsync(kept, steps, results, memory, cancellation) ?? await EndAsync(kept, steps, access);
            }

            var point = transaction.CreateTicket() is { } ticket
                ? new ResumePoint(TicketSigner.Write(seal, ticket, transaction.Options), (ulong)transaction.Digest!.Value)
                : null;
            return failed is null
                ? new(StateOf(transaction))
                {
                    Results = results,
                    Point = point,
                    Index = ((transaction.Stage as Committed)?.Index ?? position.AcknowledgedOf(transaction.Options.Database)).Value,
                    Counters = steps.Counters is null ? null : kept.Counters,
                }
                : failed with
                {
                    Failure = schema.Explain(failed.Failure!),
                    Point = point,
                };
        }
        finally
        {
            kept.UsedAtMs = Environment.TickCount64;
            kept.Gate.Release();
        }
    }

    /// <summary>The name of a transaction's stage for clients. Requests take turns, so none of them finds it committing.</summary>
    private static string StateOf(Transaction transaction) =>
        transaction.Stage switch
        {
            Open => "open",
            Committed => "committed",
            RolledBack => "rolled_back",
            _ => "unknown",
        };

    /// <summary>Checks that the transaction has not ended, unless the steps only repeat its end.</summary>
    private static TransactionOutcome? FindRefusal(Transaction transaction, TransactionSteps steps)
    {
        var refusal = (transaction.Stage, steps) switch
        {
            (Committed, { EndsWithCommit: true, Statements: [] }) or (RolledBack, { EndsWithRollback: true, Statements: [] }) => null,
            (Committed(var index), _) => new(
                FailureCode.NoSuchTransaction,
                $"The transaction was already committed in entry {index.Value}. Nothing was done."
            ),
            (RolledBack(null), _) => new(FailureCode.NoSuchTransaction, "The transaction was rolled back. Nothing was done."),

            // Also for a rollback, which cannot undo a commit with an unknown outcome.
            _ => transaction.Loss,
        };
        return refusal is null ? null : new(StateOf(transaction), refusal);
    }

    /// <summary>Checks all statements before the first one runs, because this error carries neither results nor counters.</summary>
    private static void RejectBeginAndEnd(TransactionSteps steps)
    {
        foreach (var (i, statement) in steps.Statements.Index())
        {
            if (
                TransactionControl.Parse(statement.Sql)?.Verb is TransactionVerb.Begin or TransactionVerb.Commit or TransactionVerb.Rollback
            )
            {
                throw StrictJson.Bad(
                    $"Statement {i} begins or ends a transaction. No statement of this request was executed; use \"commit\": true or "
                        + "\"rollback\": true instead."
                );
            }
        }
    }

    /// <returns>Null unless a statement has failed.</returns>
    private async Task<TransactionOutcome?> ExecuteAsync(
        KeptTransaction kept,
        TransactionSteps steps,
        List<StatementResult> results,
        MemoryReservation memory,
        CancellationToken cancellation
    )
    {
        var transaction = kept.Transaction;
        var limit = timeouts.Of(steps.Timeout, transaction.Options.Token);
        foreach (var statement in steps.Statements)
        {
            var outcome = await transaction.RunAsync(statement with { Counters = kept.Counters }, limit, memory, cancellation);
            kept.Counters = outcome.Result?.Counters ?? outcome.Failure?.Counters ?? kept.Counters;
            if (outcome.Failure is { } failure)
            {
                if (steps.Begin is not null && ErrorKind.Of(failure.Code).IsRetryable)
                {
                    // The client sends the whole request again, and this transaction must not keep the write lock meanwhile.
                    transaction.Dispose();
                }

                return new(StateOf(transaction), failure with { StatementIndex = results.Count })
                {
                    Counters = steps.Counters is null ? null : kept.Counters,
                };
            }

            results.Add(outcome.Result!);
        }

        return null;
    }

    /// <summary>Commits or rolls back, if the steps end so.</summary>
    /// <returns>Null unless the commit has failed.</returns>
    private async Task<TransactionOutcome?> EndAsync(KeptTransaction kept, TransactionSteps steps, ClientAccess access)
    {
        var transaction = kept.Transaction;
        if (steps.EndsWithRollback)
        {
            transaction.Dispose();
        }

        if (!steps.EndsWithCommit)
        {
            return null;
        }

        // Wait even if the client disconnects, because a repeated commit must get this result.
        var limit = timeouts.Of(steps.Timeout, transaction.Options.Token);
        (var result, kept.Counters) = await CommitAsync(transaction, steps.Id, kept.Counters, access, limit, CancellationToken.None);
        return result is WriteResult.NotDone { Failure: var failure } ? new(StateOf(transaction), failure) : null;
    }

    /// <summary>Checks the options that a client has asked for, limits their duration, and adds the client.</summary>
    private TransactionOptions OptionsOf(ClientAccess access, TransactionOptions request)
    {
        if (!DatabaseName.TryParse(request.Database, out var database))
        {
            throw StrictJson.Bad($"\"{request.Database}\" is not a valid database name. Nothing was done.");
        }

        access.Require(database);
        if (request.Mode == TransactionMode.ReadOnly && (request.NeedsMaster || request.WithoutForeignKeys))
        {
            throw StrictJson.Bad(
                "\"schema\": true and \"foreign_keys\": false are valid only for transactions that can write, not for "
                    + "the mode read_only. Nothing was done."
            );
        }

        if (request.LocksAtFirstWrite && request.Mode != TransactionMode.Deferred)
        {
            throw StrictJson.Bad("\"lock_at_first_write\": true is valid only for the mode deferred. Nothing was done.");
        }

        var limits = registry.Limits;
        var duration = request.Duration ?? (request.KeepsAlive ? new[] { limits.Lifetime, limits.Timeout }.Max() : null);
        var durationMax = new[] { limits.Lifetime, limits.Timeout, timeouts.Of(duration, access.Token) }.Max();
        return request with
        {
            Database = database.Value,
            Duration = duration > durationMax ? durationMax : duration,
            Client = access.Client,
            Token = access.Token,
            RefusesLocalTime = access.RefusesLocalTime,
        };
    }
}
