using System.Buffers;

namespace DistDb.Node.Transport;

/// <summary>Receives the messages of a connection, one after another. Reuses its memory, unless a message was large.</summary>
/// <remarks>Large buffers are not pooled, because the pool would keep one of each size for each thread.</remarks>
internal sealed class FrameBuffer : IDisposable
{
    private const int BytesMin = 4096;

    private byte[] _bytes = ArrayPool<byte>.Shared.Rent(BytesMin);

    /// <summary>The bytes received so far; valid until the next message begins.</summary>
    public ReadOnlySpan<byte> Written => _bytes.AsSpan(0, WrittenCount);

    /// <summary>The number of bytes received so far.</summary>
    public int WrittenCount { get; private set; }

    public Memory<byte> GetMemory()
    {
        if (WrittenCount == _bytes.Length)
        {
            var size = 2 * _bytes.Length;
            var larger = size > PeerFrames.KeptBytesMax ? GC.AllocateUninitializedArray<byte>(size) : ArrayPool<byte>.Shared.Rent(size);
            Written.CopyTo(larger);
            Release();
            _bytes = larger;
        }

        return _bytes.AsMemory(WrittenCount);
    }

    /// <summary>Records how many bytes were written to that space.</summary>
    public void Advance(int count) => WrittenCount += count;

    /// <summary>Begins a new message.</summary>
    public void Clear()
    {
        WrittenCount = 0;
        if (_bytes.Length > PeerFrames.KeptBytesMax)
        {
            _bytes = ArrayPool<byte>.Shared.Rent(BytesMin);
        }
    }

    public void Dispose()
    {
        Release();
        _bytes = [];
        WrittenCount = 0;
    }

    private void Release()
    {
        if (_bytes.Length <= PeerFrames.KeptBytesMax)
        {
            ArrayPool<byte>.Shared.Return(_bytes);
        }
    }
}
