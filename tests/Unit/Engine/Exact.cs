using System.Numerics;

namespace DistDb.Tests.Unit.Engine;

/// <summary>A number with 400 bits after the point, as a reference for math functions. It is simple, not fast.</summary>
internal readonly record struct Exact(BigInteger Scaled)
{
    private const int Bits = 400;

    /// <summary>Each step of Newton's method doubles the 50 correct bits of the first guess.</summary>
    private const int NewtonSteps = 2;

    public Exact Abs => new(BigInteger.Abs(Scaled));

    private double Approximate => Math.ScaleB((double)Scaled, -Bits);

    public static implicit operator Exact(double value) => new(new BigInteger(Math.ScaleB(value, Bits)));

    public static Exact operator +(Exact x, Exact y) => new(x.Scaled + y.Scaled);

    public static Exact operator -(Exact x, Exact y) => new(x.Scaled - y.Scaled);

    public static Exact operator *(Exact x, Exact y) => new(x.Scaled * y.Scaled / (BigInteger.One << Bits));

    public static Exact operator /(Exact x, Exact y) => new((x.Scaled << Bits) / y.Scaled);

    public static Exact Exp(Exact x) => Taylor(x, 1, 1, 1, 1);

    public static Exact Sin(Exact x) => Taylor(x, 0, 1, 0, -1);

    public static Exact Cos(Exact x) => Taylor(x, 1, 0, -1, 0);

    public static Exact Sinh(Exact x) => Taylor(x, 0, 1, 0, 1);

    public static Exact Cosh(Exact x) => Taylor(x, 1, 0, 1, 0);

    public static Exact Log(Exact x) => Newton(Math.Log(x.Approximate), y => 1 - (x / Exp(y)));

    public static Exact Sqrt(Exact x) => Newton(Math.Sqrt(x.Approximate), y => (y - (x / y)) / 2);

    public static Exact Atan2(Exact y, Exact x) =>
        Newton(Math.Atan2(y.Approximate, x.Approximate), a => ((x * Sin(a)) - (y * Cos(a))) / ((x * Cos(a)) + (y * Sin(a))));

    /// <summary>Whether neither neighbour of a double is nearer to this number.</summary>
    public bool RoundsTo(double value)
    {
        var error = (this - value).Abs.Scaled;
        return error <= (this - Math.BitIncrement(value)).Abs.Scaled && error <= (this - Math.BitDecrement(value)).Abs.Scaled;
    }

    /// <summary>The Taylor series at 0 of a function whose derivatives repeat.</summary>
    private static Exact Taylor(Exact x, params int[] derivatives)
    {
        var (sum, term) = (BigInteger.Zero, (Exact)1);
        for (var n = 0; !term.Scaled.IsZero; n++)
        {
            sum += term.Scaled * derivatives[n % derivatives.Length];
            term = new((term * x).Scaled / (n + 1));
        }

        return new(sum);
    }

    private static Exact Newton(Exact guess, Func<Exact, Exact> error) =>
        Enumerable.Range(0, NewtonSteps).Aggregate(guess, (value, _) => value - error(value));
}
