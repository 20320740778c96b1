using System.Text.Json;

namespace DistDb.Tests.Harness.Soak;

/// <summary>Decides from the nodes' statuses which of them can help to commit a write. Not thread-safe.</summary>
internal sealed class NodeHealth
{
    private readonly Dictionary<int, long> _firstLogIndexes = [];

    /// <summary>
    /// Records a response of <c>GET /status</c>, and returns whether its node is healthy. A node need not be ready, because that requires a
    /// leader, and would hide the very pauses in which there is none.
    /// </summary>
    public bool Observe(JsonElement status)
    {
        _firstLogIndexes[status.GetProperty("id").GetInt32()] = status.GetProperty("first_log_index").GetInt64();

        // Such a node acknowledges no entry until it has copied all databases, which takes longer as they grow.
        var needsSnapshot =
            Has("snapshot")
            || (
                Has("leader")
                && _firstLogIndexes.GetValueOrDefault(status.GetProperty("leader").GetInt32())
                    > status.GetProperty("last_log_index").GetInt64() + 1
            );
        return status.GetProperty("suffrage").GetString() == "voter" && Has("cluster_id") && !Has("repair") && !needsSnapshot;

        bool Has(string name) => status.TryGetProperty(name, out var value) && value.ValueKind != JsonValueKind.Null;
    }
}
