using System.Runtime.InteropServices;

namespace DistDb.Node.Engine.Native;

/// <summary><c>soundex()</c> for libraries that were built without it. It returns exactly the same as SQLite's own.</summary>
internal static unsafe class SoundexFunction
{
    private const int CodeLength = 4;

    /// <summary>The digits of the letters A to Z; 0 for letters that are skipped.</summary>
    private static ReadOnlySpan<byte> Digits => "01230120022455012623010202"u8;

    /// <summary>Registers the function if SQLite lacks it.</summary>
    public static void Register(SqliteLibrary library, nint database)
    {
        if (!library.CompileOptions.Contains("SOUNDEX"))
        {
            SqlFunction.Register(
                library.Api,
                database,
                "soundex"u8,
                arguments: 1,
                SqlFunction.Flags | SqlFunction.Deterministic,
                context: 0,
                Run
            );
        }
    }

    private static void Run(Sqlite3 sqlite, nint context, int count, nint* arguments)
    {
        // NULL is encoded like a text without letters.
        var text = MemoryMarshal.CreateReadOnlySpanFromNullTerminated(sqlite.sqlite3_value_text(arguments[0]));
        var code = stackalloc byte[CodeLength];
        Encode(text, new(code, CodeLength));
        sqlite.sqlite3_result_text64(context, code, CodeLength, Sqlite3.Transient, Sqlite3.EncodingUtf8);
    }

    private static void Encode(ReadOnlySpan<byte> text, Span<byte> code)
    {
        code.Fill((byte)'0');
        var start = 0;
        while (start < text.Length && !char.IsAsciiLetter((char)text[start]))
        {
            start++;
        }

        if (start == text.Length)
        {
            code[0] = (byte)'?';
            return;
        }

        code[0] = (byte)char.ToUpperInvariant((char)text[start]);
        var length = 1;
        var last = DigitOf(text[start]);
        foreach (var character in text[start..])
        {
            var digit = DigitOf(character);
            if (digit != '0' && digit != last)
            {
                code[length++] = digit;
                if (length == code.Length)
                {
                    return;
                }
            }

            last = digit;
        }
    }

    /// <summary>SQLite ignores the highest bit, so bytes of other characters count as letters too.</summary>
    private static byte DigitOf(byte character)
    {
        var letter = (char)(character & 0x7f);
        return char.IsAsciiLetter(letter) ? Digits[(letter | 0x20) - 'a'] : (byte)'0';
    }
}
