using System.Security.Cryptography;
using System.Text;
using DistDb.Data.Core;

namespace DistDb.Tools.Migrate;

/// <summary>
/// The tables, indexes, views and triggers of a database, for comparisons. White space, comments, and the case and quotes of names do not
/// count.
/// </summary>
internal sealed class DatabaseSchema
{
    private readonly SortedDictionary<string, string> _definitions = new(StringComparer.OrdinalIgnoreCase);

    /// <param name="objects">The type and name of each object, such as <c>table users</c>, and its SQL.</param>
    public DatabaseSchema(IEnumerable<(string Title, string Sql)> objects)
    {
        foreach (var (title, sql) in objects)
        {
            _definitions[title] = Normalize(sql);
        }

        Digest = Convert.ToHexString(SHA256.HashData(Encoding.UTF8.GetBytes(string.Join('\n', _definitions.Values))));
    }

    /// <summary>Whether it has no objects.</summary>
    public bool IsEmpty => _definitions.Count == 0;

    /// <summary>Is the same for equal schemas.</summary>
    public string Digest { get; }

    /// <summary>Describes each object in which this schema differs from the usual one.</summary>
    public IEnumerable<string> CompareWith(DatabaseSchema usual) =>
        from title in usual._definitions.Keys.Union(_definitions.Keys, StringComparer.OrdinalIgnoreCase)
        let own = _definitions.GetValueOrDefault(title)
        let other = usual._definitions.GetValueOrDefault(title)
        where own != other
        select $"{title} {(own is null ? "is missing" : other is null ? "is additional" : "differs")}";

    private static string Normalize(string sql)
    {
        var (tokens, text) = (new SqlTokens(sql), new StringBuilder());
        while (!tokens.AtEnd)
        {
            var (kind, token) = tokens.Take();
            _ = kind is SqlTokenKind.Word or SqlTokenKind.Name ? text.Append(token.ToUpperInvariant()) : text.Append(kind).Append(token);
            text.Append('\0');
        }

        return text.ToString();
    }
}
