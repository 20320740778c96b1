namespace DistDb.Tests.Checkers.Serializability;

/// <summary>The dependencies between the transactions of a history. A serial order exists if there is no cycle.</summary>
/// <param name="count">Number of transactions; they are numbered from 0.</param>
/// <param name="describe">Describes a transaction for a report.</param>
internal sealed class DependencyGraph(int count, Func<int, string> describe)
{
    private const Dependency Flow = Dependency.WriteWrite | Dependency.WriteRead;
    private const Dependency Data = Flow | Dependency.ReadWrite;

    private readonly HashSet<Edge>[] _edgesFrom = [.. Enumerable.Range(0, count).Select(_ => new HashSet<Edge>())];

    /// <summary>Records that a transaction must precede another one. Does nothing if they are the same.</summary>
    public void Add(int from, int to, Dependency kind)
    {
        if (from != to)
        {
            _edgesFrom[from].Add(new(from, to, kind));
        }
    }

    /// <summary>Returns one cycle of each type that exists. Cycles with real time count only if there are no others.</summary>
    public IReadOnlyList<Anomaly> FindCycles()
    {
        var suspects = EdgesFromCycles().ToLookup(edge => edge.Kind);
        List<Anomaly> found =
        [
            .. Find(AnomalyKind.G0, suspects[Dependency.WriteWrite], Dependency.WriteWrite),
            .. Find(AnomalyKind.G1c, suspects[Dependency.WriteRead], Flow),
            .. Find(AnomalyKind.GSingle, suspects[Dependency.ReadWrite], Flow),
            .. Find(AnomalyKind.G2, suspects[Dependency.ReadWrite].Where(edge => CycleThrough(edge, Flow) is null), Data),
        ];
        return found.Count > 0 ? found : [.. Find(AnomalyKind.RealTime, suspects[Dependency.RealTime], Data | Dependency.RealTime)];
    }

    private IEnumerable<Anomaly> Find(AnomalyKind kind, IEnumerable<Edge> firstEdges, Dependency allowed) =>
        firstEdges
            .Select(edge => CycleThrough(edge, allowed))
            .OfType<Edge[]>()
            .Take(1)
            .Select(cycle => new Anomaly(
                kind,
                "each must precede the next, and the last the first:"
                    + string.Concat(cycle.Select(e => $"\n  {describe(e.From)} ({e.Kind})"))
            ));

    /// <summary>
    /// Returns the edges that a topological sort cannot remove. A correct history has none, so it needs only linear time.
    /// </summary>
    private IEnumerable<Edge> EdgesFromCycles()
    {
        var incoming = new int[count];
        foreach (var edge in _edgesFrom.SelectMany(edges => edges))
        {
            incoming[edge.To]++;
        }

        var free = new Queue<int>(Enumerable.Range(0, count).Where(i => incoming[i] == 0));
        while (free.TryDequeue(out var next))
        {
            foreach (var edge in _edgesFrom[next])
            {
                if (--incoming[edge.To] == 0)
                {
                    free.Enqueue(edge.To);
                }
            }
        }

        return _edgesFrom.Where((_, i) => incoming[i] > 0).SelectMany(edges => edges);
    }

    /// <summary>Returns a shortest cycle that begins with an edge and continues with allowed ones; null if there is none.</summary>
    private Edge[]? CycleThrough(Edge first, Dependency allowed)
    {
        var reachedBy = new Dictionary<int, Edge> { [first.To] = first };
        var open = new Queue<int>([first.To]);
        while (!reachedBy.ContainsKey(first.From))
        {
            if (!open.TryDequeue(out var next))
            {
                return null;
            }

            foreach (var edge in _edgesFrom[next])
            {
                if (allowed.HasFlag(edge.Kind) && reachedBy.TryAdd(edge.To, edge))
                {
                    open.Enqueue(edge.To);
                }
            }
        }

        var cycle = new Stack<Edge>([reachedBy[first.From]]);
        while (cycle.Peek() != first)
        {
            cycle.Push(reachedBy[cycle.Peek().From]);
        }

        return [.. cycle];
    }

    private readonly record struct Edge(int From, int To, Dependency Kind);
}
