using System.Text;

namespace DistDb.Data.Core;

/// <summary>A statement in a script.</summary>
/// <param name="Text">Its text, without preceding white space and comments, and without its semicolon.</param>
/// <param name="Line">The line on which it begins, from 1.</param>
internal readonly record struct ScriptStatement(string Text, int Line);

/// <summary>
/// Splits SQL into statements at their semicolons, ignoring those in quotes, comments and trigger bodies. Accepts the text in parts, and
/// reads each character only once, however long a statement is.
/// </summary>
internal sealed class StatementSplitter
{
    /// <summary>Enough for <see cref="IsTrigger"/>.</summary>
    private const int FirstWordCount = 6;

    /// <summary>SQL's white space. SQLite treats any other character, such as a no-break space, as part of a name.</summary>
    private static readonly char[] _blanks = [' ', '\t', '\n', '\f', '\r'];

    private readonly StringBuilder _text = new();
    private readonly StringBuilder _word = new();
    private readonly List<string> _first = [];
    private State _state;
    private char _closing;
    private char _previous;
    private int _startLine = 1;

    // The last two tokens. A trigger ends with END after a semicolon; the END of a CASE does not follow a semicolon.
    private bool _afterSemicolon;
    private bool _afterEnd;

    private enum State
    {
        Plain,
        Quoted,
        LineComment,
        BlockComment,
    }

    /// <summary>Whether a statement has begun and is not complete.</summary>
    public bool HasBegun => _text.Length > 0;

    /// <summary>Whether the next text could begin a statement; false within a block comment.</summary>
    public bool IsBetween => !HasBegun && _state is State.Plain or State.LineComment;

    /// <summary>The line on which the next character is, from 1.</summary>
    public int Line { get; private set; } = 1;

    /// <summary>The incomplete statement: its first line, its length, and whether it ends within quotes.</summary>
    public (int Line, int Length, bool IsQuoted) Pending => (_startLine, _text.Length, _state == State.Quoted);

    /// <summary>All statements in a text. The last one may be incomplete.</summary>
    public static IEnumerable<ScriptStatement> Split(string text)
    {
        var splitter = new StatementSplitter();
        foreach (var statement in splitter.Add(text))
        {
            yield return statement;
        }

        if (splitter.End() is { } rest)
        {
            yield return rest;
        }
    }

    /// <summary>Whether a text ends outside of a statement and a block comment.</summary>
    public static bool IsComplete(string text) => After(text).IsBetween;

    /// <summary>
    /// Returns the statement in a form to which more text can be appended: closes a comment at its end, which would hide that text.
    /// </summary>
    /// <param name="sql">A single statement without its semicolon, from a user or from <c>sqlite_master</c>.</param>
    public static string CloseComment(string sql) =>
        After(sql)._state switch
        {
            State.LineComment => $"{sql}\n",
            State.BlockComment => $"{sql} */",
            _ => sql,
        };

    /// <summary>Adds the next part of the text.</summary>
    /// <returns>The statements that are now complete.</returns>
    public IEnumerable<ScriptStatement> Add(string piece)
    {
        for (var position = 0; TakeStatement(piece, ref position); )
        {
            yield return Finish();
        }
    }

    /// <summary>
    /// Like <see cref="Add"/>, for a line of a file with its line break. That may be a single CR, after which SQLite would continue a
    /// comment.
    /// </summary>
    public List<ScriptStatement> AddLine(string line)
    {
        List<ScriptStatement> statements = [.. Add(line)];
        if (line.EndsWith('\r'))
        {
            _ = _state == State.LineComment && Take('\n');
            Line++;
        }

        return statements;
    }

    /// <summary>Returns the last statement if it has no semicolon; null if there is none.</summary>
    public ScriptStatement? End()
    {
        var rest = HasBegun ? Finish() : (ScriptStatement?)null;
        _state = State.Plain;
        return rest;
    }

    private static StatementSplitter After(string text)
    {
        var splitter = new StatementSplitter();
        foreach (var _ in splitter.Add(text)) { }
        return splitter;
    }

