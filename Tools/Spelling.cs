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
            .Select(name => (Name: name, Distance: Distance(word, name)))
            .Where(other => other.Distance <= distanceMax || (letterCount >= 3 && other.Name.StartsWith(word, StringComparison.Ordinal)))
            .OrderBy(other => other.Distance)
            .Select(other => other.Name)
            .FirstOrDefault();
    }

    /// <summary>Counts the insertions, deletions, substitutions and swaps of adjacent letters that turn one word into the other.</summary>
    private static int Distance(string from, string to)
    {
        var distances = new int[from.Length + 1, to.Length + 1];
        for (var i = 0; i <= from.Length; i++)
        {
            for (var j = 0; j <= to.Length; j++)
            {
                if (i == 0 || j == 0)
                {
                    distances[i, j] = i + j;
                    continue;
                }

                var substitution = distances[i - 1, j - 1] + (from[i - 1] == to[j - 1] ? 0 : 1);
                distances[i, j] = Math.Min(substitution, Math.Min(distances[i - 1, j], distances[i, j - 1]) + 1);
                if (i > 1 && j > 1 && from[i - 1] == to[j - 2] && from[i - 2] == to[j - 1])
                {
                    distances[i, j] = Math.Min(distances[i, j], distances[i - 2, j - 2] + 1);
                }
            }
        }

        return distances[from.Length, to.Length];
    }
}
