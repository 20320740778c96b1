using DistDb.Data.Calls;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Api.Query;
using DistDb.Node.Api.Sessions;
using DistDb.Node.Cluster;
using DistDb.Node.Commands;

namespace DistDb.Node.Api.Calls;

/// <summary>Converts calls to the requests of the JSON API, with the same checks.</summary>
internal static class CallRequests
{
    /// <summary>Converts a call outside of a transaction.</summary>
    /// <exception cref="RequestRejectedException">It is invalid.</exception>
    public static QueryRequest ToQuery(Call call)
    {
        var statements = StatementsOf(call);
        var isBatch = call.Kind == CallKind.Batch;
        if (statements.Count == 0 || (statements.Count > 1 && !isBatch))
        {
            throw StrictJson.Bad($"A call of the kind {call.Kind} cannot have {statements.Count} statements. Nothing was done.");
        }

        var command = call.Kind switch
        {
            CallKind.Query => CommandKind.Query,
            CallKind.Run => CommandKind.Run,
            _ => CommandKind.Exec,
        };
        return new RequestFields(command)
        {
            Query = isBatch ? null : statements[0].Sql,
            Parameters = isBatch ? null : statements[0].Parameters,
            Transaction = isBatch ? statements : null,
            Counters = call.Counters,
            Database = call.Database,
            Id = call.Id,
            Consistency =
                call.Has(CallOptions.Strong) ? (call.Has(CallOptions.Leased) ? "leased" : "strong")
                : call.Has(CallOptions.Offline) ? "tentative"
                : "local",
            MinIndex = call.MinIndex,
            TimeoutMs = call.TimeoutMs > 0 ? call.TimeoutMs : null,
            ForeignKeys = !call.Has(CallOptions.WithoutForeignKeys),
            IsOffline = call.Has(CallOptions.Offline),
        }.ToRequest();
    }

    /// <summary>Converts a call that begins, continues or ends a transaction.</summary>
    /// <exception cref="RequestRejectedException">It is invalid.</exception>
    public static TransactionSteps ToSteps(Call call) =>
        new(
            StatementsOf(call),
            EndsWithCommit: call.Kind == CallKind.Commit,
            EndsWithRollback: call.Kind == CallKind.Rollback,
            RequestFields.RequireValidId(call.Id),
            call.Counters,
            call.TimeoutMs > 0 ? TimeSpan.FromMilliseconds(call.TimeoutMs) : null
        )
        {
            Ticket = call.Kind == CallKind.Begin ? call.Transaction : null,
            Begin =
                call.Kind == CallKind.Begin
                    ? new()
                    {
                        Database = call.Database,
                        Mode = call.Mode,
                        Duration = call.DurationMs > 0 ? TimeSpan.FromMilliseconds(call.DurationMs) : null,
                        KeepsAlive = true,
                        WantsTickets = call.Has(CallOptions.Resumable),
                        LocksAtFirstWrite = call.Has(CallOptions.LocksAtFirstWrite),
                        IsStrong = call.Has(CallOptions.Strong),
                        MayUseLease = call.Has(CallOptions.Leased),
                        WithoutForeignKeys = call.Has(CallOptions.WithoutForeignKeys),
                        NeedsMaster = call.Has(CallOptions.Schema),

                        // Applications get ids only from queries.
                        HidesIds = true,
                        MinIndex = new(call.MinIndex),
                    }
                    : null,
        };

    private static List<Statement> StatementsOf(Call call)
    {
        // A batch can be a whole transaction, which would otherwise come step by step, and block other writes several times as long.
        var countMax = call.Kind == CallKind.Batch ? TransactionLimits.DefaultStatementsMax : HttpLimits.StatementsMax;
        if (call.Statements.Count > countMax)
        {
            throw new RequestRejectedException(
                FailureCode.TooLarge,
                $"The command has more than {countMax} statements. Nothing was done; split it."
            );
        }

        var statements = new List<Statement>(call.Statements.Count);
        while (statements.Count < call.Statements.Count)
        {
            var given = call.Statements[statements.Count];
            var statement = new Statement(given.Sql, StatementParameters.FromPositional(given.Values));
            statements.Add(
                given is { ExpectedRows: null, References: null } ? statement : WithConditions(statement, call, statements.Count)
            );
        }

        return statements;
    }

    private static Statement WithConditions(Statement statement, Call call, int position)
    {
        var (given, where) = (call.Statements[position], $"statements[{position}]");
        if (call.Kind != CallKind.Batch)
        {
            throw StrictJson.Bad($"\"{where}\" has expected rows or references, which are valid only in a batch. Nothing was done.");
        }

        if (given.ExpectedRows is not null)
        {
            ReferenceParser.RequireRepeatable(given.Sql, where);
        }

        List<ParameterReference> references = [];
        foreach (var (parameter, (source, column)) in given.References?.OrderBy(reference => reference.Key).ToArray() ?? [])
        {
            if ((uint)parameter >= given.Values.Count || (uint)source >= position || column < 0)
            {
                throw StrictJson.Bad(
                    $"\"{where}\" has a reference without a parameter, an earlier statement or a column. Nothing was done."
                );
            }

            ReferenceParser.RequireRepeatable(call.Statements[source].Sql, where);
            references.Add(new(parameter, source, column, ColumnName: null));
        }

        return statement with
        {
            ExpectedRows = given.ExpectedRows,
            References = references,
        };
    }
}
