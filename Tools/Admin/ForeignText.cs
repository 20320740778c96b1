namespace DistDb.Tools.Admin;

/// <summary>Prepares text that other clients have written for a terminal, which it must not control.</summary>
internal static class ForeignText
{
    /// <summary>A table must fit a terminal. JSON and CSV have more.</summary>
    private const int CellLengthMax = 60;

    /// <summary>Replaces control characters by spaces.</summary>
    public static string Clean(string text) => string.Concat(text.Select(c => char.IsControl(c) ? ' ' : c));

    /// <summary>Cleans a text, and shortens it for a table unless it must be whole.</summary>
    public static string Fit(string text, bool isWhole) =>
        Clean(isWhole || text.Length <= CellLengthMax ? text : $"{string.Concat(text.EnumerateRunes().Take(CellLengthMax))}...");
}
