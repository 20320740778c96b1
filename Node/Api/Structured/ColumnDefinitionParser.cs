using System.Globalization;
using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;
using DistDb.Node.Commands;

namespace DistDb.Node.Api.Structured;

/// <summary>
/// Parses the text of a column in <c>create_table</c>, such as <c>VARCHAR(20) NOT NULL DEFAULT 'x'</c>. The grammar is a part of SQLite's,
/// without expressions. The statement is generated from the parsed values and never contains the client's text itself, which prevents SQL
/// injection.
/// <code>
/// column      type constraint*
/// type        word+ [( digits [, digits] )]
/// constraint  PRIMARY KEY [ASC | DESC] [AUTOINCREMENT] | NOT NULL | NULL | UNIQUE | DEFAULT default
///           | COLLATE (BINARY | NOCASE | RTRIM) | REFERENCES reference
/// default     [+ | -] number | 'text' | x'blob' | NULL | TRUE | FALSE | CURRENT_TIME | CURRENT_DATE | CURRENT_TIMESTAMP
/// reference   table ["(" column ")"] (ON (DELETE | UPDATE) action)*
/// action      SET NULL | SET DEFAULT | CASCADE | RESTRICT | NO ACTION
/// </code>
/// </summary>
internal sealed class ColumnDefinitionParser
{
    private const string UseExec = "For other definitions, send a CREATE TABLE with command \"exec\". Nothing was done.";

    /// <summary>Words that can follow a type, and those that begin an expression.</summary>
    private static readonly HashSet<string> _typeEnds = new(StringComparer.OrdinalIgnoreCase)
    {
        "PRIMARY",
        "NOT",
        "NULL",
        "UNIQUE",
        "DEFAULT",
        "COLLATE",
        "REFERENCES",
        "CHECK",
        "CONSTRAINT",
        "GENERATED",
        "AS",
        "ON",
        "DEFERRABLE",
        "AUTOINCREMENT",
    };

    private static readonly string[] _collations = ["BINARY", "NOCASE", "RTRIM"];

    private readonly SqlTokens _tokens;
    private readonly string _where;

    private ColumnDefinitionParser(string text, string where)
    {
        _tokens = new(text);
        _where = where;
    }

    /// <summary>The time functions that are allowed as defaults.</summary>
    public static IReadOnlyList<string> Instants { get; } = ["CURRENT_TIME", "CURRENT_DATE", "CURRENT_TIMESTAMP"];

    /// <summary>Parses a type with constraints.</summary>
    /// <param name="text">The type and constraints.</param>
    /// <param name="where">The request's field, for the error message.</param>
    /// <exception cref="RequestRejectedException">The text does not match the grammar.</exception>
    public static ColumnDefinition Parse(string name, string text, string where)
    {
        var parser = new ColumnDefinitionParser(text, where);
        var column = new ColumnDefinition { Name = name, Type = parser.ReadType() };
        var seen = new HashSet<string>(StringComparer.Ordinal);
        while (!parser._tokens.AtEnd)
        {
            column = parser.ReadConstraint(column, seen);
        }

        return column;
    }

    /// <summary>Parses a type without constraints.</summary>
    /// <exception cref="RequestRejectedException">The text is not a type.</exception>
    public static string ParseType(string text, string where)
    {
        var parser = new ColumnDefinitionParser(text, where);
        var type = parser.ReadType();
        return parser._tokens.AtEnd
            ? type
            : throw parser.Bad(
                "must contain only a type; constraints have their own fields (primary_key, autoincrement, "
                    + "not_null, unique, default, collate, references)."
            );
    }

    /// <summary>Parses a reference to another table.</summary>
    /// <exception cref="RequestRejectedException">The text is not a reference.</exception>
    public static ForeignKey ParseReference(string text, string where)
    {
        var parser = new ColumnDefinitionParser(text, where);
        var reference = parser.ReadReference();
        return parser._tokens.AtEnd ? reference : throw parser.Unexpected("ON DELETE or ON UPDATE with an action, or the end of the text");
    }

    /// <summary>Parses the name of a collation.</summary>
    /// <exception cref="RequestRejectedException">SQLite has no such collation.</exception>
    public static string ParseCollation(string text, string where)
    {
        var parser = new ColumnDefinitionParser(text, where);
        var collation = parser.ReadCollation();
        return parser._tokens.AtEnd ? collation : throw parser.Unexpected("the end of the text");
    }

    private string ReadType()
    {
        var words = new List<string>();
        while (_tokens.Current.Kind == SqlTokenKind.Word && !_typeEnds.Contains(_tokens.Current.Text))
        {
            words.Add(
                _tokens.Current.Text.All(c => char.IsAsciiLetterOrDigit(c) || c == '_')
                    ? _tokens.Take().Text
                    : throw Bad("has an invalid type name; use only the letters a to z, digits and \"_\".")
            );
        }

        if (words.Count == 0)
        {
            throw Bad("does not begin with a type, such as INTEGER, TEXT, REAL or BLOB (which stores any value unchanged).");
        }

        return ColumnTypes.ToSql(words, _tokens.TakeSymbol('(') ? ReadSize() : "");
    }

    private string ReadSize()
    {
        var size = ReadDigits();
        if (_tokens.TakeSymbol(','))
        {
            size += "," + ReadDigits();
        }

        return _tokens.TakeSymbol(')') ? $"({size})" : throw Unexpected("one or two integers in parentheses after the type");
    }

