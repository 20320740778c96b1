namespace DistDb.Tests.Checkers.Linearizability;

/// <summary>Generates small histories for a model: correct ones, and the same with an error, which may or may not be a violation.</summary>
/// <param name="model">The model.</param>
/// <param name="draw">Creates a call without its result; the number is unique in the history.</param>
/// <param name="answer">Returns the call with its result in a state.</param>
/// <param name="corrupt">Returns the call with a different result.</param>
internal sealed class RandomHistories<TState, TCall>(
    Model<TState, TCall> model,
    Func<Random, int, TCall> draw,
    Func<TState, TCall, TCall> answer,
    Func<Random, TCall, TCall> corrupt
)
    where TState : notnull
{
    private const int TimeMax = 40;

    public IReadOnlyList<Operation<TCall>> Draw(Random random, int count, bool isCorrupted)
    {
        var fates = Enumerable
            .Range(0, count)
            .Select(i =>
            {
                var invoked = random.Next(TimeMax);
                var returned = invoked + random.Next(TimeMax / 2);
                var kind = random.Next(10);
                return (
                    Number: i,
                    Call: draw(random, i + 1),
                    Outcome: kind == 0 ? Outcome.NotDone
                    : kind <= 2 ? Outcome.Unknown
                    : Outcome.Done,
                    Invoked: invoked,
                    Returned: returned,
                    // With an unknown outcome, the operation takes effect at any time after its invocation, or never.
                    At: kind == 1 ? invoked + random.Next(2 * TimeMax)
                    : kind is 0 or 2 ? int.MaxValue
                    : random.Next(invoked, returned + 1)
                );
            })
            .ToList();
        var operations = new Operation<TCall>[count];
        var state = model.Initial;
        foreach (var (number, call, fate, invoked, returned, at) in fates.OrderBy(o => o.At))
        {
            var answered = fate == Outcome.Done ? answer(state, call) : call;
            operations[number] = new($"client {number}", answered, fate, invoked, returned);
            if (at != int.MaxValue && !model.IsRead(answered) && !model.TryApply(state, answered, out state))
            {
                throw new InvalidOperationException($"The model does not allow its own answer, {answered}.");
            }
        }

        if (isCorrupted)
        {
            var at = random.Next(count);
            operations[at] = random.Next(3) switch
            {
                0 => operations[at] with { Outcome = operations[at].Outcome == Outcome.Done ? Outcome.NotDone : operations[at].Outcome },
                1 => operations[at] with { Invoked = operations[at].Invoked + TimeMax, Returned = operations[at].Returned + TimeMax },
                _ => operations[at].Outcome == Outcome.Done
                    ? operations[at] with
                    {
                        Call = corrupt(random, operations[at].Call),
                    }
                    : operations[at],
            };
        }

        return operations;
    }
}
