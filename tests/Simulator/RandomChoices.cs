namespace DistDb.Tests.Simulator;

/// <summary>Random choices.</summary>
internal static class RandomChoices
{
    /// <summary>One of some values. Repeat a value to make it more likely.</summary>
    public static T Pick<T>(this Random random, params IReadOnlyList<T> choices) => choices[random.Next(choices.Count)];

    /// <summary>The values in a random order.</summary>
    public static T[] Shuffled<T>(this Random random, IEnumerable<T> values)
    {
        var shuffled = values.ToArray();
        random.Shuffle(shuffled);
        return shuffled;
    }
}
