namespace DistDb.Tests.Harness.Soak.Clients;

/// <summary>
/// Writes through one node at a fixed interval, to show whether the cluster accepts writes. The other clients cannot show this: they change
/// nodes, so all of them soon wait for a frozen or isolated one.
/// </summary>
internal static class WriteProbe
{
    /// <summary>Creates the table of the probes.</summary>
    public const string Schema = "CREATE TABLE probes (node INTEGER PRIMARY KEY)";

    private static readonly TimeSpan _interval = TimeSpan.FromMilliseconds(100);

    // Slightly longer than a node's own timeout.
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(5);

    /// <summary>Writes until cancelled.</summary>
    public static async Task RunAsync(Arena arena, int node, CancellationToken end)
    {
        using var connection = new NodeConnection(arena.PortOf(node, isLossy: false));
        var body = new SqlRequest(false, ("REPLACE INTO probes VALUES (?)", [node])).Body(id: null, isStrong: false);
        while (!end.IsCancellationRequested)
        {
            if (await connection.PostAsync(body, _timeout) is { Answer.IsOk: true })
            {
                arena.Pauses.WriteDone();
            }

            await Task.Delay(_interval, end).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}
