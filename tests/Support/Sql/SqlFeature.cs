namespace DistDb.Tests.Support.Sql;

/// <summary>A feature of SQLite: writes, each as a separate entry, and a query that shows their effect.</summary>
/// <param name="Name">The name in SQLite's documentation.</param>
/// <param name="Query">Must return at least one row.</param>
/// <param name="Steps">The writes, starting with an empty database.</param>
internal sealed record SqlFeature(string Name, string Query, params SqlStep[] Steps)
{
    /// <summary>Whether the result depends on time or random values, so that it cannot be compared with another run of SQLite.</summary>
    public bool IsOfItsTime { get; init; }

    /// <summary>The required module, if some SQLite libraries lack it; otherwise null.</summary>
    public string? Module { get; init; }

    /// <summary>The first SQLite version with this feature.</summary>
    public Version Since { get; init; } = new(3, 38);

    public override string ToString() => Name;
}
