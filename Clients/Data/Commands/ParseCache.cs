using System.Collections.Concurrent;

namespace DistDb.Data;

/// <summary>
/// Keeps what was parsed from texts that applications use again and again, such as their SQL. When it is full, it begins anew, because some
/// applications write values into their texts. Thread safe.
/// </summary>
/// <param name="parse">Parses a text; the result must be immutable. Its exceptions are not kept.</param>
internal sealed class ParseCache<T>(Func<string, T> parse)
{
    /// <summary>The size of all entries, in characters. With the parsed forms, this is about 10 MB.</summary>
    private const int SizeMax = 2 << 20;

    private const int EntrySize = 200;

    private readonly ConcurrentDictionary<string, T> _parsed = [];
    private int _size;

    public T Get(string text)
    {
        if (_parsed.TryGetValue(text, out var parsed))
        {
            return parsed;
        }

        parsed = parse(text);
        if (text.Length < SizeMax / 100 && _parsed.TryAdd(text, parsed) && Interlocked.Add(ref _size, EntrySize + text.Length) > SizeMax)
        {
            _size = 0;
            _parsed.Clear();
        }

        return parsed;
    }
}
