using System.Text.RegularExpressions;

namespace DistDb.Node.Backups.ObjectStorage;

/// <summary>A directory in an S3 bucket, written as <c>s3://bucket/prefix</c>.</summary>
/// <param name="Prefix">The common start of all keys, without a slash at either end; empty for the whole bucket.</param>
internal sealed partial record ObjectLocation(string Bucket, string Prefix)
{
    private const string Scheme = "s3://";

    /// <summary>Whether a text is meant as an object location and not as a path.</summary>
    public static bool IsLocation(string text) => text.StartsWith(Scheme, StringComparison.OrdinalIgnoreCase);

    public static ObjectLocation? TryParse(string text) =>
        Locations().Match(text) is { Success: true } match
            ? new(match.Groups["bucket"].Value, match.Groups["prefix"].Value.Trim('/'))
            : null;

    public string KeyOf(string name) => Prefix.Length == 0 ? name : $"{Prefix}/{name}";

    /// <summary>The location of an object in this directory, for messages.</summary>
    public string Describe(string name) => $"{Scheme}{Bucket}/{KeyOf(name)}";

    public override string ToString() => Describe("").TrimEnd('/');

    [GeneratedRegex("^s3://(?<bucket>[a-z0-9][a-z0-9._-]{1,254})(/(?<prefix>[^?#]*))?$", RegexOptions.IgnoreCase)]
    private static partial Regex Locations();
}
