namespace DistDb.Tools.ShowAll;

/// <summary>Prints a comparison while it runs, as text or JSON.</summary>
internal interface IComparisonReport
{
    void Add(TableComparison table);

    /// <summary>Prints the result.</summary>
    void Finish(ComparisonResult result);
}
