using System.Globalization;
using System.Text;
using System.Text.Unicode;
using DistDb.Data.Core;

namespace DistDb.Tools.Shell;

/// <summary>
/// Formats values as SQL expressions that every version of SQLite reads back exactly, also from a script for the sqlite3 program.
/// </summary>
internal static class SqlLiteral
{
    /// <summary>SQLite 3.40 loses digits of smaller numbers.</summary>
    private const double RealMin = 1e-290;

    /// <summary>2^60, which is exact as a literal.</summary>
    private const double Scale = 1152921504606846976.0;

    private const string ScaleText = "1152921504606846976.0";

    public static string Of(SqlValue value) =>
        value.Kind switch
        {
            SqlValueKind.Real => OfReal(value.Real),
            SqlValueKind.Text => OfText(Encoding.UTF8.GetBytes(value.Text)),
            _ => value.ToString(),
        };

    /// <summary>
    /// Formats with 17 digits. With fewer, SQLite 3.40 reads one number in ten thousand, such as 47.779833, as the adjacent double.
    /// </summary>
    private static string OfReal(double value)
    {
        if (double.IsInfinity(value))
        {
            return value > 0 ? "9e999" : "-9e999";
        }

        if (value != 0 && Math.Abs(value) < RealMin)
        {
            // Multiplying by a power of two changes only the exponent, so the result is exact.
            return $"{OfReal(value * Scale * Scale)}/{ScaleText}/{ScaleText}";
        }

        var text = value.ToString("G17", CultureInfo.InvariantCulture);
        return text.AsSpan().IndexOfAny('.', 'E') < 0 ? text + ".0" : text;
    }

    /// <summary>Formats text from its bytes, because SQLite does not require valid UTF-8.</summary>
    public static string OfText(byte[] bytes)
    {
        // SQLite stops parsing at a NUL.
        if (bytes.Contains((byte)0) || !Utf8.IsValid(bytes))
        {
            return $"CAST(x'{Convert.ToHexString(bytes)}' AS TEXT)";
        }

        var text = Encoding.UTF8.GetString(bytes);
        var quoted = SqlName.Literal(text);
        if (!text.Contains('\r', StringComparison.Ordinal))
        {
            return quoted;
        }

        // Encode CR: the sqlite3 program, editors and version control remove it at the end of a line.
        var mark = @"\r";
        for (var i = 0; text.Contains(mark, StringComparison.Ordinal); i++)
        {
            mark = string.Create(CultureInfo.InvariantCulture, $@"\r{i}");
        }

        return $"replace({quoted.Replace("\r", mark, StringComparison.Ordinal)}, '{mark}', char(13))";
    }
}
