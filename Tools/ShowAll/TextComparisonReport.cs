using System.Globalization;
using Spectre.Console;

namespace DistDb.Tools.ShowAll;

/// <summary>Prints the rows of each table and replica, with a summary in the last line.</summary>
/// <param name="rowsMax">The rows to print of each table. With <see cref="int.MaxValue"/>, long values are not shortened either.</param>
internal sealed class TextComparisonReport(TextWriter output, int rowsMax) : IComparisonReport
{
    private static readonly Style _good = new(Color.Green);
    private static readonly Style _bad = new(Color.Red);
    private static readonly Style _quiet = new(Color.Grey);
    private static readonly Style _heading = new(decoration: Decoration.Bold);

    private readonly IAnsiConsole _console = ToolConsole.Create(output);

    public void Add(TableComparison table)
    {
        _console.Line(table.Database == "main" ? $"Table {table.Table}" : $"Table {table.Table} of database {table.Database}", _heading);
        foreach (var content in table.Contents)
        {
            AddContent(content, table.Finding is { Kind: FindingKind.Rows } ? RowDifference.Find(content, table.Contents) : []);
        }

        _console.WriteLine();
    }

    public void Finish(ComparisonResult result)
    {
        foreach (var replica in result.Replicas.Where(replica => replica.Failure is not null))
        {
            _console.Line($"Node {replica.Id} ({replica.Address.GetLeftPart(UriPartial.Authority)}) {replica.Failure}.", _bad);
        }

        foreach (var finding in result.Findings)
        {
            var database = finding.Database == "main" || finding.Name is null ? "" : $" in database {finding.Database}";
            _console.Line(
                $"{(finding.Kind == FindingKind.Undecided ? "Unknown" : "Different")}{database}: {finding.Detail.TrimEnd('.')}.",
                _bad
            );
        }

        _console.Line(Summary(result), result.IsSuccess ? _good : _bad);
    }

    private void AddContent(TableContent content, HashSet<int> different)
    {
        _console.Line(
            $"Node {content.Replica.Id}: {(content.RowCount is { } count ? Count(count, "row") : "unknown number of rows")}",
            _quiet
        );
        if (content.Rows.Count > 0)
        {
            var table = new ToolTable([.. content.Columns]);
            foreach (var (i, row) in content.Rows.Index())
            {
                var texts = row.Select(value => ToolConsole.Show(value, quoted: false, cut: rowsMax < int.MaxValue));
                table.Add([.. texts.Select(text => new ToolCell(text, different.Contains(i) ? Color.Red : null))]);
            }

            table.Write(output, isCsv: false);
        }

        if (rowsMax > 0 && content.RowCount - content.Rows.Count is > 0 and var more)
        {
            _console.Line($"… and {Count(more, "more row")}", _quiet);
        }
    }

    private static string Summary(ComparisonResult result)
    {
        var compared = result.Compared.Count;
        var failed = result.Replicas.Count - compared;
        var without = failed == 0 ? "" : $"; {failed} of {Count(result.Replicas.Count, "node")} could not be compared";
        if (result.Findings.Any(finding => finding.Kind != FindingKind.Undecided))
        {
            return $"Replicas differ{without}.";
        }

        if (result.Findings.Count > 0)
        {
            return $"Unable to determine whether the replicas are identical{without}.";
        }

        if (compared <= 1)
        {
            return failed > 0
                ? "Nothing to compare: "
                    + $"{(compared == 1 ? $"only node {result.Compared[0].Id} could be read" : "no node could be read completely")}."
                : $"There is one replica: {What(result)}.";
        }

        return failed > 0
            ? $"Replicas of {Replica.NamesOf(result.Compared)} are identical{without}."
            : $"Replicas are identical: {Count(compared, "node")}, {What(result)}.";
    }

    private static string What(ComparisonResult result) =>
        $"{Count(result.TableCount, "table")}, {Count(result.RowCount, "row")}, at index "
        + (
            result.IndexMin == result.IndexMax
                ? $"{result.IndexMax}"
                : $"{result.IndexMin} to {result.IndexMax} (there were writes in the meantime)"
        );

    private static string Count(long count, string what) =>
        string.Create(CultureInfo.InvariantCulture, $"{count:N0} {what}{(count == 1 ? "" : "s")}");
}
