namespace DistDb.Node.Engine.Numerics;

/// <summary>
/// Exponential functions, logarithms and hyperbolic functions with the same results on every machine (docs/design/determinism.md). They
/// compute about 90 correct bits and round once. Special values are as in C99, Annex F.
/// </summary>
internal static class Exponentials
{
    /// <summary>2^-27. Below this, odd functions such as sin and sinh round to their argument.</summary>
    public const double Tiny = 1.0 / (1 << 27);

    /// <summary>Beyond this argument, e^x overflows or rounds to zero.</summary>
    private const double ExponentMax = 750;

    /// <summary>Beyond this argument, e^-x is below 2^-115 of e^x.</summary>
    private const double HyperbolicMax = 40;

    /// <summary>Beyond this argument, 1 is below 2^-119 of x².</summary>
    private const double Huge = 1e18;

    private static readonly DoubleDouble _ln2 = new(0.6931471805599453, 2.3190468138462996e-17);
    private static readonly DoubleDouble _ln10 = new(2.302585092994046, -2.1707562233822494e-16);

    /// <summary>(e^x - 1) / x, for |x| up to 0.35.</summary>
    private static readonly PowerSeries _exp = new(22, 12, n => PowerSeries.InverseFactorial(n + 1));

    /// <summary>atanh(x) / x as a function of x², for |x| up to 0.172.</summary>
    private static readonly PowerSeries _atanh = new(20, 10, n => (DoubleDouble)1 / ((2 * n) + 1));

    public static double Exp(double x) => Math.Abs(x) <= ExponentMax ? Round(ExpParts(x)) : ExpOfLarge(x);

    public static double Log(double x) => HasFiniteLog(x) ? LogOf(x).High : SpecialLog(x);

    public static double Log2(double x) => HasFiniteLog(x) ? (LogOf(x) / _ln2).High : SpecialLog(x);

    public static double Log10(double x) => HasFiniteLog(x) ? (LogOf(x) / _ln10).High : SpecialLog(x);

    /// <summary>The logarithm of <paramref name="x"/> to a base above 1.</summary>
    public static double Log(double @base, double x) =>
        HasFiniteLog(@base) && HasFiniteLog(x) ? (LogOf(x) / LogOf(@base)).High : Log(x) / Log(@base);

    public static double Pow(double x, double y)
    {
        if (double.IsNegative(x))
        {
            return double.IsOddInteger(y) ? -Pow(-x, y)
                : double.IsInteger(y) || double.IsInfinity(y) || !HasFiniteLog(-x) ? Pow(-x, y)
                : double.NaN;
        }

        return y switch
        {
            _ when x == 1 || y == 0 => 1,

            // These are common, and IEEE 754 rounds them correctly.
            2 => x * x,
            0.5 => Math.Sqrt(x),
            -1 => 1 / x,
            _ when !HasFiniteLog(x) => ExpOfLarge(SpecialLog(x) * y),
            _ => PowOfPositive(x, y),
        };
    }

    public static double Sinh(double x) =>
        Math.Abs(x) switch
        {
            < Tiny => x,
            <= HyperbolicMax and var size when ExpMinusOne(size) is var e => Math.CopySign((e + (e / (e + 1))).High / 2, x),
            _ => Math.CopySign(Cosh(x), x),
        };

    public static double Cosh(double x) =>
        Math.Abs(x) switch
        {
            <= HyperbolicMax and var size when ExpMinusOne(size) + 1 is var e => (e + (1 / e)).High / 2,
            <= ExponentMax and var size when ExpParts(size) is var (mantissa, exponent) => Round((mantissa, exponent - 1)),
            var size => ExpOfLarge(size),
        };

    public static double Tanh(double x) =>
        Math.Abs(x) switch
        {
            >= Tiny and var size when ExpMinusOne(2 * Math.Min(size, HyperbolicMax)) is var e => Math.CopySign((e / (e + 2)).High, x),
            _ => x,
        };

    public static double Asinh(double x) =>
        Math.Abs(x) switch
        {
            >= Huge and var size => Math.CopySign(Acosh(size), x),
            >= Tiny and var size when DoubleDouble.Product(x, x) is var square => Math.CopySign(
                LogOfOnePlus(size + (square / ((square + 1).Sqrt() + 1))).High,
                x
            ),
            _ => x,
        };

