using System.Numerics;
using static DistDb.Node.Engine.Numerics.Exponentials;

namespace DistDb.Node.Engine.Numerics;

/// <summary>Trigonometric functions in radians, with the guarantees of <see cref="Exponentials"/>.</summary>
internal static class Trigonometry
{
    /// <summary>Fraction bits of π/2. The largest double consumes 1,024 of them, and the remainder can begin with 61 zeros.</summary>
    private const int FractionBits = 1280;

    /// <summary>The bits of π/2 that follow those of <see cref="_halfPi"/>.</summary>
    private const double HalfPiRest = -1.4973849048591698e-33;

    private static readonly DoubleDouble _halfPi = new(1.5707963267948966, 6.123233995736766e-17);

    /// <summary>π/2 × 2^<see cref="FractionBits"/>, by Machin's formula.</summary>
    private static readonly Lazy<BigInteger> _longHalfPi = new(() => (8 * LongAtanOfInverse(5)) - (2 * LongAtanOfInverse(239)));

    /// <summary>atan(n / 8) for n from 0 to 8.</summary>
    private static readonly DoubleDouble[] _atanOfEighths =
    [
        0,
        new(0.12435499454676144, -3.1253241424539383e-18),
        new(0.24497866312686414, 1.0698755618734451e-17),
        new(0.35877067027057225, -2.4623815582638635e-17),
        new(0.4636476090008061, 2.2698777452961687e-17),
        new(0.5585993153435624, -5.4556305485916264e-18),
        new(0.6435011087932844, 1.5834785051444286e-17),
        new(0.7188299996216245, -2.1478388444456983e-17),
        new(0.7853981633974483, 3.061616997868383e-17),
    ];

    /// <summary>sin(x) / x as a function of -x², for |x| up to π/4.</summary>
    private static readonly PowerSeries _sin = new(14, 8, n => PowerSeries.InverseFactorial((2 * n) + 1));

    /// <summary>cos(x) as a function of -x², for |x| up to π/4.</summary>
    private static readonly PowerSeries _cos = new(14, 9, n => PowerSeries.InverseFactorial(2 * n));

    /// <summary>atan(x) / x as a function of -x², for |x| up to 1/16.</summary>
    private static readonly PowerSeries _atan = new(13, 6, n => (DoubleDouble)1 / ((2 * n) + 1));

    public static double Sin(double x) =>
        Math.Abs(x) < Tiny ? x
        : double.IsFinite(x) ? SinOf(Reduce(x)).High
        : double.NaN;

    public static double Cos(double x) => double.IsFinite(x) ? CosOf(Reduce(x)).High : double.NaN;

    public static double Tan(double x) =>
        Math.Abs(x) < Tiny ? x
        : double.IsFinite(x) && Reduce(x) is var angle ? (SinOf(angle) / CosOf(angle)).High
        : double.NaN;

    public static double Asin(double x) =>
        Math.Abs(x) switch
        {
            < Tiny => x,
            <= 1 and var size => Math.CopySign(AngleOf(size, OtherLeg(x)).High, x),
            _ => double.NaN,
        };

    public static double Acos(double x) => Math.Abs(x) <= 1 ? AngleOf(OtherLeg(x), x).High : double.NaN;

    public static double Atan(double x) => Atan2(x, 1);

    public static double Atan2(double y, double x)
    {
        if (double.IsNaN(x) || double.IsNaN(y))
        {
            return double.NaN;
        }

        if (y == 0)
        {
            return double.IsNegative(x) ? Math.CopySign(Math.PI, y) : y;
        }

        if (double.IsInfinity(x) || double.IsInfinity(y))
        {
            return Atan2(Math.CopySign(double.IsInfinity(y) ? 1 : 0, y), Math.CopySign(double.IsInfinity(x) ? 1 : 0, x));
        }

        // Such an angle equals its tangent in more than 106 bits.
        const double Negligible = 1e-18;
        if (x > 0 && Math.Abs(y / x) < Negligible)
        {
            return y / x;
        }

        var scale = -Math.ILogB(Math.MaxMagnitude(x, y));
        return Math.CopySign(AngleOf(Math.ScaleB(Math.Abs(y), scale), Math.ScaleB(x, scale)).High, y);
    }

