using DistDb.Tests.Harness.Soak.Clients;

namespace DistDb.Tests.Harness.Soak.Workloads;

/// <summary>Permanent databases with all tables, shared by all types of objects.</summary>
internal sealed class SharedDatabases(SoakOptions options) : IDatabaseProvider
{
    public int ArchivedMax => options.ArchivedPerLane;

    public Task<string> MoveInAsync(SoakClient client, long key, IReadOnlyList<string> schema) =>
        Task.FromResult(options.Databases[(int)(key % options.Databases.Count)]);

    public Task MoveOutAsync(SoakClient client, SoakObject old, SqlRequest removal) =>
        client.WriteAsync(client.DrawNode(), removal, $"remove-{old.Key}");
}
