using System.Net;

namespace DistDb.Tools.Client;

/// <summary>A request body that is streamed from a file.</summary>
/// <param name="file">The file, positioned at its start.</param>
/// <param name="onProgress">Called with the number of bytes sent so far.</param>
internal sealed class UploadContent(Stream file, Action<long> onProgress) : HttpContent
{
    private const int BufferBytes = 128 << 10;

    protected override async Task SerializeToStreamAsync(Stream stream, TransportContext? context)
    {
        var buffer = new byte[BufferBytes];
        file.Position = 0;
        while (await file.ReadAsync(buffer) is > 0 and var count)
        {
            await stream.WriteAsync(buffer.AsMemory(0, count));
            onProgress(file.Position);
        }
    }

    protected override bool TryComputeLength(out long length)
    {
        length = file.Length;
        return true;
    }
}
