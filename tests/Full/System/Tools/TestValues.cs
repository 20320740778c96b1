using System.Text;

namespace DistDb.Tests.System.Tools;

/// <summary>Values of all storage classes that text formats often change.</summary>
internal static class TestValues
{
    public static IReadOnlyList<string> Texts { get; } =
    [
        "",
        " ",
        "plain",
        "a\r\nb",
        "\r",
        "\n",
        "\r\n",
        "a\rb",
        "\r\r\n",
        "line\r",
        "\tx\t",
        "\v",
        "\f",
        "\b",
        "\x1b[31m",
        "\x7f",
        "\u0085",
        "\u00a0",
        "\u2028",
        "\u2029",
        "\ufeffx",
        "x\ufeff",
        "nul\0nul",
        "\0",
        "\0\r\n",
        "'",
        "''",
        "it's",
        "\"",
        "\"\"",
        "\\",
        "\\r",
        "\\r0\r",
        "\\n\n",
        "\\u000a",
        "%s%n",
        "--",
        "x -- y",
        "/*",
        "*/",
        ";",
        ";\n",
        "a;\n.quit\nb",
        "\n.dump\n",
        "\ngo\n",
        "\n/\n",
        "#x",
        "\n#x\n",
        "?1 :a @b $c",
        "\u00e9",
        "e\u0301",
        "\ud83d\ude00",
        "\ufffd",
        "\uffff",
        "NULL",
        "null",
        "x'00'",
        "0",
        "1",
        "-1",
        "+5",
        "007",
        "00601",
        "1.10",
        "1.0",
        "1e3",
        "314e59",
        "-0",
        ".5",
        "5.",
        " 5 ",
        "0x10",
        "1_000",
        "9223372036854775807",
        "9223372036854775808",
        "123456789012345678901234567890",
        "0.1000000000000000055511151231257827",
        "inf",
        "NaN",
        "true",
        "2026-01-31",
        "a,b",
        "a\tb",
        "=1+1",
        "AP8=",
        string.Concat(Enumerable.Range(1, 31).Select(c => (char)c)),
        new('x', 100_000),
        string.Concat(Enumerable.Repeat("a\r\n'", 20_000)),
    ];

    public static IReadOnlyList<double> Reals { get; } =
    [
        0,
        -0.0,
        1,
        -1,
        0.1,
        0.5,
        3.0,
        1.10,
        47.779833,
        7774.3033547,
        1e15,
        1e16,
        1e17,
        123456789012345680.0,
        9007199254740993,
        9.2233720368547758e18,
        1e100,
        1e-100,
        1e-290,
        9.99e-291,
        1e-300,
        2.2606631148481385e-299,
        2.2250738585072014e-308,
        2.2250738585072009e-308,
        5e-324,
        double.MaxValue,
        double.MinValue,
        double.PositiveInfinity,
        double.NegativeInfinity,
        Math.PI,
    ];

    public static IReadOnlyList<long> Integers { get; } =
    [0, 1, -1, 42, int.MaxValue, 9007199254740993, long.MaxValue, long.MinValue, long.MinValue + 1];

    public static IReadOnlyList<byte[]> Blobs { get; } =
    [
        [],
        [0],
        [0xff, 0xfe],
        [0xef, 0xbb, 0xbf],
        "text"u8.ToArray(),
        [.. Enumerable.Range(0, 256).Select(b => (byte)b)],
    ];

    /// <summary>Returns all of these values and random ones.</summary>
    public static IEnumerable<object> All(int seed)
    {
        var random = new Random(seed);
        return
        [
            DBNull.Value,
            .. Texts,
            .. Reals.Cast<object>(),
            .. Integers.Cast<object>(),
            .. Blobs,
            .. Enumerable.Range(0, 200).Select(_ => RandomText(random)),
            .. Enumerable.Range(0, 1000).Select(_ => (object)RandomReal(random)),
            .. Enumerable.Range(0, 1000).Select(_ => (object)Math.Round(random.NextDouble() * 100_000, random.Next(1, 9))),
            .. Enumerable.Range(0, 100).Select(_ => (object)random.NextInt64(long.MinValue, long.MaxValue)),
        ];
    }

    /// <summary>Combines parts of the texts above in random order.</summary>
    private static string RandomText(Random random)
    {
        var text = new StringBuilder();
        for (var i = random.Next(1, 8); i > 0; i--)
        {
            var piece = Texts[random.Next(Texts.Count)];
            text.Append(piece.Length < 100 ? piece : piece[..10]);
        }

        return text.ToString();
    }

    private static double RandomReal(Random random)
    {
        while (true)
        {
            var value = BitConverter.Int64BitsToDouble(random.NextInt64(long.MinValue, long.MaxValue));
            if (double.IsFinite(value))
            {
                return value;
            }
        }
    }
}
