using System.Text.Json;
using System.Text.Json.Serialization;
using DistDb.Data.Core;
using DistDb.Node.Api.Admin;
using DistDb.Node.Api.Csv;
using DistDb.Node.Api.Monitoring;
using DistDb.Node.Api.Query;
using DistDb.Node.Api.Status;
using Microsoft.AspNetCore.Mvc;

namespace DistDb.Node.Api;

/// <summary>JSON serialization of everything except query results. Names are in snake_case.</summary>
[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower, AllowDuplicateProperties = false)]
[JsonSerializable(typeof(NodeStatus))]
[JsonSerializable(typeof(ClusterStatus))]
[JsonSerializable(typeof(HealthStatus))]
[JsonSerializable(typeof(ActivityAnswer))]
[JsonSerializable(typeof(StatementsAnswer))]
[JsonSerializable(typeof(PlanRequest))]
[JsonSerializable(typeof(PlanAnswer))]
[JsonSerializable(typeof(ImportAnswer))]
[JsonSerializable(typeof(ImportProgress))]
[JsonSerializable(typeof(LogLevelRequest))]
[JsonSerializable(typeof(LogLevelAnswer))]
[JsonSerializable(typeof(PromoteRequest))]
[JsonSerializable(typeof(PromoteAnswer))]
[JsonSerializable(typeof(ResetTimeAnswer))]
[JsonSerializable(typeof(SharedSettings))]
[JsonSerializable(typeof(MemberRequest))]
[JsonSerializable(typeof(MembersAnswer))]
[JsonSerializable(typeof(VerifyRequest))]
[JsonSerializable(typeof(VerificationStatus))]
[JsonSerializable(typeof(DatabasesAnswer))]
[JsonSerializable(typeof(TokenRequest))]
[JsonSerializable(typeof(NewTokenAnswer))]
[JsonSerializable(typeof(TokensAnswer))]
[JsonSerializable(typeof(RevokedTokenAnswer))]
[JsonSerializable(typeof(AccessAnswer))]
[JsonSerializable(typeof(SavedQueryFields))]
[JsonSerializable(typeof(SavedQueriesAnswer))]
[JsonSerializable(typeof(SavedQueryChangeAnswer))]
[JsonSerializable(typeof(RestoreAnswer))]
[JsonSerializable(typeof(BackupsAnswer))]
[JsonSerializable(typeof(RestoreRequest))]
[JsonSerializable(typeof(MoveAnswer))]
[JsonSerializable(typeof(MoveRequest))]
[JsonSerializable(typeof(MoveStepAnswer))]
[JsonSerializable(typeof(ArrivalAnswer))]
[JsonSerializable(typeof(SamplesAnswer))]
[JsonSerializable(typeof(QueuedWriteAnswer))]
[JsonSerializable(typeof(OutboxAnswer))]
[JsonSerializable(typeof(ProblemDetails))]
[JsonSerializable(typeof(SessionCounters))]
[JsonSerializable(typeof(JsonElement))]
[JsonSerializable(typeof(string))]
[JsonSerializable(typeof(int))]
internal sealed partial class ApiJsonContext : JsonSerializerContext;

/// <summary>
/// Serialization of a node's status only. A node needs it several times a second from its start, so this avoids generating code for
/// reading.
/// </summary>
[JsonSourceGenerationOptions(
    GenerationMode = JsonSourceGenerationMode.Serialization,
    PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower
)]
[JsonSerializable(typeof(NodeStatus))]
internal sealed partial class NodeStatusJsonContext : JsonSerializerContext;

/// <summary>The response of <c>GET /health/...</c>.</summary>
/// <param name="Status"><c>live</c>, <c>ready</c>, <c>not_ready</c> or <c>repairing</c>.</param>
/// <param name="Detail">Why the node is not ready; otherwise null.</param>
/// <param name="Checks">With <c>?verbose</c>, the result of each check.</param>
internal sealed record HealthStatus(
    string Status,
    string? Detail = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] IReadOnlyList<HealthCheckStatus>? Checks = null
);

/// <summary>The result of a health check.</summary>
/// <param name="Detail">The problem, as a sentence; null if there is none.</param>
internal sealed record HealthCheckStatus(string Name, bool Ok, string? Detail);
