namespace DistDb.Tests.Harness.Soak.Clients;

/// <summary>
/// Sends writes that run for seconds to a database of its own, so that faults hit nodes in the middle of one. The other clients must not
/// notice them.
/// </summary>
internal sealed class LongWriter(SoakContext context, int seed)
{
    /// <summary>The writer's database.</summary>
    public const string Database = "slow";

    /// <summary>Creates its table, which has no key, so that a write can be applied twice.</summary>
    public const string Schema = "CREATE TABLE writes (id, steps)";

    private const string Insert =
        "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ?2) INSERT INTO writes SELECT ?1, count(*) FROM n";

    /// <summary>About two seconds of processor time on each node, and several times as long on a busy machine.</summary>
    private const int StepsMax = 10_000_000;

    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan _restMax = TimeSpan.FromSeconds(20);

    private readonly Random _random = new(seed);
    private readonly List<long> _acknowledged = [];

    /// <summary>Writes through random nodes until cancelled.</summary>
    public async Task RunAsync(CancellationToken end)
    {
        while (!end.IsCancellationRequested)
        {
            var id = context.NextNumber();
            var request = new SqlRequest(false, (Insert, [id, _random.Next(StepsMax)])) { Database = Database, Timeout = _timeout };
            using var connection = new NodeConnection(context.Arena.PortOf(_random.Next(context.Arena.NodeCount), isLossy: false));
            if (await connection.PostAsync(request.Body(id: null, isStrong: false), _timeout) is { Answer.IsOk: true })
            {
                _acknowledged.Add(id);
            }

            await Task.Delay(_restMax * _random.NextDouble(), end).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Checks that each acknowledged write was applied, and none twice. The nodes must have converged.</summary>
    public async Task CheckAsync()
    {
        var read = new SqlRequest(true, ("SELECT id FROM writes", [])) { Database = Database };
        var answer = await context.Arena.Cluster.Master.PostAsync(read.Body(id: null, isStrong: false));
        answer.IsOk.Should().BeTrue(answer.Text);
        var counts = answer.Json.GetProperty("rows").EnumerateArray().CountBy(row => row[0].GetInt64()).ToDictionary();
        foreach (var id in _acknowledged.Except(counts.Keys))
        {
            context.Findings.Add(FindingKind.Lost, $"The long write {id} was acknowledged, but is missing.");
        }

        foreach (var (id, count) in counts.Where(pair => pair.Value > 1))
        {
            context.Findings.Add(FindingKind.Doubled, $"The long write {id} was applied {count} times.");
        }

        context.Arena.Log($"{_acknowledged.Count} long writes were acknowledged, and {counts.Count} applied");
    }
}
