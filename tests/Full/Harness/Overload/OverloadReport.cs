using System.Globalization;
using System.Text;

namespace DistDb.Tests.Harness.Overload;

/// <summary>The result of an overload test.</summary>
/// <param name="Acknowledged">Number of writes with status 200.</param>
/// <param name="Answers">Number of responses by code, including lost connections.</param>
/// <param name="Lost">Number of acknowledged writes that are missing.</param>
/// <param name="Doubled">Number of writes that were applied more than once.</param>
/// <param name="Unasked">Number of rejected writes that were applied.</param>
/// <param name="PeakMemoryBytes">Peak resident memory of each node.</param>
/// <param name="DeadNodes">Nodes that have exited.</param>
/// <param name="RecoveryTime">Time from the last response until a write had succeeded through each node.</param>
internal sealed record OverloadReport(
    int Acknowledged,
    IReadOnlyDictionary<string, int> Answers,
    int Lost,
    int Doubled,
    int Unasked,
    IReadOnlyList<long> PeakMemoryBytes,
    IReadOnlyList<int> DeadNodes,
    TimeSpan RecoveryTime
)
{
    /// <summary>Whether all guarantees were kept. The caller checks the memory use.</summary>
    public bool IsClean => Lost == 0 && Doubled == 0 && Unasked == 0 && DeadNodes.Count == 0 && Acknowledged > 0;

    public override string ToString()
    {
        var text = new StringBuilder();
        text.AppendLine(CultureInfo.InvariantCulture, $"acknowledged   {Acknowledged}");
        foreach (var (code, count) in Answers.OrderByDescending(a => a.Value))
        {
            text.AppendLine(CultureInfo.InvariantCulture, $"  {code, -20} {count}");
        }

        text.AppendLine(CultureInfo.InvariantCulture, $"lost           {Lost}");
        text.AppendLine(CultureInfo.InvariantCulture, $"doubled        {Doubled}");
        text.AppendLine(CultureInfo.InvariantCulture, $"done unasked   {Unasked}");
        text.AppendLine(CultureInfo.InvariantCulture, $"peak memory    {string.Join(", ", PeakMemoryBytes.Select(b => $"{b >> 20} MiB"))}");
        text.AppendLine(CultureInfo.InvariantCulture, $"dead nodes     {(DeadNodes.Count == 0 ? "none" : string.Join(", ", DeadNodes))}");
        text.AppendLine(CultureInfo.InvariantCulture, $"recovered in   {RecoveryTime.TotalMilliseconds:0} ms");
        return text.ToString();
    }
}
