using F23.StringSimilarity;

namespace DistDb.Tools;

/// <summary>Finds the command or option that a user probably meant.</summary>
internal static class Spelling
{
    /// <summary>Returns the most similar name, or null if none is similar enough to suggest it.</summary>
    public static string? FindNearest(string word, IEnumerable<string> names)
    {
        word = word.ToLowerInvariant();

        // Two changes turn almost any short word into another one.
        var letterCount = word.TrimStart('-').Length;
        var distanceMax = letterCount < 5 ? 1 : 2;
        return names
            .Select(name => (Name: name, Distance: new OptimalStringAlignment().Distance(word, name)))
            .Where(other => other.Distance <= distanceMax || (letterCount >= 3 && other.Name.StartsWith(word, StringComparison.Ordinal)))
            .OrderBy(other => other.Distance)
            .Select(other => other.Name)
            .FirstOrDefault();
    }
}
