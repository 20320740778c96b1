using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;

namespace DistDb.Node.Api.Structured;

/// <summary>Quotes names of tables and columns, so that they cannot be anything but names.</summary>
internal static class Identifier
{
    /// <summary>Compares names like SQLite: ASCII letters are not case sensitive, all others are.</summary>
    public static IEqualityComparer<string> Comparer { get; } =
        EqualityComparer<string>.Create((x, y) => Fold(x) == Fold(y), name => Fold(name)!.GetHashCode());

    /// <summary>Returns the quoted name.</summary>
    /// <param name="name">Any text except an empty one or one with a NUL, at which SQLite would end the statement.</param>
    /// <param name="where">The request's field, for the error message.</param>
    /// <exception cref="RequestRejectedException">The name is invalid.</exception>
    public static string Quote(string name, string where)
    {
        if (name.Length == 0)
        {
            throw StrictJson.Bad($"A name in \"{where}\" is empty. Nothing was done.");
        }

        return name.Contains('\0', StringComparison.Ordinal)
            ? throw StrictJson.Bad($"A name in \"{where}\" contains a NUL character. Nothing was done; choose another name.")
            : SqlName.Quote(name);
    }

    private static string? Fold(string? name) =>
        name.AsSpan().ContainsAnyInRange('A', 'Z')
            ? new(Array.ConvertAll(name!.ToCharArray(), c => char.IsAsciiLetterUpper(c) ? (char)(c | 0x20) : c))
            : name;
}
