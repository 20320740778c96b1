using System.Runtime.CompilerServices;
using System.Runtime.Intrinsics;

namespace DistDb.Node.Engine.Vectors;

/// <summary>
/// Distances between vectors of equal length. Writes can store them, so they must have the same bits on all machines
/// (docs/design/determinism.md). That rules out <c>TensorPrimitives</c>, whose order of additions depends on the processor. Here, each sum
/// has two lanes of doubles, and nothing is fused. Doubles cannot overflow with finite floats, so a result is finite exactly if all numbers
/// are.
/// </summary>
internal static class VectorMath
{
    /// <summary>1 minus the cosine, from 0 to 2; null if a vector has only zeros.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public static double? CosineDistance(ReadOnlySpan<float> a, ReadOnlySpan<float> b)
    {
        var (products, squaresOfA, squaresOfB) = (Vector128<double>.Zero, Vector128<double>.Zero, Vector128<double>.Zero);
        for (var i = 0; i < a.Length; i += Vector128<float>.Count)
        {
            var (a0, a1) = Vector128.Widen(LoadFour(a[i..]));
            var (b0, b1) = Vector128.Widen(LoadFour(b[i..]));
            products += (a0 * b0) + (a1 * b1);
            squaresOfA += (a0 * a0) + (a1 * a1);
            squaresOfB += (b0 * b0) + (b1 * b1);
        }

        var lengths = Math.Sqrt(Vector128.Sum(squaresOfA) * Vector128.Sum(squaresOfB));
        return lengths == 0 ? null : Math.Clamp(1 - (Vector128.Sum(products) / lengths), 0, 2);
    }

    /// <summary>The length of the difference.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public static double EuclideanDistance(ReadOnlySpan<float> a, ReadOnlySpan<float> b)
    {
        var squares = Vector128<double>.Zero;
        for (var i = 0; i < a.Length; i += Vector128<float>.Count)
        {
            var (a0, a1) = Vector128.Widen(LoadFour(a[i..]));
            var (b0, b1) = Vector128.Widen(LoadFour(b[i..]));
            squares += ((a0 - b0) * (a0 - b0)) + ((a1 - b1) * (a1 - b1));
        }

        return Math.Sqrt(Vector128.Sum(squares));
    }

    /// <summary>The first four numbers, with zeros for missing ones.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static Vector128<float> LoadFour(ReadOnlySpan<float> rest) =>
        rest.Length >= Vector128<float>.Count
            ? Vector128.Create(rest)
            : Vector128.Create(rest[0], rest.Length > 1 ? rest[1] : 0, rest.Length > 2 ? rest[2] : 0, 0);
}
