using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;
using System.Text;
using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Engine.Statements;

namespace DistDb.Tools;

/// <summary>
/// Splits a script into SQL statements and shell commands. A command is a line outside of a statement that starts with a dot, or is
/// <c>exit</c> or <c>quit</c>.
/// </summary>
internal static class ScriptReader
{
    /// <summary>The size of a read. Longer lines are passed on in pieces, because a whole dump can be one line.</summary>
    private const int PieceLength = 65_536;

    /// <summary>Opens a script in UTF-8, or in the encoding of its byte order mark.</summary>
    /// <param name="stream">The script, which may be a pipe; closed with the reader.</param>
    /// <exception cref="InvalidDataException">It is the file of another program.</exception>
    public static async Task<TextReader> OpenAsync(Stream stream, CancellationToken cancellation)
    {
        var pipe = PipeReader.Create(stream, new(bufferSize: PieceLength));
        var start = (await pipe.ReadAsync(cancellation).AsTask().WaitAsync(cancellation)).Buffer;
        var refusal = ForeignScript.FindRefusal(start.ToArray());
        pipe.AdvanceTo(start.Start);
        return refusal is null ? Utf8Text.Open(pipe.AsStream()) : throw new InvalidDataException(refusal);
    }

    /// <summary>Reads the statements and commands one by one; the last statement may lack its semicolon.</summary>
    /// <exception cref="InvalidDataException">The text is not valid UTF-8, lacks a quote, or is refused by <see cref="TypedSql"/>. The
    /// message contains the line number.</exception>
    public static async IAsyncEnumerable<ScriptStatement> ReadAsync(
        TextReader reader,
        [EnumeratorCancellation] CancellationToken cancellation = default
    )
    {
        var splitter = new StatementSplitter();
        var isLineStart = true;
        var (count, isDump) = (0, false);

        // The first line of the current statement that ends within quotes.
        int? quoteLine = null;
        await foreach (var line in ReadLinesAsync(reader, cancellation))
        {
            var number = splitter.Line;
            var isCommand = isLineStart && splitter.IsBetween && IsCommand(line);
            isLineStart = line[^1] is '\r' or '\n';
            if (isCommand)
            {
                yield return new(line.Trim(), number);
            }

            // Of a command, the splitter only counts the line.
            foreach (var statement in splitter.AddLine(isCommand ? "\n" : line))
            {
                quoteLine = null;
                yield return Check(statement);
            }

            // After a missing quote, the rest of the file is one statement.
            quoteLine ??= splitter.Pending.IsQuoted && isLineStart ? number : null;
            if (splitter.Pending.Length > HttpLimits.BodyBytesLimit)
            {
                throw Unfinished($"is longer than the {HttpLimits.BodyBytesLimit >> 20} MiB that a node can accept");
            }
        }

        if (splitter.Pending.IsQuoted)
        {
            throw Unfinished("ends within quotes");
        }

        if (splitter.End() is { } rest)
        {
            yield return Check(rest);
        }

        InvalidDataException Unfinished(string problem) =>
            new(
                $"line {splitter.Pending.Line}: The statement {problem}, so it was not executed. Check whether the closing quote of a "
                    + $"value in line {quoteLine ?? splitter.Line} is missing, or the file was cut short."
            );

        ScriptStatement Check(ScriptStatement statement)
        {
            // Dumps of SQLite begin with these two statements, and must load whatever their types are.
            isDump = count++ switch
            {
                0 => Pragma.Parse(statement.Text) is { Name: Pragma.ForeignKeys, Argument: not null, IsOn: false },
                1 => isDump && TransactionControl.Parse(statement.Text)?.Verb == TransactionVerb.Begin,
                _ => isDump,
            };
            return !isDump && TypedSql.FindRefusal(statement.Text) is { } refusal
                ? throw new InvalidDataException($"line {statement.Line}: {refusal}")
                : statement;
        }
    }

    /// <summary>Reads lines with their line breaks, which may be part of a value. <see cref="TextReader.ReadLine"/> removes them.</summary>
    private static async IAsyncEnumerable<string> ReadLinesAsync(TextReader reader, [EnumeratorCancellation] CancellationToken cancellation)
    {
        var buffer = new char[4096];
        var line = new StringBuilder();
        var (number, previous) = (1, '\0');
        while (await ReadBlockAsync() is > 0 and var count)
        {
            for (var rest = buffer.AsMemory(0, count); !rest.IsEmpty; )
            {
                if (previous == '\r' ? rest.Span[0] != '\n' : line.Length >= PieceLength)
                {
                    yield return TakeLine();
                }

                var length = rest.Span.IndexOfAny('\r', '\n') is >= 0 and var end ? end + 1 : rest.Length;
                line.Append(rest[..length]);
                (previous, rest) = (line[^1], rest[length..]);
                if (previous == '\n')
                {
                    yield return TakeLine();
                }
            }
        }

        if (line.Length > 0)
        {
            yield return line.ToString();
        }

        string TakeLine()
        {
            number += previous is '\r' or '\n' ? 1 : 0;
            var text = line.ToString();
            line.Clear();
            return text;
        }

        async ValueTask<int> ReadBlockAsync()
        {
            try
            {
                // A read from a pipe ignores the token, and an interrupted script must not keep its transaction until more input comes.
                return await reader.ReadAsync(buffer.AsMemory(), cancellation).AsTask().WaitAsync(cancellation);
            }
            catch (DecoderFallbackException)
            {
                throw new InvalidDataException(
                    $"The text in or after line {number} is not valid UTF-8. Save it as UTF-8, or convert it, for example with "
                        + "\"iconv -f windows-1252 -t utf-8\"."
                );
            }
        }
    }

    /// <summary>Whether a line is a shell command.</summary>
    public static bool IsCommand(string line) => (line.StartsWith('.') && line.Length > 1 && char.IsAsciiLetter(line[1])) || IsExit(line);

    /// <summary>Whether a line is one of the words that end other shells. No SQL statement begins with them.</summary>
    public static bool IsExit(string line)
    {
        var word = line.AsSpan().Trim().TrimEnd(';');
        return word.Equals("exit", StringComparison.OrdinalIgnoreCase) || word.Equals("quit", StringComparison.OrdinalIgnoreCase);
    }
}
