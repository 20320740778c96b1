using System.Text;

namespace DistDb.Tools;

/// <summary>Opens UTF-8 text for reading without changing it: invalid bytes are an error instead of being replaced.</summary>
internal static class Utf8Text
{
    /// <summary>Skips a byte order mark at the start; one of UTF-16 or UTF-32 selects that encoding.</summary>
    /// <param name="stream">The text; closed with the reader. Reading invalid bytes throws <see cref="DecoderFallbackException"/>.</param>
    public static StreamReader Open(Stream stream) =>
        new(stream, new UTF8Encoding(encoderShouldEmitUTF8Identifier: true, throwOnInvalidBytes: true));

    /// <inheritdoc cref="Open(Stream)"/>
    /// <exception cref="IOException">The file cannot be read.</exception>
    public static StreamReader Open(string path) => Open(File.OpenRead(path));
}
