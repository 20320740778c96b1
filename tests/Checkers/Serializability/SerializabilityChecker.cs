using DistDb.Tests.Checkers.Linearizability;

namespace DistDb.Tests.Checkers.Serializability;

/// <summary>
/// Checks transactions on lists for strict serializability, like Elle (Kingsbury and Alvaro, 2020). A list shows the order of its appends,
/// so the dependencies follow from the reads, without a search.
/// </summary>
/// <remarks>
/// Each anomaly is certain. A transaction with an unknown outcome counts only if a committed one has read one of its elements, and then it
/// has no known end. The reads of other transactions are ignored. To find lost writes, end the history with a strict read of all lists.
/// </remarks>
internal sealed class SerializabilityChecker
{
    private readonly IReadOnlyList<Operation<ListTransaction>> _history;
    private readonly Dictionary<(long Key, long Element), int> _writers;
    private readonly HashSet<int> _committed = [];
    private readonly DependencyGraph _graph;

    private SerializabilityChecker(IReadOnlyList<Operation<ListTransaction>> history)
    {
        _history = history;
        _graph = new(history.Count, Describe);
        _writers = history
            .SelectMany((o, writer) => o.Call.Steps.OfType<ListStep.Append>().Select(a => KeyValuePair.Create((a.Key, a.Element), writer)))
            .ToDictionary();
    }

    /// <summary>Returns one example of each type of anomaly in a history; nothing if it is correct.</summary>
    /// <exception cref="ArgumentException">Two steps append the same element to the same list.</exception>
    public static IReadOnlyList<Anomaly> Check(IReadOnlyList<Operation<ListTransaction>> history) =>
        new SerializabilityChecker(history).Check();

    private List<Anomaly> Check()
    {
        FindCommitted();
        List<Anomaly> anomalies = [];
        foreach (var reads in _committed.Order().SelectMany(ReadsOf).GroupBy(read => read.Key))
        {
            var longest = reads.MaxBy(read => read.Elements.Count)!;
            Anomaly[] wrong = [.. reads.SelectMany(read => CheckRead(read, longest))];
            anomalies.AddRange(wrong);

            // Dependencies from impossible reads would only repeat these anomalies as cycles.
            if (wrong.Length == 0)
            {
                AddDependencies(reads.Key, longest.Elements, reads);
            }
        }

        AddRealTimeOrder();
        return [.. anomalies.DistinctBy(anomaly => anomaly.Kind), .. _graph.FindCycles()];
    }

    private void FindCommitted()
    {
        _committed.UnionWith(Enumerable.Range(0, _history.Count).Where(i => _history[i].Outcome == Outcome.Done));
        var open = new Queue<int>(_committed);
        while (open.TryDequeue(out var reader))
        {
            foreach (var element in ReadsOf(reader).SelectMany(read => read.Elements.Select(element => (read.Key, element))))
            {
                if (_writers.TryGetValue(element, out var writer) && _history[writer].Outcome == Outcome.Unknown && _committed.Add(writer))
                {
                    open.Enqueue(writer);
                }
            }
        }
    }

    private IEnumerable<Observation> ReadsOf(int reader)
    {
        var steps = _history[reader].Call.Steps;
        foreach (var (position, step) in steps.Index())
        {
            if (step is ListStep.Read read)
            {
                yield return new(reader, read.Key, read.Elements, [.. new ListTransaction([.. steps.Take(position)]).AppendsTo(read.Key)]);
            }
        }
    }

