using System.Text;

namespace DistDb.Data.Core;

/// <summary>The kind of a SQL token.</summary>
internal enum SqlTokenKind
{
    /// <summary>The end of the text.</summary>
    End,

    /// <summary>A keyword or an unquoted name.</summary>
    Word,

    /// <summary>A name in double quotes, backquotes or brackets.</summary>
    Name,

    /// <summary>A string in single quotes.</summary>
    Text,

    /// <summary>A blob; its text contains the hexadecimal digits.</summary>
    Blob,

    /// <summary>A number without its sign.</summary>
    Number,

    /// <summary>A parameter such as <c>?</c>, <c>?2</c> or <c>@name</c>; its text includes the prefix.</summary>
    Parameter,

    /// <summary>Any other single character.</summary>
    Symbol,

    /// <summary>An unclosed quote, or an invalid number, blob or parameter.</summary>
    Broken,
}

/// <summary>A SQL token.</summary>
/// <param name="Kind">Its kind.</param>
/// <param name="Text">Its text, without quotes.</param>
internal readonly record struct SqlToken(SqlTokenKind Kind, string Text);

/// <summary>Splits SQL into tokens as SQLite does, and skips white space and comments.</summary>
internal sealed class SqlTokens
{
    private readonly string _sql;
    private int _position;

    public SqlTokens(string sql)
    {
        _sql = sql;
        Current = Next();
    }

    /// <summary>The next token to read.</summary>
    public SqlToken Current { get; private set; }

    /// <summary>The position of <see cref="Current"/> in the text, including quotes.</summary>
    public Range CurrentRange { get; private set; }

    /// <summary>The end position of the token before <see cref="Current"/>.</summary>
    public int PreviousEnd { get; private set; }

    public bool AtEnd => Current.Kind == SqlTokenKind.End;

    /// <summary>Whether the next token is this unquoted word; ignores case.</summary>
    public bool IsKeyword(string word) =>
        Current.Kind == SqlTokenKind.Word && Current.Text.Equals(word, StringComparison.OrdinalIgnoreCase);

    /// <summary>Skips this unquoted word; false if the next token is a different one.</summary>
    public bool TakeKeyword(string word) => IsKeyword(word) && Advance();

    /// <summary>Skips this character; false if the next token is a different one.</summary>
    public bool TakeSymbol(char symbol) => Current.Kind == SqlTokenKind.Symbol && Current.Text[0] == symbol && Advance();

    /// <summary>Skips semicolons, as SQLite skips empty statements.</summary>
    /// <returns>This object.</returns>
    public SqlTokens SkipSemicolons()
    {
        while (TakeSymbol(';')) { }

        return this;
    }

    public SqlToken Take()
    {
        var taken = Current;
        Advance();
        return taken;
    }

    /// <summary>Skips all tokens up to and including this unquoted word; false if the text ends first.</summary>
    public bool SkipPast(string word)
    {
        while (!AtEnd && !IsKeyword(word))
        {
            Advance();
        }

        return TakeKeyword(word);
    }

    /// <summary>Skips to the next opening parenthesis, and reads the comma-separated list in it.</summary>
    /// <returns>The text of each item; empty if there is no list.</returns>
    public List<string> TakeList()
    {
        while (!AtEnd && !TakeSymbol('('))
        {
            Advance();
        }

        List<string> items = [];
        var start = CurrentRange.Start.Value;
        for (var depth = 1; depth > 0 && !AtEnd; )
        {
            var end = PreviousEnd;
            var symbol = Take() is (SqlTokenKind.Symbol, var text) ? text : null;
            depth += symbol switch
            {
                "(" => 1,
                ")" => -1,
                _ => 0,
            };
            if (depth == 0 || (depth == 1 && symbol == ","))
            {
                items.Add(_sql[start..Math.Max(start, end)]);
                start = CurrentRange.Start.Value;
            }
        }

        return items;
    }

    /// <summary>Reads all remaining tokens, and returns their text without a trailing comment.</summary>
    public string TakeRest()
    {
        var start = CurrentRange.Start.Value;
        while (!AtEnd)
        {
            Advance();
        }

        return _sql[start..Math.Max(start, PreviousEnd)];
    }

    private bool Advance()
    {
        PreviousEnd = CurrentRange.End.Value;
        Current = Next();
        return true;
    }

    private SqlToken Next()
    {
        SkipBlank();
        var start = _position;
        var token = Read();
        CurrentRange = start.._position;
        return token;
    }

