using System.Globalization;
using System.Text;

namespace DistDb.Tests.Harness.Fuzz;

/// <summary>The result of a fuzzer run.</summary>
/// <param name="Seed">The seed, to reproduce the run.</param>
/// <param name="Sent">Number of requests.</param>
/// <param name="Answers">Number of responses by code; <c>ok</c> for successes, <c>closed</c> for raw bytes without a response.</param>
/// <param name="Findings">The problems found.</param>
internal sealed record FuzzReport(int Seed, int Sent, IReadOnlyDictionary<string, int> Answers, IReadOnlyList<string> Findings)
{
    private const int ShownMax = 20;

    public bool IsClean => Findings.Count == 0;

    public override string ToString()
    {
        var text = new StringBuilder();
        text.AppendLine(CultureInfo.InvariantCulture, $"seed           {Seed}");
        text.AppendLine(CultureInfo.InvariantCulture, $"sent           {Sent}");
        foreach (var (code, count) in Answers.OrderByDescending(a => a.Value))
        {
            text.AppendLine(CultureInfo.InvariantCulture, $"  {code, -20} {count}");
        }

        text.AppendLine(CultureInfo.InvariantCulture, $"findings       {Findings.Count}");
        foreach (var finding in Findings.Take(ShownMax))
        {
            text.AppendLine(finding);
        }

        return text.ToString();
    }
}
