using System.Text.Json.Serialization;

namespace DistDb.Tools.Bench;

/// <summary>The output of <c>send-dummy --json</c>.</summary>
/// <param name="Run">Identifies the run; part of its usernames and request IDs.</param>
/// <param name="Inserted">Number of inserted rows.</param>
/// <param name="Failed">Number of failed inserts.</param>
/// <param name="Interrupted">Number of inserts still running when the tool was interrupted.</param>
/// <param name="Seconds">Duration of the run.</param>
/// <param name="InsertsPerSecond">Inserted rows per second.</param>
internal sealed record RunSummary(string Run, int Inserted, int Failed, int Interrupted, double Seconds, double InsertsPerSecond);

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower)]
[JsonSerializable(typeof(RunSummary))]
internal sealed partial class RunJson : JsonSerializerContext;
