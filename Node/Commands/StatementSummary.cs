namespace DistDb.Node.Commands;

/// <summary>A summary of a write for the query history.</summary>
/// <param name="Operation">For example <c>INSERT</c> or <c>CREATE TABLE</c>; <c>TRANSACTION</c> for statements with different
/// operations.</param>
/// <param name="Table">The table, view, index or trigger; null if there is none or more than one.</param>
internal sealed record StatementSummary(string Operation, string? Table)
{
    /// <summary>A statement that only reads.</summary>
    public static StatementSummary Select { get; } = new("SELECT", null);

    /// <summary>Returns unused space of a file to the operating system.</summary>
    public static StatementSummary Vacuum { get; } = new("VACUUM", null);

    /// <summary>Combines the summaries of a write's statements.</summary>
    public static StatementSummary Of(IReadOnlyList<StatementSummary> statements)
    {
        var first = statements[0];
        return new(
            statements.All(s => s.Operation == first.Operation) ? first.Operation : "TRANSACTION",
            statements.All(s => s.Table == first.Table) ? first.Table : null
        );
    }
}
