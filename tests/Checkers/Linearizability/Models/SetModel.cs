using System.Diagnostics;

namespace DistDb.Tests.Checkers.Linearizability.Models;

/// <summary>A set with unique insertions that is read as a whole.</summary>
internal sealed class SetModel : Model<SetState, SetCall>
{
    private readonly Dictionary<long, int> _numbers;
    private readonly Dictionary<SetCall.Read, SetState?> _reads = new(ReferenceEqualityComparer.Instance);

    public SetModel()
        : this([]) { }

    /// <summary>Numbers the items in the order of their inserts in a history.</summary>
    public SetModel(IReadOnlyList<Operation<SetCall>> history)
    {
        _numbers = history
            .Select(o => o.Call)
            .OfType<SetCall.Insert>()
            .Select(i => i.Item)
            .Distinct()
            .Index()
            .ToDictionary(i => i.Item, i => i.Index);
        foreach (var read in history.Select(o => o.Call).OfType<SetCall.Read>())
        {
            // No state contains an unknown item or a duplicate.
            var isPossible = read.Items.All(_numbers.ContainsKey) && read.Items.Distinct().Count() == read.Items.Count;
            _reads[read] = isPossible ? SetState.Of(_numbers.Count, read.Items.Select(i => _numbers[i])) : null;
        }
    }

    public override SetState Initial => SetState.Empty(_numbers.Count);

    /// <summary>Whether the items must be inserted in the order of their numbers.</summary>
    private bool IsOrdered { get; init; }

    public override bool TryApply(SetState state, SetCall call, out SetState next)
    {
        switch (call)
        {
            case SetCall.Insert insert:
                var number = _numbers[insert.Item];
                next = state.With(number);
                return !state.Contains(number) && (!IsOrdered || number == 0 || state.Contains(number - 1));
            case SetCall.Read read:
                next = state;
                return state.Equals(_reads[read]);
            default:
                throw new UnreachableException(call.ToString());
        }
    }

    public override bool IsRead(SetCall call) => call is SetCall.Read;

    public override string Describe(SetState state) =>
        $"{{{string.Join(' ', _numbers.Where(n => state.Contains(n.Value)).Select(n => n.Key))}}}";

    /// <summary>
    /// Uses the reads to determine which inserts of unknown outcome took effect, and fixes the order of all inserts. Items are never
    /// removed, so those that more reads contain were inserted earlier. Inserts between the same two reads commute, so it is enough to try
    /// them in the order of their returns.
    /// </summary>
    public override (Model<SetState, SetCall> Model, IReadOnlyList<Operation<SetCall>> History) Prepare(
        IReadOnlyList<Operation<SetCall>> history
    )
    {
        var settled = Observation.Settle(history, call => (call as SetCall.Insert)?.Item, call => (call as SetCall.Read)?.Items);
        var readCounts = settled.SelectMany(o => (o.Call as SetCall.Read)?.Items ?? []).CountBy(item => item).ToDictionary();
        var ordered = settled
            .OrderByDescending(o => o.Call is SetCall.Insert insert ? readCounts.GetValueOrDefault(insert.Item) : 0)
            .ThenBy(o => o.Returned);
        return (new SetModel([.. ordered]) { IsOrdered = true }, settled);
    }
}
