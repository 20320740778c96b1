using DistDb.Data.Core;

namespace DistDb.Tools.ShowAll;

/// <summary>Types of findings.</summary>
internal enum FindingKind
{
    /// <summary>A table, index, view or trigger differs between replicas.</summary>
    Schema,

    /// <summary>A row differs between replicas.</summary>
    Rows,

    /// <summary>The replicas could not be compared completely.</summary>
    Undecided,
}

/// <summary>A difference between replicas, or a reason why they could not be compared.</summary>
/// <param name="Name">The table or other object; null for the whole database.</param>
/// <param name="Detail">A sentence without a full stop.</param>
internal sealed record Finding(FindingKind Kind, string Database, string? Name, string Detail);

/// <summary>The displayed rows of a table on one replica.</summary>
/// <param name="RowCount">Total number of rows; null if unknown.</param>
internal sealed record TableContent(Replica Replica, IReadOnlyList<string> Columns, IReadOnlyList<SqlValue[]> Rows, long? RowCount);

/// <summary>The comparison of one table between all replicas that have it.</summary>
/// <param name="Finding">The difference; null if there is none.</param>
internal sealed record TableComparison(string Database, string Table, IReadOnlyList<TableContent> Contents, Finding? Finding);

/// <summary>The result of a comparison.</summary>
/// <param name="Replicas">All replicas, including failed ones.</param>
/// <param name="Findings">Differences, and objects that could not be compared.</param>
/// <param name="RowCount">Number of rows per replica that were found identical.</param>
/// <param name="IndexMin">The lowest log index at which data was read.</param>
/// <param name="IndexMax">The highest log index; greater than the lowest if writes were committed during the comparison.</param>
internal sealed record ComparisonResult(
    IReadOnlyList<Replica> Replicas,
    IReadOnlyList<Finding> Findings,
    int TableCount,
    long RowCount,
    long IndexMin,
    long IndexMax
)
{
    public IReadOnlyList<Replica> Compared => [.. Replicas.Where(replica => replica.Failure is null)];

    public bool Identical => Findings.Count == 0;

    /// <summary>Whether all replicas were compared and are identical.</summary>
    public bool IsSuccess => Identical && Compared.Count == Replicas.Count;
}
