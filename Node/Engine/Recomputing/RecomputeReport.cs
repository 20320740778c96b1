namespace DistDb.Node.Engine.Recomputing;

/// <summary>The problems that <see cref="ComputedContent"/> found, each as one or two sentences.</summary>
internal sealed class RecomputeReport
{
    /// <summary>Rows that violate a constraint, lose a value or fail an expression. They prevent an import or a new SQLite.</summary>
    public List<string> Violations { get; } = [];

    /// <summary>Objects that need the user's attention, such as views that do not compile. They prevent nothing.</summary>
    public List<string> Warnings { get; } = [];

    public void Add(string database, RecomputeReport report)
    {
        Violations.AddRange(report.Violations.Select(Label));
        Warnings.AddRange(report.Warnings.Select(Label));

        string Label(string problem) => $"Database \"{database}\": {problem}";
    }
}
