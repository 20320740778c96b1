using System.Reflection;
using DistDb.Node.Host;

namespace DistDb.Tests.Unit.Architecture;

internal static class NodeAssemblies
{
    /// <summary>The assembly of Host, and those of all parts that it connects.</summary>
    public static IReadOnlyList<Assembly> All { get; } =
    [
        typeof(NodeProcess).Assembly,
        .. typeof(NodeProcess)
            .Assembly.GetReferencedAssemblies()
            .Where(name => name.Name!.StartsWith("DistDb.", StringComparison.Ordinal) && name.Name != "DistDb.Data")
            .Select(Assembly.Load),
    ];
}
