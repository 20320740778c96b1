using System.Buffers;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.RegularExpressions;
using DistDb.Node.Engine.Statements;

namespace DistDb.Node.Engine.Native;

/// <summary>
/// <c>regexp(pattern, text)</c>, which SQLite also calls for <c>text REGEXP pattern</c>. Only patterns whose time grows linearly with the
/// text are supported, so that none can block a node.
/// </summary>
internal static unsafe class RegexpFunction
{
    /// <summary>Maximum length of a pattern in bytes, because building its matcher cannot be interrupted.</summary>
    private const int PatternBytesMax = 1000;

    /// <summary>Maximum number of different characters in a pattern, which determines the size of its matcher.</summary>
    private const int CharacterCountMax = 128;

    private const RegexOptions Options = RegexOptions.NonBacktracking | RegexOptions.CultureInvariant;

    /// <summary>The remaining time is rounded up to a multiple of this, because .NET builds a matcher for each timeout.</summary>
    private static readonly TimeSpan _timeStep = TimeSpan.FromSeconds(0.5);

    /// <summary>The last pattern of this thread, because a statement usually has one pattern and many texts.</summary>
    [ThreadStatic]
    private static string? _lastPattern;

    /// <summary>Registers the function. The context is a handle to the <see cref="Connection"/>.</summary>
    public static void Register(Sqlite3 sqlite, nint database, nint connection) =>
        SqlFunction.Register(sqlite, database, "regexp"u8, arguments: 2, SqlFunction.OnlyInStatements, connection, Run);

    private static void Run(Sqlite3 sqlite, nint context, int count, nint* arguments)
    {
        if (sqlite.sqlite3_value_text(arguments[0]) == null || sqlite.sqlite3_value_text(arguments[1]) == null)
        {
            return;
        }

        if (sqlite.sqlite3_value_bytes(arguments[0]) > PatternBytesMax)
        {
            SqlFunction.Fail(sqlite, context, $"A pattern of regexp() can have at most {PatternBytesMax} bytes.");
            return;
        }

        var limit = ((Connection)GCHandle.FromIntPtr(sqlite.sqlite3_user_data(context)).Target!).Limit;
        try
        {
            var isMatch = IsMatch(
                Utf8(sqlite, arguments[0]),
                Utf8(sqlite, arguments[1]),
                limit.TimeLeft is { } left ? _timeStep * Math.Max(1, Math.Ceiling(left / _timeStep)) : Timeout.InfiniteTimeSpan
            );

            // SQLite checks the limit only every thousand instructions, which can be a hundred texts.
            if (limit.IsReached)
            {
                sqlite.sqlite3_result_error_code(context, SqliteErrors.Interrupt);
                return;
            }

            sqlite.sqlite3_result_int64(context, isMatch ? 1 : 0);
        }
        catch (RegexParseException e)
        {
            SqlFunction.Fail(sqlite, context, e.Message);
        }
        catch (NotSupportedException e)
        {
            SqlFunction.Fail(
                sqlite,
                context,
                "This pattern is not supported, because it could take too long. Lookarounds, backreferences, atomic groups, conditions and "
                    + $"very long repetitions are not available in regexp(). ({e.Message})"
            );
        }
        catch (RegexMatchTimeoutException)
        {
            sqlite.sqlite3_result_error_code(context, SqliteErrors.Interrupt);
        }
    }

    private static bool IsMatch(ReadOnlySpan<byte> pattern, ReadOnlySpan<byte> text, TimeSpan timeMax)
    {
        // UTF-16 never needs more characters than UTF-8 needs bytes.
        // Larger buffers are not pooled, because the pool would keep one for each thread.
        const int PooledLengthMax = 128 * 1024;
        var length = Math.Max(pattern.Length, text.Length);
        var buffer = length > PooledLengthMax ? GC.AllocateUninitializedArray<char>(length) : ArrayPool<char>.Shared.Rent(length);
        try
        {
            var decoded = buffer.AsSpan(0, Encoding.UTF8.GetChars(pattern, buffer));
            if (_lastPattern is null || !decoded.SequenceEqual(_lastPattern))
            {
                _lastPattern = Check(decoded.ToString());
            }

            // .NET keeps the last compiled patterns.
            return Regex.IsMatch(buffer.AsSpan(0, Encoding.UTF8.GetChars(text, buffer)), _lastPattern, Options, timeMax);
        }
        finally
        {
            if (length <= PooledLengthMax)
            {
                ArrayPool<char>.Shared.Return(buffer);
            }
        }
    }

    /// <exception cref="FormatException">It has too many different characters.</exception>
    private static string Check(string pattern)
    {
        var escapeCount = pattern.Zip(pattern.Skip(1)).Count(pair => pair is ('\\', 'u' or 'x' or 'c' or (>= '0' and <= '9')));
        return pattern.Distinct().Count() + escapeCount <= CharacterCountMax
            ? pattern
            : throw new FormatException($"A pattern of regexp() can have at most {CharacterCountMax} different characters; use ranges.");
    }

    private static ReadOnlySpan<byte> Utf8(Sqlite3 sqlite, nint value) =>
        new(sqlite.sqlite3_value_text(value), sqlite.sqlite3_value_bytes(value));
}
