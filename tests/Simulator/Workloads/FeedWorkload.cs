using DistDb.Node.Commands;
using DistDb.Node.Engine.Changes;
using DistDb.Node.Requests.Reads;

namespace DistDb.Tests.Simulator.Workloads;

/// <summary>A client that follows the inserts into another workload's table of unique numbers, on changing nodes.</summary>
internal sealed class FeedWorkload(RandomCluster cluster, string database, string table) : Workload(cluster)
{
    // What the feed has delivered. A new part begins after changes were gone.
    private readonly List<List<long>> _feed =
    [
        [],
    ];
    private ChangePosition? _position;

    public override IEnumerable<Task> Start(CancellationToken stop) => [RepeatAsync(() => FollowAsync(until: 0), 0.5, stop)];

    /// <summary>Requires that the feed has delivered exactly the table's rows, in their order.</summary>
    /// <param name="rows">The numbers in the table.</param>
    /// <param name="index">The entry at which it had them.</param>
    public async Task CheckAsync(List<long> rows, long index)
    {
        // One read returns a limited number of changes.
        while (!await FollowAsync(until: index))
        {
            await Cluster.PauseAsync(0.1);
        }

        foreach (var part in _feed.Where(part => part.Count > 0))
        {
            var first = part == _feed[0] ? 0 : rows.IndexOf(part[0]);
            var expected = part == _feed[^1] ? rows.Skip(first) : rows.Skip(first).Take(part.Count);
            Require(
                part.SequenceEqual(expected),
                $"The feed has delivered {string.Join(", ", part)} instead of {string.Join(", ", expected)}."
            );
        }
    }

    /// <summary>Reads the next changes from a random node.</summary>
    /// <returns>Whether the node has none left up to an entry.</returns>
    private async Task<bool> FollowAsync(long until)
    {
        var position = _position ??= new(Cluster.SetUpAt.Value);
        var process = await Cluster.DrawProcessAsync();
        var result = await process.RequestAsync(async node =>
            await node.Changes.FindBeyondLogAsync(position, default) is { } beyond ? throw new FindingException(beyond.Failure.Detail)
            : node.Monitor.View.AppliedIndex.Value < Math.Max(until, position.Index)
                ? new ChangesResult.NotDone(new(FailureCode.NotReady, ""))
            : await node.Changes.ReadChangesAsync(database, position, default)
        );
        if (result is ChangesResult.Gone { Oldest: var oldest })
        {
            var hasRoom = Cluster.Settings is { Replication.Writes.ChangesBytesMax: > 1 << 20, DiskBytes: null };
            Require(
                !hasRoom || Cluster.Kept.Contains(database),
                $"The changes before entry {oldest} are gone, although the feed has room for all."
            );
            _position = new(oldest);
            _feed.Add([]);
        }

        // The connection sometimes breaks, also between the pieces of one entry.
        foreach (var piece in ((result as ChangesResult.Read)?.Pieces ?? []).TakeWhile(_ => Random.Next(30) > 0))
        {
            Cluster.Count("changes followed");
            Cluster.Promises.CheckChange(process, new(piece.Position.Index));
            _position = piece.Position;
            _feed[^1].AddRange(piece.Read().Where(change => change.Table == table).Select(change => change.Values!.Single().Value.Integer));
        }

        return result is ChangesResult.Read { Pieces.Count: 0 };
    }
}
