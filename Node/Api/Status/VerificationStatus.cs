using System.Text.Json.Serialization;
using DistDb.Node.Repair.Integrity;

namespace DistDb.Node.Api.Status;

/// <summary>The body of <c>POST /cluster/verify</c>. It may be empty.</summary>
[JsonUnmappedMemberHandling(JsonUnmappedMemberHandling.Disallow)]
internal sealed record VerifyRequest
{
    /// <summary>Whether nodes that differ from the majority, or have damaged files, replace their content.</summary>
    public bool Repair { get; init; }

    /// <summary>A database whose content on this node is right. Only that one is compared, and other content is replaced.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? Keep { get; init; }
}

/// <summary>The result of a verification: the response of <c>POST /cluster/verify</c>, and part of <c>GET /status</c>.</summary>
/// <param name="Outcome"><c>equal</c>; <c>incomplete</c>: no differences, but not all nodes could check; <c>differs</c>;
/// <c>no_majority</c>.</param>
/// <param name="Index">The log entry at which the last databases were compared.</param>
/// <param name="At">The time, in UTC.</param>
/// <param name="Repair">Whether nodes that are not healthy replace their content.</param>
/// <param name="Nodes">All members of the cluster.</param>
internal sealed record VerificationStatus(
    string Outcome,
    long Index,
    DateTimeOffset At,
    long DurationMs,
    int DatabaseCount,
    bool Repair,
    IReadOnlyList<NodeVerdictStatus> Nodes,
    IReadOnlyList<DatabaseDifferenceStatus> Databases
)
{
    public static VerificationStatus Of(VerificationResult result) =>
        new(
            result.OutcomeName,
            result.Index.Value,
            result.At,
            (long)result.Duration.TotalMilliseconds,
            result.DatabaseCount,
            result.Repairs,
            [.. result.Nodes.Select(n => new NodeVerdictStatus(n.Node.Value, NameOf(n.Health), n.Damage, n.Problem))],
            [
                .. result
                    .Differences.GroupBy(d => d.Database)
                    .Select(database => new DatabaseDifferenceStatus(
                        database.Key,
                        [.. database.Select(d => new TableDifferenceStatus(d.Table, [.. d.Nodes.Select(n => n.Value)], d.Detail))]
                    )),
            ]
        );

    private static string NameOf(ComparisonVerdict health) =>
        health switch
        {
            ComparisonVerdict.Healthy => "healthy",
            ComparisonVerdict.Differs => "differs",
            ComparisonVerdict.Damaged => "damaged",
            ComparisonVerdict.Silent => "silent",
            _ => "undecided",
        };
}

/// <summary>The result of a verification for one node.</summary>
/// <param name="Health"><c>healthy</c>, <c>differs</c>, <c>damaged</c>, <c>silent</c> (it could not check) or <c>undecided</c> (there is
/// no majority).</param>
/// <param name="Damage">What SQLite found wrong with its files, or null.</param>
/// <param name="Problem">Why it is <c>silent</c>; otherwise null.</param>
internal sealed record NodeVerdictStatus(int Id, string Health, string? Damage, string? Problem);

/// <summary>A database that differs between nodes.</summary>
/// <param name="Tables">Its tables that differ.</param>
internal sealed record DatabaseDifferenceStatus(string Name, IReadOnlyList<TableDifferenceStatus> Tables);

/// <summary>A table that differs between nodes.</summary>
/// <param name="Table">Its name; <c>sqlite_schema</c> for the schema.</param>
/// <param name="Nodes">Nodes that differ from the majority, or from the first node if there is no majority.</param>
internal sealed record TableDifferenceStatus(string Table, IReadOnlyList<int> Nodes, string Detail);
