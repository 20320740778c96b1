using System.Reflection;

namespace DistDb.Node.Machine;

/// <summary>The version of this program.</summary>
internal static class BuildVersion
{
    private static readonly string[] _parts = typeof(BuildVersion)
        .Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()!
        .InformationalVersion.Split('+', 2);

    /// <summary>The version, such as <c>0.5.0</c>.</summary>
    public static string Current { get; } = _parts[0];

    /// <summary>The full hash of the commit that it was built from; null if the build did not know it.</summary>
    public static string? Commit { get; } = _parts is [_, var commit] ? commit : null;
}