    /// <summary>The other leg of a right triangle whose hypotenuse is 1.</summary>
    private static DoubleDouble OtherLeg(double leg) => (DoubleDouble.Sum(1, -leg) * DoubleDouble.Sum(1, leg)).Sqrt();

    /// <summary>The angle of a point other than the origin, from 0 to π. <paramref name="y"/> is not negative.</summary>
    private static DoubleDouble AngleOf(DoubleDouble y, DoubleDouble x)
    {
        if (x.High < 0)
        {
            return (_halfPi * 2) - AngleOf(y, -x);
        }

        if (y.High > x.High)
        {
            return _halfPi - AngleOf(x, y);
        }

        // Rotate the point by a known angle, so that the series converges fast.
        var eighths = Math.Round(8 * y.High / x.High);
        var tangent = (y - (x * (eighths / 8))) / (x + (y * (eighths / 8)));
        return _atanOfEighths[(int)eighths] + (tangent * _atan.At(-(tangent * tangent)));
    }

    private static DoubleDouble CosOf(Angle angle) => SinOf(angle with { Quadrant = angle.Quadrant + 1 });

    private static DoubleDouble SinOf(Angle angle)
    {
        var square = -(angle.Rest * angle.Rest);
        var value = (angle.Quadrant & 1) == 0 ? angle.Rest * _sin.At(square) : _cos.At(square);
        return (angle.Quadrant & 2) == 0 ? value : -value;
    }

    private static Angle Reduce(double x)
    {
        // Within these limits, 159 bits of π/2 leave 106 correct bits in the rest.
        const double SizeMax = 1 << 20;
        const double RestMin = 1.0 / (1 << 30);
        if (Math.Abs(x) < SizeMax)
        {
            var count = Math.Round(x / _halfPi.High);
            var rest = x - DoubleDouble.Product(count, _halfPi.High) - DoubleDouble.Product(count, _halfPi.Low) - (count * HalfPiRest);
            if (count == 0 || Math.Abs(rest.High) > RestMin)
            {
                return new((int)count, rest);
            }
        }

        return ReduceExactly(x);
    }

    private static Angle ReduceExactly(double x)
    {
        var halfPi = _longHalfPi.Value;
        var exponent = Math.ILogB(x) - 52;
        var size = (BigInteger)(long)Math.ScaleB(Math.Abs(x), -exponent) << (exponent + FractionBits);
        var count = (size + (halfPi >> 1)) / halfPi;
        var rest = size - (count * halfPi);

        // Convert 48 bits at a time, which is exact.
        const int PartBits = 48;
        DoubleDouble sum = 0;
        for (var i = 0; i < 3; i++)
        {
            var shift = Math.Max(0, (int)rest.GetBitLength() - PartBits);
            var part = rest >> shift;
            sum += Math.ScaleB((long)part, shift - FractionBits);
            rest -= part << shift;
        }

        var quadrant = (int)(count & 3);
        return x < 0 ? new(-quadrant, -sum) : new(quadrant, sum);
    }

    /// <summary>atan(1 / n) × 2^<see cref="FractionBits"/>. The last ten bits are uncertain.</summary>
    private static BigInteger LongAtanOfInverse(int n)
    {
        var (sum, power) = (BigInteger.Zero, (BigInteger.One << FractionBits) / n);
        for (var divisor = 1; !power.IsZero; divisor += 2)
        {
            sum += power / divisor;
            power /= -n * n;
        }

        return sum;
    }

    /// <summary>The angle <paramref name="Quadrant"/> × π/2 + <paramref name="Rest"/>, with a rest of at most π/4.</summary>
    private readonly record struct Angle(int Quadrant, DoubleDouble Rest);
}
