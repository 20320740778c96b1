using DistDb.Tests.Checkers.Linearizability;
using DistDb.Tests.Support;

namespace DistDb.Tests.Simulator.Workloads;

/// <summary>
/// A tenant whose writes call the <see cref="NodeDependentExtension"/>. Any node's value may win, but each acknowledged row must stay.
/// </summary>
internal sealed class HostileTenant(RandomCluster cluster) : Workload(cluster)
{
    private static readonly string[] _values =
    [
        "coin()",
        "coin()",
        "coin()",
        "machine()",
        "calls()",
        "10 * calls() + machine()",
        "machine() % 2",
        "machine() = 0",
        "machine() = 1",
        "0",
    ];

    private readonly List<(long Number, Outcome Outcome)> _inserts = [];

    /// <summary>Its database.</summary>
    public string Name { get; } = $"hostile{cluster.NextNumber()}";

    /// <summary>The number of its writes that may be in the log.</summary>
    public int ExecutedCount => _inserts.Count(insert => insert.Outcome != Outcome.NotDone);

    public override IReadOnlyList<string> Schema => ["CREATE TABLE t(number, value)"];

    public override IEnumerable<Task> Start(CancellationToken stop) =>
        [RepeatAsync(() => InsertAsync(Random.Pick(_values)), Random.Pick(0.02, 0.3), stop)];

    /// <summary>Inserts a row with the value of an expression.</summary>
    public async Task InsertAsync(string value)
    {
        Cluster.HasChangedFiles = true;
        var number = Cluster.NextNumber();
        var result = await SendAsync(RandomCluster.Write(Name, $"INSERT INTO t VALUES ({number}, {value})"));
        _inserts.Add((number, OutcomeOf(result)));
        Cluster.Count("write of a hostile tenant");
    }

    public override async Task CheckAsync()
    {
        var found = (await Cluster.QueryUntilDoneAsync(Name, "SELECT number FROM t")).Rows.Rows.ToLookup(row => row[0].Integer);
        _inserts.ForEach(insert => RequireCount(insert.Outcome, found[insert.Number].Count(), $"the hostile row {insert.Number}"));
    }
}
