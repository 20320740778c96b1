namespace DistDb.Node.Engine.Numerics;

/// <summary>
/// A number with about 106 significant bits, as the exact sum of two doubles. It uses only operations whose results IEEE 754 defines, so
/// it gives the same bits on every machine. Operands must be finite and below 2^995, and products must not underflow.
/// Source: Joldes, Muller and Popescu, "Tight and rigorous error bounds for basic building blocks of double-word arithmetic" (2017).
/// </summary>
internal readonly record struct DoubleDouble(double High, double Low)
{
    public static implicit operator DoubleDouble(double value) => new(value, 0);

    public static DoubleDouble operator -(DoubleDouble x) => new(-x.High, -x.Low);

    public static DoubleDouble operator -(DoubleDouble x, DoubleDouble y) => x + -y;

    public static DoubleDouble operator +(DoubleDouble x, DoubleDouble y)
    {
        var (high, low) = (Sum(x.High, y.High), Sum(x.Low, y.Low));
        var sum = Normalize(high.High, high.Low + low.High);
        return Normalize(sum.High, sum.Low + low.Low);
    }

    public static DoubleDouble operator *(DoubleDouble x, DoubleDouble y)
    {
        var product = Product(x.High, y.High);
        return Normalize(product.High, product.Low + ((x.High * y.Low) + (x.Low * y.High)));
    }

    public static DoubleDouble operator /(DoubleDouble x, DoubleDouble y)
    {
        var quotient = x.High / y.High;
        return Normalize(quotient, (x - (y * quotient)).High / y.High);
    }

    /// <summary>The exact sum.</summary>
    public static DoubleDouble Sum(double x, double y)
    {
        var sum = x + y;
        var partOfY = sum - x;
        return new(sum, x - (sum - partOfY) + (y - partOfY));
    }

    /// <summary>The exact product. Dekker's algorithm needs no fused multiply-add, which older processors leave to the C library.</summary>
    public static DoubleDouble Product(double x, double y)
    {
        var product = x * y;
        var (xHigh, yHigh) = (UpperHalf(x), UpperHalf(y));
        var (xLow, yLow) = (x - xHigh, y - yHigh);
        return new(product, (xHigh * yHigh) - product + (xHigh * yLow) + (xLow * yHigh) + (xLow * yLow));
    }

    /// <summary>The square root of a number that is not negative.</summary>
    public DoubleDouble Sqrt()
    {
        var root = Math.Sqrt(High);
        return root == 0 ? 0 : Normalize(root, (this - Product(root, root)).High / (2 * root));
    }

    /// <summary>Multiplies by a power of two.</summary>
    public DoubleDouble ScaleB(int exponent) => new(Math.ScaleB(High, exponent), Math.ScaleB(Low, exponent));

    /// <summary>The exact sum, if <paramref name="large"/> is zero or at least as large as <paramref name="small"/>.</summary>
    private static DoubleDouble Normalize(double large, double small)
    {
        var sum = large + small;
        return new(sum, small - (sum - large));
    }

    /// <summary>Rounds to 26 bits, so that products of halves are exact.</summary>
    private static double UpperHalf(double x)
    {
        var scaled = x * ((1 << 27) + 1);
        return scaled - (scaled - x);
    }
}
