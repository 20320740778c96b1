using System.Text;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Commands;
using DistDb.Node.Engine;
using Sylvan.Data.Csv;

namespace DistDb.Node.Api.Csv;

/// <summary>
/// Reads the records of a CSV file, and knows the line of each. All methods throw a <see cref="RequestRejectedException"/> if the file is
/// not valid.
/// </summary>
internal sealed class CsvFile : IDisposable
{
    /// <summary>The first line by which Excel learns the separator.</summary>
    private const string Declaration = "sep=";

    private readonly CsvSource _source;
    private readonly StreamReader _text;
    private readonly CsvDataReader _reader;
    private readonly List<bool> _quoted = [];
    private long _nextLine;

    /// <param name="separator">Null to use the file's declaration, or else a comma.</param>
    public CsvFile(CsvSource source, char? separator)
    {
        _source = source;
        _text = new CountedReader(source);
        try
        {
            var start = new char[Declaration.Length + 2];
            using (var first = new CountedReader(source))
            {
                _ = first.ReadBlock(start);
            }

            Declared = new string(start) is ['s', 'e', 'p', '=', (',' or ';' or '|' or '\t') and var found, '\r' or '\n'] ? found : null;
            Separator = separator ?? Declared ?? ',';
            SkipLines(Math.Max(source.Options.SkippedLines, Declared is null ? 0 : 1));
            Line = _nextLine;
            _reader = CsvDataReader.Create(
                _text,
                new()
                {
                    Delimiter = Separator,
                    HasHeaders = false,
                    MaxBufferSize = source.RowCharsMax,
                    BufferSize = Math.Min(source.RowCharsMax, 1 << 16),

                    // The library would drop lines that begin with #. Decoded text cannot begin with half of a surrogate pair.
                    Comment = '\udfff',
                }
            );
        }
        catch (Exception e)
        {
            _text.Dispose();
            throw e is CsvFormatException or DecoderFallbackException ? Explain(e) : e;
        }
    }

    /// <summary>The separator that the file's first line declares, or null.</summary>
    public char? Declared { get; }

    public char Separator { get; }

    /// <summary>The line, from 1, on which the current record begins.</summary>
    public long Line { get; private set; }

    /// <summary>The number of fields in the current record.</summary>
    public int FieldCount => _reader.RowFieldCount;

    /// <summary>The number of fields up to the last one that is not empty. Spreadsheets write separators for unused columns.</summary>
    public int UsedCount { get; private set; }

    /// <summary>The bytes that were read.</summary>
    public long Position => _text.BaseStream.Position;

    /// <summary>Creates the error for a file that cannot be imported.</summary>
    /// <param name="problem">A sentence with the cause.</param>
    /// <param name="advice">A sentence with the remedy.</param>
    public static RequestRejectedException Refusal(string problem, string advice = "") =>
        new(FailureCode.BadRequest, $"{problem} Nothing was imported. {advice}".TrimEnd());

    /// <summary>Moves to the next record; returns false at the end.</summary>
    public bool Read()
    {
        Line = _nextLine;
        try
        {
            if (!_reader.Read())
            {
                return false;
            }

            var raw = _reader.GetRawRecordSpan();
            _nextLine += raw.Count('\n') + raw.Count('\r') - raw.Count("\r\n");
            _quoted.Clear();
            for (int i = 0, at = 0, count = raw.Contains('"') ? FieldCount : 0; i < count; i++)
            {
                _quoted.Add(at < raw.Length && raw[at] == '"');
                var field = this[i];
                at += field.Length + 1 + (_quoted[i] ? 2 + field.Count('"') : 0);
            }

            for (UsedCount = FieldCount; UsedCount > 0 && !IsQuoted(UsedCount - 1) && this[UsedCount - 1].IsWhiteSpace(); )
            {
                UsedCount--;
            }

            return true;
        }
        catch (Exception e) when (e is CsvFormatException or DecoderFallbackException)
        {
            throw Explain(e);
        }
    }

    /// <summary>A field of the current record without its quotes; valid until the next call.</summary>
    public ReadOnlySpan<char> this[int column] => column < FieldCount ? _reader.GetFieldSpan(column) : default;

    public bool IsQuoted(int column) => column < _quoted.Count && _quoted[column];

    public void Dispose() => _reader.Dispose();

    /// <summary>Skips some lines, and the empty ones after them. A title need not be valid CSV.</summary>
    private void SkipLines(int count)
    {
        for (_nextLine = 1; _text.Peek() is >= 0 and var next && (_nextLine <= count || next is '\r' or '\n'); )
        {
            _nextLine += _text.Read() is var read && (read == '\n' || (read == '\r' && _text.Peek() != '\n')) ? 1 : 0;
        }
    }

    private RequestRejectedException Explain(Exception error) =>
        error switch
        {
            DecoderFallbackException => Refusal(
                $"Line {FindInvalidLine()} is not valid {_source.Options.Encoding.WebName}.",
                "Save the file as \"CSV UTF-8\", or name its encoding. In Western Europe and America, Excel uses `encoding=windows-1252`."
            ),
            CsvRecordTooLargeException => Refusal(
                $"The row that begins in line {Line} has more than {_source.RowCharsMax} characters (--max-body).",
                "Check whether the closing quote of a field is missing there."
            ),
            _ => Refusal(
                $"Line {Line}, column {((CsvFormatException)error).FieldOrdinal + 1}: the closing quote of a field is missing, or is "
                    + "followed by other text.",
                "Write a quote within a quoted field twice, and check the separator."
            ),
        };

    /// <summary>The decoder works on large blocks, so its error can be far ahead of the current record.</summary>
    private long FindInvalidLine()
    {
        var lenient = (Encoding)_source.Options.Encoding.Clone();
        lenient.DecoderFallback = new DecoderReplacementFallback("\uffff");
        using var text = new StreamReader(File.OpenRead(_source.Path), lenient, detectEncodingFromByteOrderMarks: false);
        var line = 1L;
        while (text.Read() is >= 0 and not 0xffff and var read)
        {
            line += read == '\n' || (read == '\r' && text.Peek() != '\n') ? 1 : 0;
        }

        return line;
    }

    /// <summary>Reserves the memory of the parser's buffer, which grows with the longest row.</summary>
    private sealed class CountedReader(CsvSource source) : StreamReader(source.Path, source.Options.Encoding, true, 1 << 16)
    {
        public override int Read(char[] buffer, int index, int count) =>
            source.Reserve(buffer.Length) ? base.Read(buffer, index, count) : throw new RequestRejectedException(MemoryBudget.Exhausted);
    }
}

/// <summary>A CSV file on the node's disk.</summary>
/// <param name="RowCharsMax">The longest row.</param>
/// <param name="Reserve">Reserves the memory for a row of that many characters; returns false if there is none.</param>
internal sealed record CsvSource(string Path, CsvOptions Options, int RowCharsMax, Func<int, bool> Reserve);
