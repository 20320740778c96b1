namespace DistDb.Data;

/// <summary>
/// Conditions for a command outside of a transaction, which the node checks before it commits. If they are not met, or the command is too
/// large for one request, nothing is changed and the command has no results.
/// </summary>
internal sealed class WriteConditions
{
    /// <summary>For each statement of the command, its <see cref="BoundStatement.ExpectedRows"/>.</summary>
    public List<long?> ExpectedRows { get; } = [];

    /// <summary>Queries with expected rows that follow the command's statements. Their results are not returned.</summary>
    public List<BoundStatement> Checks { get; } = [];

    /// <summary>The error if the node has rejected the command for one of these reasons; otherwise null.</summary>
    public DistDbException? Rejection { get; set; }

    /// <summary>Returns the statements to send.</summary>
    /// <exception cref="InvalidOperationException">The conditions belong to other statements.</exception>
    public IReadOnlyList<BoundStatement> AddTo(IReadOnlyList<BoundStatement> statements) =>
        statements.Count == ExpectedRows.Count
            ? [.. statements.Zip(ExpectedRows, (statement, rows) => statement with { ExpectedRows = rows }), .. Checks]
            : throw new InvalidOperationException(
                "Statements were added to the command or removed from it. Nothing was sent; execute it in a transaction."
            );
}