    public static double Acosh(double x) =>
        x switch
        {
            double.PositiveInfinity => x,
            >= Huge => (LogOf(x) + _ln2).High,
            >= 1 when DoubleDouble.Sum(x, -1) is var excess => LogOfOnePlus(excess + (excess * DoubleDouble.Sum(x, 1)).Sqrt()).High,
            _ => double.NaN,
        };

    public static double Atanh(double x) =>
        Math.Abs(x) switch
        {
            < Tiny => x,
            < 1 and var size => Math.CopySign(LogOfOnePlus(2 * size / DoubleDouble.Sum(1, -size)).High / 2, x),
            1 => x * double.PositiveInfinity,
            _ => double.NaN,
        };

    private static bool HasFiniteLog(double x) => x is > 0 and < double.PositiveInfinity;

    private static double SpecialLog(double x) =>
        x switch
        {
            0 => double.NegativeInfinity,
            < 0 => double.NaN,
            _ => x,
        };

    private static double ExpOfLarge(double x) => x < 0 ? 0 : x * double.PositiveInfinity;

    private static double PowOfPositive(double x, double y)
    {
        var log = LogOf(x);
        if (log.High * y is var estimate and not (>= -ExponentMax and <= ExponentMax))
        {
            return ExpOfLarge(estimate);
        }

        // A power such as 3^34 is exactly halfway between two doubles, and must round to the even one. So drop the uncertain bits first.
        const int CertainBits = 88;
        var (mantissa, exponent) = ExpParts(log * y);
        var low = Math.ScaleB(Math.Round(Math.ScaleB(mantissa.Low, CertainBits)), -CertainBits);
        return Round((DoubleDouble.Sum(mantissa.High, low), exponent));
    }

    /// <summary>e^x as mantissa × 2^exponent, with a mantissa from 0.7 to 1.42.</summary>
    private static (DoubleDouble Mantissa, int Exponent) ExpParts(DoubleDouble x)
    {
        var exponent = Math.Round(x.High / _ln2.High);
        var rest = x - (_ln2 * exponent);
        return ((rest * _exp.At(rest)) + 1, (int)exponent);
    }

    /// <summary>e^x - 1 for x from 0 to 80, which stays precise near 0.</summary>
    private static DoubleDouble ExpMinusOne(double x)
    {
        if (x < _ln2.High / 2)
        {
            return x * _exp.At(x);
        }

        var (mantissa, exponent) = ExpParts(x);
        return mantissa.ScaleB(exponent) - 1;
    }

    /// <summary>The double that is nearest to mantissa × 2^exponent.</summary>
    private static double Round((DoubleDouble Mantissa, int Exponent) number)
    {
        const int NormalExponentMin = -1022;
        const int SubnormalExponent = -1074;
        if (Math.ILogB(number.Mantissa.High) + number.Exponent >= NormalExponentMin)
        {
            return Math.ScaleB(number.Mantissa.High, number.Exponent);
        }

        // Subnormal numbers have fewer bits. Rounding the high part again would be wrong if it is a tie, and the whole number is not.
        var (units, rest) = number.Mantissa.ScaleB(number.Exponent - SubnormalExponent);
        var isFalseTie = rest != 0 && units - Math.Floor(units) == 0.5;
        return (isFalseTie ? units + Math.CopySign(0.5, rest) : Math.Round(units)) * double.Epsilon;
    }

    /// <summary>The natural logarithm of a positive, finite number.</summary>
    private static DoubleDouble LogOf(DoubleDouble x)
    {
        const double Sqrt2 = 1.4142135623730951;
        var exponent = Math.ILogB(x.High);
        exponent += Math.ScaleB(x.High, -exponent) > Sqrt2 ? 1 : 0;
        return (_ln2 * exponent) + LogNearOne(x.ScaleB(-exponent) - 1);
    }

    /// <summary>log(1 + x) for x from 0, which stays precise near 0.</summary>
    private static DoubleDouble LogOfOnePlus(DoubleDouble x) => x.High < 0.4 ? LogNearOne(x) : LogOf(x + 1);

    /// <summary>log(1 + x) = 2 atanh(x / (x + 2)), if 1 + x is between the square roots of 1/2 and 2.</summary>
    private static DoubleDouble LogNearOne(DoubleDouble x)
    {
        var ratio = x / (x + 2);
        return ratio * 2 * _atanh.At(ratio * ratio);
    }
}
