using System.Buffers;
using System.Text.Encodings.Web;

namespace DistDb.Node.Api.Pipeline;

/// <summary>
/// Escapes only what JSON requires, so that responses are readable in a terminal. The framework's encoders also escape characters outside
/// the basic multilingual plane, such as emoji. For text that was decoded from UTF-8 and so has no lone surrogates.
/// </summary>
internal sealed unsafe class MinimalJsonEncoder : JavaScriptEncoder
{
    private const int FirstPrintable = 0x20;

    private static readonly SearchValues<char> _escaped = SearchValues.Create([
        .. Enumerable.Range(0, FirstPrintable).Select(c => (char)c),
        '"',
        '\\',
    ]);

    private static readonly SearchValues<byte> _plainAscii = SearchValues.Create([
        .. Enumerable.Range(0, 0x80).Where(c => !_escaped.Contains((char)c)).Select(c => (byte)c),
    ]);

    public static MinimalJsonEncoder Instance { get; } = new();

    public override int MaxOutputCharactersPerInputCharacter => UnsafeRelaxedJsonEscaping.MaxOutputCharactersPerInputCharacter;

    public override int FindFirstCharacterToEncode(char* text, int textLength) =>
        new ReadOnlySpan<char>(text, textLength).IndexOfAny(_escaped);

    // The base class decodes each character. That would be most of the time of writing a short name.
    public override int FindFirstCharacterToEncodeUtf8(ReadOnlySpan<byte> utf8Text) =>
        utf8Text.ContainsAnyExcept(_plainAscii) ? base.FindFirstCharacterToEncodeUtf8(utf8Text) : -1;

    public override bool WillEncode(int unicodeScalar) => unicodeScalar is < FirstPrintable or '"' or '\\';

    public override bool TryEncodeUnicodeScalar(int unicodeScalar, char* buffer, int bufferLength, out int numberOfCharactersWritten) =>
        UnsafeRelaxedJsonEscaping.TryEncodeUnicodeScalar(unicodeScalar, buffer, bufferLength, out numberOfCharactersWritten);
}