    private ScriptStatement Finish()
    {
        var statement = new ScriptStatement(_text.ToString().TrimEnd(_blanks), _startLine);
        _text.Clear();
        _word.Clear();
        _first.Clear();
        _afterSemicolon = _afterEnd = false;
        _previous = '\0';
        return statement;
    }

    /// <summary>Takes characters up to the end of the next statement, and returns whether the piece contains that end.</summary>
    private bool TakeStatement(string piece, ref int position)
    {
        while (position < piece.Length)
        {
            // Most of a dump is quoted text, in which only the closing quote matters.
            if (_state == State.Quoted && piece.AsSpan(position).IndexOf(_closing) is not 0 and var end)
            {
                var length = end > 0 ? end : piece.Length - position - 1;
                _text.Append(piece, position, length);
                Line += piece.AsSpan(position, length).Count('\n');
                position += length;
            }

            var c = piece[position++];
            if (Take(c))
            {
                return true;
            }

            Line += c == '\n' ? 1 : 0;
        }

        return false;
    }

    /// <returns>Whether the character ends a statement.</returns>
    private bool Take(char c)
    {
        var previous = _previous;
        _previous = c;
        switch (_state)
        {
            case State.Quoted:
                // A doubled quote closes the text and opens it again, which has the same effect.
                _state = c == _closing ? State.Plain : State.Quoted;
                break;
            case State.LineComment:
                _state = c == '\n' ? State.Plain : State.LineComment;
                break;
            case State.BlockComment:
                if (previous == '*' && c == '/')
                {
                    _state = State.Plain;
                    _previous = '\0';
                }

                break;
            default:
                return TakePlain(c, previous);
        }

        Keep(c);
        return false;
    }

    private bool TakePlain(char c, char previous)
    {
        if ((c == '-' && previous == '-') || (c == '*' && previous == '/'))
        {
            _state = c == '-' ? State.LineComment : State.BlockComment;
            _previous = '\0';
            if (_text.Length == 1)
            {
                // This is the beginning of a comment, not of a statement.
                _text.Clear();
                return false;
            }

            _text.Append(c);
            return false;
        }

        if (char.IsAsciiLetterOrDigit(c) || c is '_' or '$' or > '\x7f')
        {
            _word.Append(c);
            Begin(c);
            return false;
        }

        EndWord();
        if (c == ';' && !(IsTrigger() && !(_afterSemicolon && _afterEnd)))
        {
            return HasBegun;
        }

        if (c is '\'' or '"' or '`' or '[')
        {
            _state = State.Quoted;
            _closing = c == '[' ? ']' : c;
        }

        var isBlank = c <= ' ' && _blanks.Contains(c);
        if (!isBlank && c is not ('-' or '/'))
        {
            _afterSemicolon = c == ';';
            _afterEnd = false;
        }

        if (c != ';' && !isBlank)
        {
            Begin(c);
        }
        else
        {
            Keep(c);
        }

        return false;
    }

    private void EndWord()
    {
        if (_word.Length == 0)
        {
            return;
        }

        // Later words matter only if they are an END after a semicolon, and a dump has millions of them.
        var word = _first.Count < FirstWordCount || _afterSemicolon ? _word.ToString().ToUpperInvariant() : "";
        _word.Clear();
        if (_first.Count < FirstWordCount)
        {
            _first.Add(word);
        }

        _afterEnd = word == "END";
        _afterSemicolon = _afterSemicolon && _afterEnd;
    }

    /// <summary><c>[EXPLAIN [QUERY PLAN]] CREATE [TEMP] TRIGGER</c>.</summary>
    private bool IsTrigger()
    {
        var words = _first.SkipWhile(word => word is "EXPLAIN" or "QUERY" or "PLAN").Take(3).ToArray();
        return words is ["CREATE", "TRIGGER", ..] or ["CREATE", "TEMP" or "TEMPORARY", "TRIGGER"];
    }

    private void Begin(char c)
    {
        if (!HasBegun)
        {
            _startLine = Line;
        }

        _text.Append(c);
    }

    /// <summary>Appends white space or a comment to the current statement. Ignores it between statements.</summary>
    private void Keep(char c)
    {
        if (HasBegun)
        {
            _text.Append(c);
        }
    }
}