    /// <summary>Returns the anomalies that a read shows without the dependency graph.</summary>
    private IEnumerable<Anomaly> CheckRead(Observation read, Observation longest)
    {
        var (reader, key, elements, own) = read;
        if (!elements.All(element => _writers.ContainsKey((key, element))))
        {
            yield return Found(AnomalyKind.GarbageRead, "has an element that was never appended");
            yield break;
        }

        if (elements.Distinct().Count() < elements.Count)
        {
            yield return Found(AnomalyKind.Duplicate, "has an element twice");
            yield break;
        }

        if (!elements.SequenceEqual(longest.Elements.Take(elements.Count)))
        {
            yield return Found(AnomalyKind.IncompatibleOrder, $"is not a prefix of the one in {Describe(longest.Reader)}");
        }

        var byWriter = elements.ToLookup(element => _writers[(key, element)]);
        if (!byWriter[reader].SequenceEqual(own) || !elements.TakeLast(own.Count).SequenceEqual(own))
        {
            yield return Found(AnomalyKind.Internal, "does not match the transaction's own appends");
            yield break;
        }

        foreach (var seen in byWriter.Where(group => group.Key != reader))
        {
            var appended = _history[seen.Key].Call.AppendsTo(key);
            if (_history[seen.Key].Outcome == Outcome.NotDone)
            {
                yield return Found(AnomalyKind.AbortedRead, $"has an element of {Describe(seen.Key)}");
            }
            else if (!seen.SequenceEqual(appended.Take(seen.Count())))
            {
                yield return Found(AnomalyKind.IncompatibleOrder, $"skips or reorders the elements of {Describe(seen.Key)}");
            }
            else if (seen.Last() == elements[read.ForeignCount - 1] && seen.Last() != appended.Last())
            {
                yield return Found(AnomalyKind.IntermediateRead, $"ends in the middle of {Describe(seen.Key)}");
            }
        }

        Anomaly Found(AnomalyKind kind, string what) => new(kind, $"list {key} in {Describe(reader)} {what}");
    }

    private void AddDependencies(long key, IReadOnlyList<long> longest, IEnumerable<Observation> reads)
    {
        int[] writers = [.. longest.Select(element => _writers[(key, element)])];

        // Lists only grow, so committed elements that no read returned come after all others, in an unknown order.
        int[] unseen = [.. _committed.Where(writer => _history[writer].Call.AppendsTo(key).Except(longest).Any())];
        for (var length = 1; length <= writers.Length; length++)
        {
            foreach (var next in WritersAfter(length))
            {
                _graph.Add(writers[length - 1], next, Dependency.WriteWrite);
            }
        }

        foreach (var read in reads)
        {
            if (read.ForeignCount > 0)
            {
                _graph.Add(writers[read.ForeignCount - 1], read.Reader, Dependency.WriteRead);
            }

            foreach (var next in WritersAfter(read.ForeignCount))
            {
                _graph.Add(read.Reader, next, Dependency.ReadWrite);
            }
        }

        int[] WritersAfter(int length) => length < writers.Length ? [writers[length]] : unseen;
    }

    /// <summary>Orders strict transactions that do not overlap. Omits the edges that follow from others.</summary>
    private void AddRealTimeOrder()
    {
        int[] strict = [.. _committed.Where(i => _history[i].Call.IsStrict)];
        int[] ended = [.. strict.Where(i => _history[i].Outcome == Outcome.Done).OrderByDescending(i => _history[i].Returned)];
        foreach (var later in strict)
        {
            var latestBegin = long.MinValue;
            foreach (var earlier in ended.SkipWhile(i => _history[i].Returned >= _history[later].Invoked))
            {
                if (_history[earlier].Returned < latestBegin)
                {
                    break;
                }

                _graph.Add(earlier, later, Dependency.RealTime);
                latestBegin = Math.Max(latestBegin, _history[earlier].Invoked);
            }
        }
    }

    private string Describe(int transaction) => $"{{{_history[transaction].Call}}} by {_history[transaction].Client}";

    /// <summary>A read of a committed transaction, with the elements that this transaction had appended to the list before.</summary>
    private sealed record Observation(int Reader, long Key, IReadOnlyList<long> Elements, IReadOnlyList<long> Own)
    {
        /// <summary>The length of the list without the transaction's own elements.</summary>
        public int ForeignCount => Elements.Count - Own.Count;
    }
}
