using DistDb.Tests.Harness.Soak.Clients;

namespace DistDb.Tests.Harness.Soak.Workloads;

/// <summary>An object shared by several clients.</summary>
/// <param name="Key">The unique key.</param>
/// <param name="Database">The database that contains it.</param>
internal sealed record SoakObject(long Key, string Database)
{
    /// <summary>Sends a request to the object's database.</summary>
    public SqlRequest In(SqlRequest request) => request with { Database = Database };

    public override string ToString() => $"{Key} in {Database}";
}
