using System.Collections;
using System.Text;
using System.Text.Unicode;

namespace DistDb.Data.Core;

/// <summary>
/// Parameter values that stay as <see cref="WireWriter.WriteValue"/> has written them. A node copies them into the log and binds them
/// without creating an object for each, which would cost a bulk load more than SQLite does. Other code sees an ordinary list. Immutable.
/// </summary>
internal sealed class PackedValues : IReadOnlyList<SqlValue>
{
    private readonly byte[] _bytes;
    private SqlValue[]? _unpacked;

    private PackedValues(byte[] bytes, int count, long contentLength) => (_bytes, Count, ContentLength) = (bytes, count, contentLength);

    public int Count { get; }

    /// <summary>The values, one after the other. They are well-formed.</summary>
    public ReadOnlySpan<byte> Bytes => _bytes;

    /// <summary>The characters of all texts and the bytes of all blobs together.</summary>
    public long ContentLength { get; }

    public SqlValue this[int index] => (_unpacked ??= Unpack())[index];

    /// <summary>Reads and copies some values.</summary>
    /// <exception cref="InvalidDataException">They are malformed, or a text is not valid UTF-8.</exception>
    public static PackedValues Read(ref WireReader reader, int count) =>
        ReadUpTo(ref reader, count) is var values && values.Count == count ? values : throw new InvalidDataException("Values are missing.");

    /// <summary>Like <see cref="Read"/>, but stops at the end of the reader.</summary>
    public static PackedValues ReadUpTo(ref WireReader reader, int countMax)
    {
        var first = reader;
        var (count, contentLength) = (0, 0L);
        for (; count < countMax && !reader.AtEnd; count++)
        {
            var content = reader.ReadRawValue(out var kind, out _);
            contentLength +=
                kind != SqlValueKind.Text || Ascii.IsValid(content) ? content.Length
                : Utf8.IsValid(content) ? Encoding.UTF8.GetCharCount(content)
                : throw new InvalidDataException("A text is not valid UTF-8.");
        }

        return new(first.ReadRaw(first.BytesLeft - reader.BytesLeft).ToArray(), count, contentLength);
    }

    public IEnumerator<SqlValue> GetEnumerator() => (_unpacked ?? Unpack()).AsEnumerable().GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    private SqlValue[] Unpack() => new WireReader(_bytes).ReadValues(Count);
}
