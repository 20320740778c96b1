namespace DistDb.Node.Commands;

/// <summary>Names of databases in a message. There may be 50,000.</summary>
internal static class NameList
{
    private const int ShownMax = 10;

    /// <summary>Joins the first names, and counts the others.</summary>
    public static string Abbreviate(IReadOnlyCollection<string> names) =>
        string.Join(", ", names.Take(ShownMax))
        + (names.Count > ShownMax ? FormattableString.Invariant($" and {names.Count - ShownMax:N0} more") : "");
}
