using System.Globalization;
using System.Text;
using DistDb.Tests.Checkers.Linearizability;
using DistDb.Tests.Harness.Soak.Clients;

namespace DistDb.Tests.Harness.Soak;

/// <summary>The result of a run.</summary>
/// <param name="Options">The options.</param>
/// <param name="Elapsed">The total duration.</param>
/// <param name="Faults">Number of faults by type.</param>
/// <param name="Statistics">The clients' statistics.</param>
/// <param name="LongestPause">The longest pause of writes while a majority was healthy, if any.</param>
/// <param name="Findings">The errors found.</param>
/// <param name="KeptFolder">The folder with the nodes' files and logs, if there are errors.</param>
internal sealed record SoakReport(
    SoakOptions Options,
    TimeSpan Elapsed,
    IReadOnlyDictionary<string, int> Faults,
    Statistics Statistics,
    WritePause? LongestPause,
    IReadOnlyList<(FindingKind Kind, string Text)> Findings,
    string? KeptFolder
)
{
    private const int FindingsShown = 10;

    public bool IsClean => Findings.Count == 0;

    /// <summary>Formats the statistics as a table, followed by the errors found.</summary>
    public override string ToString()
    {
        var text = new StringBuilder();
        text.AppendLine(CultureInfo.InvariantCulture, $"seed {Options.Seed}, {Options.NodeCount} nodes, {Elapsed:hh\\:mm\\:ss} in all");
        text.AppendLine();
        text.AppendLine("faults injected");
        foreach (var (kind, count) in Faults.OrderBy(f => f.Key, StringComparer.Ordinal))
        {
            text.AppendLine(CultureInfo.InvariantCulture, $"  {kind, -40} {count, 8}");
        }

        text.AppendLine(CultureInfo.InvariantCulture, $"  {"in all", -40} {Faults.Values.Sum(), 8}");
        text.AppendLine();
        text.AppendLine(CultureInfo.InvariantCulture, $"{"operations", -42} {"ok", 8} {"failed", 8} {"unknown", 8}");
        foreach (var operation in Statistics.Counts.Keys.Select(k => k.Operation).Distinct().Order(StringComparer.Ordinal))
        {
            text.AppendLine(
                CultureInfo.InvariantCulture,
                $"  {operation, -40} {Of(operation, Outcome.Done), 8} {Of(operation, Outcome.NotDone), 8} "
                    + $"{Of(operation, Outcome.Unknown), 8}"
            );
        }

        text.AppendLine(
            CultureInfo.InvariantCulture,
            $"  {"in all", -40} {Sum(Outcome.Done), 8} {Sum(Outcome.NotDone), 8} {Sum(Outcome.Unknown), 8}"
        );
        text.AppendLine();
        text.AppendLine("answers other than 200");
        foreach (var (code, count) in Statistics.Refusals.OrderBy(r => r.Key, StringComparer.Ordinal))
        {
            text.AppendLine(CultureInfo.InvariantCulture, $"  {code, -40} {count, 8}");
        }

        text.AppendLine();
        text.AppendLine("found");
        foreach (var kind in Enum.GetValues<FindingKind>())
        {
            text.AppendLine(CultureInfo.InvariantCulture, $"  {NameOf(kind), -40} {Findings.Count(f => f.Kind == kind), 8}");
        }

        text.AppendLine();
        text.AppendLine(
            CultureInfo.InvariantCulture,
            $"histories checked: {Statistics.CheckedCount}, with {Statistics.CheckSteps} transitions"
        );
        text.AppendLine(CultureInfo.InvariantCulture, $"histories of transactions checked: {Statistics.TransactionCheckCount}");
        text.AppendLine(CultureInfo.InvariantCulture, $"longest without a write: {Describe(Statistics.LongestGap)}");
        text.AppendLine(CultureInfo.InvariantCulture, $"  while a majority was healthy: {LongestPause}");
        foreach (var (kind, what) in Findings.Where((f, number) => number < FindingsShown || f.Kind == FindingKind.WritesPaused))
        {
            text.AppendLine().AppendLine(CultureInfo.InvariantCulture, $"{NameOf(kind)}: {what}");
        }

        if (KeptFolder is not null)
        {
            text.AppendLine()
                .AppendLine(CultureInfo.InvariantCulture, $"The nodes' files, their logs and soak.log are kept in {KeptFolder}");
        }

        return text.ToString();
    }

    private static string NameOf(FindingKind kind) =>
        kind switch
        {
            FindingKind.Lost => "lost writes",
            FindingKind.Doubled => "doubled writes",
            FindingKind.Phantom => "writes done though answered as not done",
            FindingKind.NotLinearizable => "not linearizable (stale strong reads)",
            FindingKind.NotSerializable => "not serializable",
            FindingKind.Undecided => "undecided histories",
            FindingKind.LocalRead => "wrong local reads",
            FindingKind.MoneyMade => "sums that changed",
            FindingKind.Divergent => "divergent replicas",
            FindingKind.WrongDatabases => "databases that are there though dropped, or missing",
            FindingKind.WritesPaused => "pauses of writes with a healthy majority",
            FindingKind.Unexpected => "unexpected answers and ends",
            _ => throw new ArgumentOutOfRangeException(nameof(kind)),
        };

    private static string Describe((TimeSpan Time, string Faults) gap) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"{gap.Time.TotalSeconds:F2} s ({(gap.Faults.Length > 0 ? gap.Faults : "no fault under way when it ended")})"
        );

    private int Of(string operation, Outcome fate) => Statistics.Counts.GetValueOrDefault((operation, fate));

    private int Sum(Outcome fate) => Statistics.Counts.Where(c => c.Key.Outcome == fate).Sum(c => c.Value);
}
