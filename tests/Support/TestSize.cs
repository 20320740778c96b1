using System.Globalization;

namespace DistDb.Tests.Support;

/// <summary>
/// How far tests search. The small form is the default, and has the same inputs in every run. <c>tests/run.sh large</c> selects the large
/// form by setting <c>DISTDB_TEST_SEED</c> to a number from 0 to 2^30.
/// </summary>
internal static class TestSize
{
    private static readonly int? _seed = Environment.GetEnvironmentVariable("DISTDB_TEST_SEED") is { Length: > 0 } seed
        ? int.Parse(seed, CultureInfo.InvariantCulture)
        : null;

    /// <summary>The seed for random inputs; 1 in the small form.</summary>
    public static int Seed => _seed ?? 1;

    /// <summary>Returns the value for the current form.</summary>
    public static T Of<T>(T small, T large) => _seed is null ? small : large;

    /// <summary>The same with a third value, which is too long for a release. <c>tests/run.sh large --longest</c> selects it.</summary>
    public static T Of<T>(T small, T large, T longest) =>
        Of(small, Environment.GetEnvironmentVariable("LONGEST_TESTS") is { Length: > 0 } ? longest : large);

    /// <summary>Returns the seeds from 1 to the count for the current form. The large form adds as many new ones.</summary>
    public static int[] Seeds(int small, int large) =>
        [.. Enumerable.Range(1, Of(small, large)).Union(Enumerable.Range(Seed, Of(small: 0, large)))];
}
