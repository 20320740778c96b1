namespace DistDb.Tools.ShowAll;

/// <summary>Prints a comparison while it runs, as text or JSON.</summary>
internal interface IComparisonReport
{
    /// <summary>Adds a compared table.</summary>
    void Add(TableComparison table);

    /// <summary>Prints the result.</summary>
    void Finish(ComparisonResult result);
}