    private SqlToken Read()
    {
        if (_position == _sql.Length)
        {
            return new(SqlTokenKind.End, "");
        }

        var c = _sql[_position];
        var next = _position + 1 < _sql.Length ? _sql[_position + 1] : '\0';
        return c switch
        {
            '"' or '`' => Quoted(SqlTokenKind.Name, c),
            '[' => Quoted(SqlTokenKind.Name, ']'),
            '\'' => Quoted(SqlTokenKind.Text, c),
            'x' or 'X' when next == '\'' => Blob(),
            '?' => new(SqlTokenKind.Parameter, _sql[_position++] + TakeWhile(char.IsAsciiDigit)),
            '@' or ':' or '$' => NamedParameter(),
            _ when char.IsAsciiDigit(c) || (c == '.' && char.IsAsciiDigit(next)) => Number(),
            _ when IsWordStart(c) => new(SqlTokenKind.Word, TakeWhile(IsWordPart)),
            _ => new(SqlTokenKind.Symbol, _sql[_position++].ToString()),
        };
    }

    private void SkipBlank()
    {
        while (_position < _sql.Length)
        {
            // SQLite also skips a byte order mark between tokens.
            if (_sql[_position] is ' ' or '\t' or '\n' or '\r' or '\f' or '\ufeff')
            {
                _position++;
            }
            else if (IsAt("--"))
            {
                GoBehind("\n");
            }
            else if (IsAt("/*"))
            {
                // SQLite accepts an unclosed comment, which then extends to the end of the text.
                _position += 2;
                GoBehind("*/");
            }
            else
            {
                break;
            }
        }
    }

    private SqlToken Quoted(SqlTokenKind kind, char end)
    {
        // Brackets have no escape for the closing bracket.
        var isDoubled = end != ']';
        var text = new StringBuilder();
        for (_position++; _position < _sql.Length; _position++)
        {
            if (_sql[_position] == end)
            {
                _position++;
                if (!isDoubled || _position == _sql.Length || _sql[_position] != end)
                {
                    return new(kind, text.ToString());
                }
            }

            text.Append(_sql[_position]);
        }

        return new(SqlTokenKind.Broken, text.ToString());
    }

    private SqlToken Blob()
    {
        _position++;
        var (kind, digits) = Quoted(SqlTokenKind.Blob, '\'');
        return new(digits.Length % 2 == 0 && digits.All(char.IsAsciiHexDigit) ? kind : SqlTokenKind.Broken, digits);
    }

    /// <summary>Like in Tcl, the name may contain <c>::</c> and end with text in parentheses.</summary>
    private SqlToken NamedParameter()
    {
        var start = _position++;
        var hasName = TakeWhile(IsWordPart).Length > 0;
        while (IsAt("::"))
        {
            _position += 2;
            hasName |= TakeWhile(IsWordPart).Length > 0;
        }

        // Like SQLite, this reads on even if the parenthesis is not closed. Going back would take quadratic time for "$a($a($a(".
        var hasSuffix = hasName && IsAt("(");
        if (hasSuffix)
        {
            TakeWhile(c => c is not (')' or ' ' or (>= '\t' and <= '\r')));
        }

        var isClosed = hasSuffix && IsAt(")");
        _position += isClosed ? 1 : 0;
        return new(hasName && hasSuffix == isClosed ? SqlTokenKind.Parameter : SqlTokenKind.Broken, _sql[start.._position]);
    }

    private SqlToken Number()
    {
        var start = _position;
        TakeWhile(char.IsAsciiDigit);
        if (_position < _sql.Length && _sql[_position] == '.')
        {
            _position++;
            TakeWhile(char.IsAsciiDigit);
        }

        if (_position < _sql.Length && _sql[_position] is 'e' or 'E')
        {
            _position++;
            if (_position < _sql.Length && _sql[_position] is '+' or '-')
            {
                _position++;
            }

            if (TakeWhile(char.IsAsciiDigit).Length == 0)
            {
                return new(SqlTokenKind.Broken, _sql[start.._position]);
            }
        }

        // For example 0x10 or 12abc.
        var rest = TakeWhile(IsWordPart);
        return new(rest.Length == 0 ? SqlTokenKind.Number : SqlTokenKind.Broken, _sql[start.._position]);
    }

    private string TakeWhile(Func<char, bool> isPart)
    {
        var start = _position;
        while (_position < _sql.Length && isPart(_sql[_position]))
        {
            _position++;
        }

        return _sql[start.._position];
    }

    private void GoBehind(string end)
    {
        var at = _sql.IndexOf(end, _position, StringComparison.Ordinal);
        _position = at < 0 ? _sql.Length : at + end.Length;
    }

    private bool IsAt(string text) => string.CompareOrdinal(_sql, _position, text, 0, text.Length) == 0;

    private static bool IsWordStart(char c) => char.IsAsciiLetter(c) || c == '_' || c > '\x7f';

    private static bool IsWordPart(char c) => IsWordStart(c) || char.IsAsciiDigit(c) || c == '$';
}
