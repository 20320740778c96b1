using System.Text;
using DistDb.Data;
using DistDb.Data.Core;

namespace DistDb.Sqlite;

/// <summary>
/// The first statement of a text that an application prepares. Applications prepare the same few texts again for each command, so all
/// connections share what was parsed from them. Thread safe.
/// </summary>
internal sealed class ParsedStatement
{
    /// <summary>
    /// Longer texts are usually scripts. The application prepares what remains after each statement, so decoding all of that each time
    /// would take quadratic time.
    /// </summary>
    private const int CachedBytesMax = 8 << 10;

    private static readonly ParseCache<ParsedStatement> _texts = new(text => Split(Encoding.UTF8.GetBytes(text)));

    private readonly BoundStatement? _shape;
    private BoundStatement? _strict;
    private Dictionary<string, int>? _numbers;

    private ParsedStatement(string? sql, ReadOnlySpan<byte> text)
    {
        (Text, ByteCount, ParameterNames) = (Encoding.UTF8.GetString(text), text.Length, Data.ParameterNames.Find(sql ?? ""));
        _shape = sql is null ? null : new(sql, []);
    }

    /// <summary>Whether the text has only comments and blanks, so that there is nothing to prepare.</summary>
    public bool IsEmpty => _shape is null;

    /// <summary>The statement as the application has written it, with its semicolon.</summary>
    public string Text { get; }

    /// <summary>The length of <see cref="Text"/> in the application's buffer.</summary>
    public int ByteCount { get; }

    /// <summary>The name of each parameter with its prefix; null for a plain <c>?</c>.</summary>
    public IReadOnlyList<string?> ParameterNames { get; }

    /// <summary>The statement without its semicolon and without values. It must not be <see cref="IsEmpty"/>.</summary>
    public BoundStatement Shape => _shape!;

    /// <summary>The same with <see cref="QuotedNames"/>.</summary>
    public BoundStatement StrictShape => _strict ??= new(QuotedNames.MakeStrict(Shape.Sql), []);

    /// <summary>Parses the first statement of a text in UTF-8, which ends at the first zero byte.</summary>
    public static ParsedStatement Of(ReadOnlySpan<byte> text) =>
        // Decoding changes the length of invalid bytes, and the application needs the exact position of the next statement.
        text.Length <= CachedBytesMax
        && System.Text.Unicode.Utf8.IsValid(text)
            ? _texts.Get(Encoding.UTF8.GetString(text))
            : Split(text);

    /// <summary>Returns the number of a parameter, from 1; or 0.</summary>
    public int NumberOf(string name)
    {
        _numbers ??= ParameterNames
            .Select((each, i) => (Name: each, Number: i + 1))
            .Where(p => p.Name is not null)
            .ToDictionary(p => p.Name!, p => p.Number);
        return _numbers.GetValueOrDefault(name);
    }

    private static ParsedStatement Split(ReadOnlySpan<byte> text)
    {
        var (splitter, length) = (new StatementSplitter(), 0);
        string? first = null;
        for (var isLast = false; first is null && !isLast; )
        {
            var end = text[length..].IndexOfAny((byte)';', (byte)0) is >= 0 and var found ? length + found : text.Length;
            isLast = end == text.Length || text[end] == 0;
            end += isLast ? 0 : 1;
            first = splitter.Add(Encoding.UTF8.GetString(text[length..end])).FirstOrDefault().Text
                ?? (isLast ? splitter.End()?.Text : null);
            length = end;
        }

        return new(first, text[..length]);
    }
}
