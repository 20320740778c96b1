namespace DistDb.Tests.Checkers.Linearizability.Models;

/// <summary>A set of numbered items.</summary>
internal sealed class SetState : IEquatable<SetState>
{
    private readonly ulong[] _words;
    private readonly int _hash;

    private SetState(ulong[] words)
    {
        _words = words;
        var hash = new HashCode();
        foreach (var word in words)
        {
            hash.Add(word);
        }

        _hash = hash.ToHashCode();
    }

    /// <summary>Returns the empty set.</summary>
    /// <param name="itemCount">Number of possible items, numbered from 0.</param>
    public static SetState Empty(int itemCount) => new(new ulong[(itemCount + 63) / 64]);

    public static SetState Of(int itemCount, IEnumerable<int> items)
    {
        var words = new ulong[(itemCount + 63) / 64];
        foreach (var item in items)
        {
            words[item / 64] |= 1UL << (item % 64);
        }

        return new(words);
    }

    public bool Contains(int item) => (_words[item / 64] & (1UL << (item % 64))) != 0;

    public SetState With(int item)
    {
        var words = _words.AsSpan().ToArray();
        words[item / 64] |= 1UL << (item % 64);
        return new(words);
    }

    public bool Equals(SetState? other) => other is not null && other._hash == _hash && other._words.AsSpan().SequenceEqual(_words);

    public override bool Equals(object? obj) => Equals(obj as SetState);

    public override int GetHashCode() => _hash;
}
