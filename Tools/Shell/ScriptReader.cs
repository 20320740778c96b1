using System.Runtime.CompilerServices;
using System.Text;
using DistDb.Data.Core;
using DistDb.Node.Database.Statements;

namespace DistDb.Tools.Shell;

/// <summary>
/// Splits a script into SQL statements and shell commands. A command is a line outside of a statement that starts with a dot, or is
/// <c>exit</c> or <c>quit</c>.
/// </summary>
internal static class ScriptReader
{
    /// <summary>Reads the statements and commands one by one; the last statement may lack its semicolon.</summary>
    /// <exception cref="InvalidDataException">The text is not valid UTF-8, or has a word from <see cref="ForeignCounters"/>. The
    /// message contains the line number.</exception>
    public static async IAsyncEnumerable<ScriptStatement> ReadAsync(
        TextReader reader,
        [EnumeratorCancellation] CancellationToken cancellation = default
    )
    {
        var splitter = new StatementSplitter();
        var number = 0;
        bool? isDump = null;
        await foreach (var line in ReadLinesAsync(reader, cancellation))
        {
            number++;
            if (splitter.IsBetween && IsCommand(line))
            {
                // Only to count the line.
                _ = splitter.Add("\n").Count();
                yield return new(line.Trim(), number);
                continue;
            }

            foreach (var statement in splitter.Add(line))
            {
                yield return Check(statement);
            }
        }

        if (splitter.End() is { } rest)
        {
            yield return Check(rest);
        }

        ScriptStatement Check(ScriptStatement statement)
        {
            // Dumps of SQLite begin in this way, and must load whatever their types are.
            isDump ??= Pragma.Parse(statement.Text) is { Name: Pragma.ForeignKeys, Argument: not null, IsOn: false };
            return isDump == false && ForeignCounters.FindRefusal(statement.Text) is { } refusal
                ? throw new InvalidDataException($"line {statement.Line}: {refusal}")
                : statement;
        }
    }

    /// <summary>Reads lines with their line breaks, which may be part of a value. <see cref="TextReader.ReadLine"/> removes them.</summary>
    private static async IAsyncEnumerable<string> ReadLinesAsync(TextReader reader, [EnumeratorCancellation] CancellationToken cancellation)
    {
        var buffer = new char[4096];
        var line = new StringBuilder();
        var number = 1;
        while (await ReadBlockAsync() is > 0 and var count)
        {
            for (var start = 0; start < count; )
            {
                var end = Array.IndexOf(buffer, '\n', start, count - start);
                var next = end < 0 ? count : end + 1;
                line.Append(buffer, start, next - start);
                start = next;
                if (end >= 0)
                {
                    yield return line.ToString();
                    line.Clear();
                    number++;
                }
            }
        }

        if (line.Length > 0)
        {
            yield return line.ToString();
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
                    $"the text after line {number} is not valid UTF-8; convert it first, for example with iconv"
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
