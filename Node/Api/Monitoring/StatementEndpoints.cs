using System.Text.Json.Serialization;
using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Api.Status;
using DistDb.Node.Cluster;
using DistDb.Node.Cluster.Monitoring;
using DistDb.Node.Commands;
using DistDb.Node.Database;
using DistDb.Node.Database.Reads;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Statements;
using DistDb.Node.Requests;
using DistDb.Node.Requests.Reads;

namespace DistDb.Node.Api.Monitoring;

/// <summary><c>GET /statements</c> returns the cluster's statement statistics, and <c>POST /statements/plan</c> explains one.</summary>
internal static class StatementEndpoints
{
    private const string ReadSchema = "SELECT rowid, type, name, tbl_name, sql FROM sqlite_master WHERE sql IS NOT NULL ORDER BY rowid";

    /// <summary>The search for an index uses a core, so only one runs at a time.</summary>
    private static readonly SemaphoreSlim _advisor = new(1);

    public static void Map(IEndpointRouteBuilder routes)
    {
        routes.MapGet("/statements", ListAsync).Accepts("local").Needs(TokenRole.Read);
        routes.MapPost("/statements/plan", ExplainAsync).Needs(TokenRole.Read);
    }

    private static async Task<IResult> ListAsync(
        HttpContext context,
        Authority authority,
        NodeActivity activity,
        ClusterPoll poll,
        Gates gates
    )
    {
        using var slot = gates.Requests.Enter(context);
        var access = ClientAccess.Of(context);
        var sinceMs = access.Token is { Role: < TokenRole.Admin } token ? token.CreatedMs : 0;
        StatementsAnswer answer = new(
            [.. activity.Statistics.List(database => authority.IdOf(database.Name) == database && access.MayUse(database.Name), sinceMs)],
            []
        );
        if (!ClusterPoll.IsLocal(context))
        {
            var (others, missing) = await poll.GetAsync(context, "/statements", ApiJsonContext.Default.StatementsAnswer);
            var all = StatementTotals.Merge(others.SelectMany(other => other.Answer.Statements).Concat(answer.Statements));
            answer = new([.. all.Take(StatementStatistics.CountMax)], missing);

            // The texts of this node's own statements are not copies.
            if (!RequestBody.OpenMemory(context).TryGrowForRead(answer.Statements.Sum(s => (long)s.Sql.Length)))
            {
                return Problem.ToResult(MemoryBudget.Exhausted);
            }
        }

        return Results.Json(answer, ApiJsonContext.Default.StatementsAnswer);
    }

    private static async Task<IResult> ExplainAsync(
        HttpContext context,
        RequestTimeouts timeouts,
        LocalDatabases local,
        ReadService reads,
        Gates gates
    )
    {
        using var slot = gates.Requests.Enter(context);
        var memory = RequestBody.OpenMemory(context);
        var request = await JsonBody.ReadAsync(
            context,
            ApiJsonContext.Default.PlanRequest,
            """{"sql": "SELECT * FROM users WHERE username = ?", "database": "main"}"""
        );
        if (request.Database is null || !DatabaseName.TryParse(request.Database, out var database))
        {
            throw StrictJson.Bad($"\"{request.Database}\" is not a valid database name: {DatabaseName.Rule}. Nothing was done.");
        }

        ClientAccess.Of(context).Require(database);
        var normalized = SqlNormalizer.Normalize(request.Sql ?? "");
        if (normalized.Length == 0 || normalized.EndsWith(SqlNormalizer.Cut, StringComparison.Ordinal))
        {
            throw StrictJson.Bad($"\"sql\" must be complete statements of 1 to {SqlNormalizer.LengthMax} characters. Nothing was done.");
        }

        var deadline = timeouts.NewDeadline();
        List<string> plan = [];
        string? index = null;
        foreach (var statement in StatementSplitter.Split(normalized).Where(IsPlanned))
        {
            var depths = new Dictionary<long, int> { [0] = -1 };
            var steps = await QueryAsync(IndexAdvisor.Explain(statement.Text));
            plan.AddRange(
                steps.Select(s => new string(' ', 2 * (depths[s[0].Integer] = depths.GetValueOrDefault(s[1].Integer) + 1)) + s[3].Text)
            );
            if (index is null && !deadline.HasPassed && steps.Any(step => IndexAdvisor.IsScan(step[3].Text)))
            {
                var schema = await QueryAsync(new(ReadSchema, StatementParameters.None));
                await _advisor.WaitAsync(context.RequestAborted);
                try
                {
                    index = local.SuggestIndex(
                        statement.Text,
                        [.. schema.Select(o => new SchemaObject(o[0].Integer, o[1].Text, o[2].Text, o[3].Text, o[4].Text))]
                    );
                }
                finally
                {
                    _advisor.Release();
                }
            }
        }

        return Results.Json(new(plan, plan.Any(step => IndexAdvisor.IsScan(step.TrimStart())), index), ApiJsonContext.Default.PlanAnswer);

        async Task<IReadOnlyList<SqlValue[]>> QueryAsync(Statement query)
        {
            var limits = new ReadLimits(deadline.Remaining) { RowsMax = long.MaxValue, Memory = memory };
            var read = await reads.QueryAsync(database.Value, query, default, limits, context.RequestAborted);

            // The name may belong to another tenant by now.
            ClientAccess.Of(context).Require(database);
            return read switch
            {
                QueryResult.Done { Rows: var rows } => rows.Rows,
                QueryResult.NotDone { Failure: var failure } => throw new RequestRejectedException(failure),
                var result => throw new System.Diagnostics.UnreachableException(result.GetType().Name),
            };
        }
    }

    private static bool IsPlanned(ScriptStatement statement) =>
        new StatementShape(statement.Text) is { Verb: "SELECT" } or { ChangesRows: true };
}

/// <summary>The response of <c>GET /statements</c>.</summary>
/// <param name="Statements">The highest total time first.</param>
internal sealed record StatementsAnswer(IReadOnlyList<StatementTotals> Statements, IReadOnlyList<MissingNode> Missing);

/// <summary>The body of <c>POST /statements/plan</c>.</summary>
/// <param name="Sql">One or more statements. They are not executed, and their values are ignored.</param>
[JsonUnmappedMemberHandling(JsonUnmappedMemberHandling.Disallow)]
internal sealed record PlanRequest([property: JsonRequired] string Sql, string Database = "main");

/// <summary>The response of <c>POST /statements/plan</c>.</summary>
/// <param name="Plan">The steps of <c>EXPLAIN QUERY PLAN</c>, with two spaces for each level.</param>
/// <param name="Scans">Whether a step reads a whole table or index.</param>
/// <param name="Index">A <c>CREATE INDEX</c> that would save a scan, or null.</param>
internal sealed record PlanAnswer(IReadOnlyList<string> Plan, bool Scans, string? Index);