    private string ReadDigits() =>
        _tokens.Current is { Kind: SqlTokenKind.Number, Text: var text } && text.All(char.IsAsciiDigit)
            ? _tokens.Take().Text
            : throw Unexpected("one or two integers in parentheses after the type");

    private ColumnDefinition ReadConstraint(ColumnDefinition column, HashSet<string> seen)
    {
        var start = _tokens.Current;
        var read =
            start.Kind != SqlTokenKind.Word
                ? null
                : _tokens.Take().Text.ToUpperInvariant() switch
                {
                    "PRIMARY" when Takes("KEY") => ReadPrimaryKey(column),
                    "NOT" when Takes("NULL") => column with { IsNotNull = true },
                    "NULL" => column,
                    "UNIQUE" => column with { IsUnique = true },
                    "DEFAULT" => column with { Default = ReadDefault() },
                    "COLLATE" => column with { Collation = ReadCollation() },
                    "REFERENCES" => column with { References = ReadReference() },
                    _ => null,
                };
        if (read is null)
        {
            throw Bad(
                $"contains \"{start.Text}\", but only PRIMARY KEY, NOT NULL, UNIQUE, DEFAULT, COLLATE and "
                    + $"REFERENCES are supported. {UseExec}"
            );
        }

        // NULL has no effect by itself, but contradicts NOT NULL.
        var said = start.Text.ToUpperInvariant() is "NULL" ? "NOT" : start.Text.ToUpperInvariant();
        return seen.Add(said) ? read : throw Bad($"contains \"{start.Text}\" twice, or a contradictory constraint.");
    }

    private ColumnDefinition ReadPrimaryKey(ColumnDefinition column) =>
        column with
        {
            IsPrimaryKey = true,
            Direction =
                Takes("ASC") ? "ASC"
                : Takes("DESC") ? "DESC"
                : null,
            IsAutoincrement = Takes("AUTOINCREMENT"),
        };

    private string ReadDefault()
    {
        const string Expected =
            "a number, a 'text', a blob x'00', NULL, TRUE, FALSE or CURRENT_TIME, CURRENT_DATE, CURRENT_TIMESTAMP after DEFAULT. "
            + UseExec;
        var isNegative = _tokens.TakeSymbol('-');
        var isSigned = isNegative || _tokens.TakeSymbol('+');
        var token = _tokens.Current;
        if (isSigned && token.Kind != SqlTokenKind.Number)
        {
            throw Unexpected(Expected);
        }

        return token.Kind switch
        {
            SqlTokenKind.Number => SqlLiteral.Of(ReadNumber((isNegative ? "-" : "") + _tokens.Take().Text), _where),
            SqlTokenKind.Text => SqlLiteral.Of(SqlValue.From(_tokens.Take().Text), _where),
            SqlTokenKind.Blob => SqlLiteral.Of(SqlValue.From(Convert.FromHexString(_tokens.Take().Text)), _where),
            SqlTokenKind.Word when Instants.Append("NULL").FirstOrDefault(Takes) is { } word => word,
            SqlTokenKind.Word when Takes("TRUE") => "1",
            SqlTokenKind.Word when Takes("FALSE") => "0",
            _ => throw Unexpected(Expected),
        };
    }

    private SqlValue ReadNumber(string text) =>
        long.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var integer) ? SqlValue.From(integer)
        : text.AsSpan().IndexOfAny('.', 'e', 'E') < 0
            ? throw Bad(
                "has a default of more than 64 bits; write it in quotes, or as a floating-point number if an approximation is sufficient."
            )
        : SqlValue.From(double.Parse(text, NumberStyles.Float, CultureInfo.InvariantCulture));

    private string ReadCollation() => _collations.FirstOrDefault(Takes) ?? throw Unexpected("BINARY, NOCASE or RTRIM as the collation");

    private ForeignKey ReadReference()
    {
        var table = ReadName();
        string? column = null;
        if (_tokens.TakeSymbol('('))
        {
            column = ReadName();
            if (!_tokens.TakeSymbol(')'))
            {
                throw Unexpected("\")\" after one column of the referenced table");
            }
        }

        string? onDelete = null;
        string? onUpdate = null;
        while (Takes("ON"))
        {
            if (onDelete is null && Takes("DELETE"))
            {
                onDelete = ReadAction();
            }
            else
            {
                onUpdate =
                    onUpdate is null && Takes("UPDATE") ? ReadAction() : throw Unexpected("DELETE or UPDATE after ON, each only once");
            }
        }

        return new(table, column, onDelete, onUpdate);
    }

    private string ReadAction() =>
        Takes("CASCADE") ? "CASCADE"
        : Takes("RESTRICT") ? "RESTRICT"
        : Takes("NO") && Takes("ACTION") ? "NO ACTION"
        : !Takes("SET") ? throw Unexpected("SET NULL, SET DEFAULT, CASCADE, RESTRICT or NO ACTION")
        : Takes("NULL") ? "SET NULL"
        : Takes("DEFAULT") ? "SET DEFAULT"
        : throw Unexpected("NULL or DEFAULT after SET");

    private string ReadName() =>
        _tokens.Current.Kind is SqlTokenKind.Word or SqlTokenKind.Name
            ? _tokens.Take().Text
            : throw Unexpected("the name of a table or column");

    private bool Takes(string word) => _tokens.TakeKeyword(word);

    private RequestRejectedException Unexpected(string expected) =>
        Bad($"has {(_tokens.AtEnd ? "nothing" : $"\"{_tokens.Current.Text}\"")} but this is expected: {expected}.");

    private RequestRejectedException Bad(string what) => new(FailureCode.BadRequest, $"\"{_where}\" {what}");
}
