using System.Buffers;

namespace DistDb.Data.Calls;

/// <summary>A message that outlives its frame, or is collected from several. Not thread safe.</summary>
/// <param name="length">Its announced length in bytes.</param>
internal sealed class MessageBuffer(int length) : IDisposable
{
    /// <summary>The pool would keep larger arrays, which are rare, and round their size up to a power of two.</summary>
    private const int PooledBytesMax = 1 << 20;

    /// <summary>
    /// The buffer grows with what arrives. Otherwise a few bytes that announce a message would make a node allocate megabytes.
    /// </summary>
    private const int GrowthFactor = 8;

    private byte[] _bytes = [];
    private int _count;

    /// <summary>The pieces so far; valid until this is disposed.</summary>
    public ReadOnlySpan<byte> Bytes => _bytes.AsSpan(0, _count);

    public static MessageBuffer Of(ReadOnlySpan<byte> message)
    {
        var copy = new MessageBuffer(message.Length);
        copy.Add(message);
        return copy;
    }

    /// <summary>Appends a piece.</summary>
    /// <exception cref="InvalidDataException">It exceeds the announced length.</exception>
    public void Add(ReadOnlySpan<byte> piece)
    {
        var count =
            piece.Length <= length - _count ? _count + piece.Length : throw new InvalidDataException("A message is longer than announced.");
        if (count > _bytes.Length)
        {
            var size = (int)Math.Min(length, (long)GrowthFactor * count);
            var larger = size <= PooledBytesMax ? ArrayPool<byte>.Shared.Rent(size) : GC.AllocateUninitializedArray<byte>(size);
            Bytes.CopyTo(larger);
            Dispose();
            _bytes = larger;
        }

        piece.CopyTo(_bytes.AsSpan(_count));
        _count = count;
    }

    public void Dispose()
    {
        if (_bytes.Length is > 0 and <= PooledBytesMax)
        {
            ArrayPool<byte>.Shared.Return(_bytes);
        }

        _bytes = [];
    }
}
