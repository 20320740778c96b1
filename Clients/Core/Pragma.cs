using System.Globalization;

namespace DistDb.Data.Core;

/// <summary>A parsed <c>PRAGMA</c> statement.</summary>
/// <param name="Schema">Such as <c>main</c>, or null.</param>
/// <param name="Name">In lower case.</param>
/// <param name="Argument">The value to set, or the object to describe; null if there is none.</param>
internal sealed record Pragma(string? Schema, string Name, string? Argument)
{
    public const string ForeignKeys = "foreign_keys";
    public const string DeferForeignKeys = "defer_foreign_keys";
    public const string LegacyAlterTable = "legacy_alter_table";
    public const string QueryOnly = "query_only";

    /// <summary>DistDb's own: describes the result columns of the statement in its argument.</summary>
    public const string ResultInfo = "result_info";

    /// <summary>Whether it reads or changes a setting of the client's connection.</summary>
    public bool IsOfSession => Name is ForeignKeys or DeferForeignKeys or LegacyAlterTable or QueryOnly;

    /// <summary>Whether it reads or changes a value that is stored in the database and replicated.</summary>
    public bool IsStored => Name is "application_id" or "user_version";

    /// <summary>Whether SQLite interprets the argument as true. Of a number, it takes the leading integer.</summary>
    public bool IsOn => IsTrue(mask: int.MaxValue);

    /// <summary>The same for SQLite 3.53, which takes only the lowest byte of that integer.</summary>
    public bool IsOnByLowestByte => IsTrue(mask: 0xff);

    /// <summary>Parses a statement. Returns null if it is not a valid PRAGMA.</summary>
    public static Pragma? Parse(string sql)
    {
        // Fast path, because nearly no statement is a PRAGMA. Comments and empty statements may precede the keyword.
        if (sql.AsSpan().TrimStart() is not ['P' or 'p' or '-' or '/' or ';' or '\ufeff', ..])
        {
            return null;
        }

        var tokens = new SqlTokens(sql).SkipSemicolons();
        if (!tokens.TakeKeyword("PRAGMA"))
        {
            return null;
        }

        string? schema = null;
        var name = tokens.Take().Text;
        if (tokens.TakeSymbol('.'))
        {
            (schema, name) = (name, tokens.Take().Text);
        }

        string? argument = null;
        var isCall = tokens.TakeSymbol('(');
        if (isCall || tokens.TakeSymbol('='))
        {
            var sign = tokens.TakeSymbol('-') ? "-" : "";
            tokens.TakeSymbol('+');
            argument = sign + tokens.Take().Text;
            if (isCall && !tokens.TakeSymbol(')'))
            {
                return null;
            }
        }

        return tokens.SkipSemicolons().AtEnd ? new(schema, name.ToLowerInvariant(), argument) : null;
    }

    private bool IsTrue(int mask)
    {
        return Argument?.ToUpperInvariant() switch
        {
            ['0', 'X', .. var hex] => HasBits(hex.TakeWhile(char.IsAsciiHexDigit), NumberStyles.HexNumber),
            [>= '0' and <= '9', ..] number => HasBits(number.TakeWhile(char.IsAsciiDigit), NumberStyles.None),
            var word => word is "ON" or "TRUE" or "YES",
        };

        bool HasBits(IEnumerable<char> digits, NumberStyles style) =>
            int.TryParse(string.Concat(digits), style, CultureInfo.InvariantCulture, out var number) && number > 0 && (number & mask) != 0;
    }
}
