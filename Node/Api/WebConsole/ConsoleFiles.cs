using System.Reflection;

namespace DistDb.Node.Api.WebConsole;

/// <summary>
/// The web console's files, embedded in the executable: <c>index.html</c>, and in <c>assets/</c> files with a hash in their names,
/// uncompressed and compressed. Empty if npm was missing when the executable was built.
/// </summary>
internal static class ConsoleFiles
{
    private const string Prefix = "console/";

    private static readonly Assembly _assembly = typeof(ConsoleFiles).Assembly;

    /// <summary>The resource of each file. In a build on Windows, the names of resources contain backslashes.</summary>
    private static readonly Dictionary<string, string> _resources = _assembly
        .GetManifestResourceNames()
        .Where(resource => resource.StartsWith(Prefix, StringComparison.Ordinal))
        .ToDictionary(resource => resource[Prefix.Length..].Replace('\\', '/'));

    /// <summary>The console's page; null if this build does not contain it.</summary>
    public static string? Index { get; } = ReadIndex();

    /// <summary>Whether a file exists.</summary>
    /// <param name="name">Such as <c>assets/index-3fa9.js</c>, or the same with <c>.br</c> or <c>.gz</c>.</param>
    public static bool Has(string name) => _resources.ContainsKey(name);

    /// <summary>Opens a file. Dispose the stream.</summary>
    public static Stream Open(string name) => _assembly.GetManifestResourceStream(_resources[name])!;

    private static string? ReadIndex()
    {
        if (!Has("index.html"))
        {
            return null;
        }

        using var reader = new StreamReader(Open("index.html"));
        return reader.ReadToEnd();
    }
}
