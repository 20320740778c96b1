using System.Text;
using DistDb.Node.Engine.Numerics;

namespace DistDb.Node.Engine.Native;

/// <summary>
/// Replaces SQLite's transcendental functions, whose last bit depends on the processor and the C library (docs/design/determinism.md). They
/// accept the same arguments: a value that is not a number, or is outside the domain, gives NULL.
/// </summary>
internal static unsafe class MathFunctions
{
    private static readonly Function[] _all =
    [
        Unary("acos", Trigonometry.Acos),
        Unary("acosh", Exponentials.Acosh),
        Unary("asin", Trigonometry.Asin),
        Unary("asinh", Exponentials.Asinh),
        Unary("atan", Trigonometry.Atan),
        Binary("atan2", Trigonometry.Atan2),
        Unary("atanh", Exponentials.Atanh),
        Unary("cos", Trigonometry.Cos),
        Unary("cosh", Exponentials.Cosh),
        Unary("exp", Exponentials.Exp),
        Logarithm("ln", Exponentials.Log),
        Logarithm("log", Exponentials.Log10),
        new("log", 2, LogToBase),
        Logarithm("log10", Exponentials.Log10),
        Logarithm("log2", Exponentials.Log2),
        Binary("pow", Exponentials.Pow),
        Binary("power", Exponentials.Pow),
        Unary("sin", Trigonometry.Sin),
        Unary("sinh", Exponentials.Sinh),
        Unary("tan", Trigonometry.Tan),
        Unary("tanh", Exponentials.Tanh),
    ];

    /// <summary>Whether a function is one of them.</summary>
    public static bool Contains(string name) => Array.Exists(_all, f => f.Name.Equals(name, StringComparison.OrdinalIgnoreCase));

    public static void Register(Sqlite3 sqlite, nint database)
    {
        foreach (var (name, arguments, run) in _all)
        {
            var text = Encoding.UTF8.GetBytes(name + "\0");
            SqlFunction.Register(sqlite, database, text, arguments, SqlFunction.Flags | SqlFunction.Deterministic, context: 0, run);
        }
    }

    // SQLite converts the result NaN to NULL.
    private static Function Unary(string name, Func<double, double> function) => new(name, 1, (sqlite, context, _, values) =>
        {
            if (NumberOf(sqlite, values[0]) is { } x)
            {
                sqlite.sqlite3_result_double(context, function(x));
            }
        });

    private static Function Binary(string name, Func<double, double, double> function) => new(name, 2, (sqlite, context, _, values) =>
        {
            if (NumberOf(sqlite, values[0]) is { } x && NumberOf(sqlite, values[1]) is { } y)
            {
                sqlite.sqlite3_result_double(context, function(x, y));
            }
        });

    private static Function Logarithm(string name, Func<double, double> function) => Unary(name, x => x > 0 ? function(x) : double.NaN);

    private static void LogToBase(Sqlite3 sqlite, nint context, int count, nint* values)
    {
        // SQLite 3.53 accepts only bases above 1, and converts any second argument to a number.
        var isOld = sqlite.sqlite3_libversion_number() < 3_054_000;
        var argument = isOld ? sqlite.sqlite3_value_double(values[1]) : NumberOf(sqlite, values[1]);
        if (NumberOf(sqlite, values[0]) is > 0 and not 1 and { } @base && (@base > 1 || !isOld) && argument is > 0 and { } x)
        {
            sqlite.sqlite3_result_double(context, Exponentials.Log(@base, x));
        }
    }

    private static double? NumberOf(Sqlite3 sqlite, nint value) =>
        sqlite.sqlite3_value_numeric_type(value) is Sqlite3.TypeInteger or Sqlite3.TypeReal ? sqlite.sqlite3_value_double(value) : null;

    private sealed record Function(string Name, int ArgumentCount, SqlFunction.Implementation Run);
}
