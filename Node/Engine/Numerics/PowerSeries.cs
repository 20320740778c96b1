namespace DistDb.Node.Engine.Numerics;

/// <summary>The first terms of a power series. Immutable.</summary>
/// <param name="termCount">Enough terms that the next is below 2^-104 of the sum, for all arguments.</param>
/// <param name="preciseCount">Later terms are below 2^-50 of the sum, so a double is precise enough for them.</param>
/// <param name="coefficient">The coefficient of each power, from 0.</param>
internal sealed class PowerSeries(int termCount, int preciseCount, Func<int, DoubleDouble> coefficient)
{
    private readonly DoubleDouble[] _coefficients = [.. Enumerable.Range(0, termCount).Select(coefficient)];

    public static DoubleDouble InverseFactorial(int n) => n <= 1 ? 1 : InverseFactorial(n - 1) / n;

    /// <summary>Computes the sum with Horner's method.</summary>
    public DoubleDouble At(DoubleDouble x)
    {
        var tail = 0.0;
        for (var i = _coefficients.Length - 1; i >= preciseCount; i--)
        {
            tail = (tail * x.High) + _coefficients[i].High;
        }

        DoubleDouble sum = tail;
        for (var i = preciseCount - 1; i >= 0; i--)
        {
            sum = (sum * x) + _coefficients[i];
        }

        return sum;
    }
}
