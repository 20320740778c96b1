using System.Globalization;
using System.Runtime.InteropServices;

namespace DistDb.Node.Engine.Native;

/// <summary>
/// Functions and a collation for decimal numbers in texts, with the names and results of those that EF Core's SQLite provider registers in
/// its clients. LINQ queries with <see cref="decimal"/> use them.
/// </summary>
internal static unsafe class DecimalFunctions
{
    /// <summary>The format in which EF Core stores decimal numbers.</summary>
    private const string Format = "0.0###########################";

    private const NumberStyles Style = NumberStyles.Number | NumberStyles.AllowExponent;

    /// <summary>Maximum length of a formatted number: 29 digits, a sign, a point and a zero.</summary>
    private const int TextBytesMax = 32;

    private delegate decimal? Operation(decimal left, decimal right);

    public static void Register(Sqlite3 sqlite, nint database)
    {
        Add("ef_add"u8, static (s, c, _, a) => Calculate(s, c, a, static (x, y) => x + y));
        Add("ef_multiply"u8, static (s, c, _, a) => Calculate(s, c, a, static (x, y) => x * y));
        Add("ef_divide"u8, static (s, c, _, a) => Calculate(s, c, a, static (x, y) => y == 0 ? null : x / y));
        Add("ef_mod"u8, static (s, c, _, a) => Calculate(s, c, a, static (x, y) => y == 0 ? null : x % y));
        Add("ef_compare"u8, Compare);
        SqlFunction.Register(sqlite, database, "ef_negate"u8, arguments: 1, SqlFunction.OnlyInStatements, context: 0, Negate);

        AddAggregate("ef_sum"u8, static (s, c, _, a) => Aggregate(s, c, a, static (x, y) => x + y), Finish);
        AddAggregate("ef_min"u8, static (s, c, _, a) => Aggregate(s, c, a, static (x, y) => decimal.Min(x, y)), Finish);
        AddAggregate("ef_max"u8, static (s, c, _, a) => Aggregate(s, c, a, static (x, y) => decimal.Max(x, y)), Finish);
        AddAggregate("ef_avg"u8, static (s, c, _, a) => Aggregate(s, c, a, static (x, y) => x + y), FinishAverage);

        fixed (byte* name = "EF_DECIMAL"u8)
        {
            var code = sqlite.sqlite3_create_collation_v2(database, name, Sqlite3.EncodingUtf8, 0, &CompareTexts, 0);
            if (code != Sqlite3.Ok)
            {
                throw new InvalidOperationException($"SQLite cannot register a collation (code {code}).");
            }
        }

        void Add(ReadOnlySpan<byte> name, SqlFunction.Implementation function) =>
            SqlFunction.Register(sqlite, database, name, arguments: 2, SqlFunction.OnlyInStatements, context: 0, function);

        void AddAggregate(ReadOnlySpan<byte> name, SqlFunction.Implementation step, SqlFunction.Completion finish) =>
            SqlFunction.RegisterAggregate(sqlite, database, name, SqlFunction.OnlyInStatements, step, finish);
    }

    private static void Calculate(Sqlite3 sqlite, nint context, nint* arguments, Operation operation)
    {
        if (Read(sqlite, arguments) is var (left, right) && operation(left, right) is { } result)
        {
            Return(sqlite, context, result);
        }
    }

    private static void Compare(Sqlite3 sqlite, nint context, int count, nint* arguments)
    {
        if (Read(sqlite, arguments) is var (left, right))
        {
            sqlite.sqlite3_result_int64(context, decimal.Compare(left, right));
        }
    }

    private static void Negate(Sqlite3 sqlite, nint context, int count, nint* arguments)
    {
        if (Read(sqlite, arguments[0]) is { } value)
        {
            Return(sqlite, context, -value);
        }
    }

    /// <summary>Adds a row's value to its group. NULL is ignored.</summary>
    private static void Aggregate(Sqlite3 sqlite, nint context, nint* arguments, Func<decimal, decimal, decimal> operation)
    {
        if (Read(sqlite, arguments[0]) is { } value)
        {
            var group = (Group*)sqlite.sqlite3_aggregate_context(context, sizeof(Group));
            if (group == null)
            {
                SqlFunction.Fail(sqlite, context, "out of memory");
                return;
            }

            group->Value = group->Count++ == 0 ? value : operation(group->Value, value);
        }
    }

    private static void Finish(Sqlite3 sqlite, nint context)
    {
        var group = (Group*)sqlite.sqlite3_aggregate_context(context, 0);
        if (group != null)
        {
            Return(sqlite, context, group->Value);
        }
    }

    private static void FinishAverage(Sqlite3 sqlite, nint context)
    {
        var group = (Group*)sqlite.sqlite3_aggregate_context(context, 0);
        if (group != null)
        {
            Return(sqlite, context, group->Value / group->Count);
        }
    }

    /// <summary>
    /// Compares two texts. Those that are not numbers follow the numbers in binary order, because a collation cannot report an error.
    /// </summary>
    [UnmanagedCallersOnly]
    private static int CompareTexts(nint context, int leftBytes, byte* left, int rightBytes, byte* right)
    {
        var leftText = new ReadOnlySpan<byte>(left, leftBytes);
        var rightText = new ReadOnlySpan<byte>(right, rightBytes);
        var isLeftNumber = decimal.TryParse(leftText, Style, CultureInfo.InvariantCulture, out var leftValue);
        var isRightNumber = decimal.TryParse(rightText, Style, CultureInfo.InvariantCulture, out var rightValue);
        return isLeftNumber && isRightNumber ? decimal.Compare(leftValue, rightValue)
            : isLeftNumber == isRightNumber ? leftText.SequenceCompareTo(rightText)
            : isLeftNumber ? -1
            : 1;
    }

    /// <summary>Both arguments as numbers; null if one is NULL.</summary>
    private static (decimal Left, decimal Right)? Read(Sqlite3 sqlite, nint* arguments)
    {
        var left = Read(sqlite, arguments[0]);
        var right = Read(sqlite, arguments[1]);
        return left is null || right is null ? null : (left.Value, right.Value);
    }

    /// <summary>An argument as a number; null for NULL.</summary>
    /// <exception cref="FormatException">It is not a number.</exception>
    /// <exception cref="OverflowException">It is too large.</exception>
    private static decimal? Read(Sqlite3 sqlite, nint value)
    {
        var text = sqlite.sqlite3_value_text(value);
        return text == null
            ? null
            : decimal.Parse(new ReadOnlySpan<byte>(text, sqlite.sqlite3_value_bytes(value)), Style, CultureInfo.InvariantCulture);
    }

    private static void Return(Sqlite3 sqlite, nint context, decimal result)
    {
        var text = stackalloc byte[TextBytesMax];
        _ = result.TryFormat(new Span<byte>(text, TextBytesMax), out var length, Format, CultureInfo.InvariantCulture);
        sqlite.sqlite3_result_text64(context, text, (ulong)length, Sqlite3.Transient, Sqlite3.EncodingUtf8);
    }

    /// <summary>The state of an aggregate function, in SQLite's memory.</summary>
    private struct Group
    {
        public decimal Value;
        public long Count;
    }
}
