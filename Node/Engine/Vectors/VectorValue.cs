using System.Globalization;
using System.Runtime.InteropServices;
using System.Text;
using DistDb.Node.Engine.Native;

namespace DistDb.Node.Engine.Vectors;

/// <summary>
/// libSQL's forms of a vector: a blob of little-endian floats, or a text such as <c>[1, 2.5]</c>. All errors are
/// <see cref="FormatException"/>s with a message for the client.
/// </summary>
internal static unsafe class VectorValue
{
    /// <summary>As in libSQL.</summary>
    public const int DimensionsMax = 65_536;

    /// <summary>The error for libSQL's other types of numbers.</summary>
    public const string OnlyFloats = "Only vectors of 32-bit floats are supported; use vector32(), and the column type F32_BLOB(n).";

    /// <summary>The error for NaN and infinity, which have no distance.</summary>
    public const string NotFinite = "A vector cannot contain NaN, infinity, or a number beyond the range of 32-bit floats.";

    private const string Expected = "A vector must be a text such as '[1, 2.5]', or a blob of 32-bit floats";

    /// <summary>Reads an argument of a function, and checks each number.</summary>
    /// <param name="dimensions">The required length; null for any.</param>
    /// <returns>The numbers; valid as long as the argument.</returns>
    public static ReadOnlySpan<float> Read(Sqlite3 sqlite, nint value, int? dimensions = null)
    {
        var vector = ReadUnchecked(sqlite, value);
        RequireDimensions(vector.Length, dimensions ?? vector.Length);
        return double.IsFinite(VectorMath.EuclideanDistance(vector, vector)) ? vector : throw new FormatException(NotFinite);
    }

    /// <summary>Like <see cref="Read"/>, but the numbers may be NaN or infinite.</summary>
    public static ReadOnlySpan<float> ReadUnchecked(Sqlite3 sqlite, nint value)
    {
        var type = sqlite.sqlite3_value_type(value);
        if (type is not (Sqlite3.TypeText or Sqlite3.TypeBlob))
        {
            throw new FormatException($"{Expected}, not {(type == Sqlite3.TypeNull ? "NULL" : "a number")}.");
        }

        // The pointer is also null if SQLite has no memory to expand a zeroblob(). It then fails the statement by itself.
        var start = sqlite.sqlite3_value_blob(value);
        ReadOnlySpan<byte> bytes = start == null ? [] : new(start, sqlite.sqlite3_value_bytes(value));
        return type == Sqlite3.TypeText ? Parse(bytes) : Decode(bytes);
    }

    /// <summary>Requires equal lengths. The message uses libSQL's wording, because the Mastra framework looks for it.</summary>
    public static void RequireDimensions(int actual, int expected)
    {
        if (actual != expected)
        {
            throw new FormatException($"Vector dimensions are different: {actual} != {expected}. Use vectors of the same embedding model.");
        }
    }

    /// <summary>The text in UTF-8, with six digits for each number, and without a sign for zero.</summary>
    public static byte[] Format(ReadOnlySpan<float> vector)
    {
        // libSQL rounds a tie such as 1.015625 away from zero, and .NET to even. The factor is too small to affect any other float.
        var numbers = vector.ToArray().Select(number => number == 0 ? 0 : number * Math.BitIncrement(1.0));
        return Encoding.UTF8.GetBytes(
            $"[{string.Join(',', numbers.Select(number => number.ToString("g6", CultureInfo.InvariantCulture)))}]"
        );
    }

    private static ReadOnlySpan<float> Decode(ReadOnlySpan<byte> blob)
    {
        // An odd length means that the last byte specifies the type of the numbers.
        const byte Float32 = 1;
        if (blob.Length % sizeof(float) is not 0 and var extra && (extra, blob[^1]) != (1, Float32))
        {
            throw new FormatException($"This blob of {blob.Length} bytes is not a valid vector. {OnlyFloats}");
        }

        return MemoryMarshal.Cast<byte, float>(blob)[..Limit(blob.Length / sizeof(float))];
    }

    private static float[] Parse(ReadOnlySpan<byte> text)
    {
        if (text[Ascii.Trim(text)] is not [(byte)'[', .. var list, (byte)']'])
        {
            throw new FormatException($"{Expected}. This text is not in brackets.");
        }

        var vector = new float[list[Ascii.Trim(list)].IsEmpty ? 0 : Limit(list.Count((byte)',') + 1)];
        var items = list.Split((byte)',');
        for (var i = 0; i < vector.Length && items.MoveNext(); i++)
        {
            // Parse the number as a double first, as in libSQL and in JavaScript's Float32Array.
            vector[i] = double.TryParse(list[items.Current], NumberStyles.Float, CultureInfo.InvariantCulture, out var number)
                ? (float)number
                : throw new FormatException($"{Expected}. Item {i + 1} of this text is not a number.");
        }

        return vector;
    }

    private static int Limit(int dimensions) =>
        dimensions <= DimensionsMax
            ? dimensions
            : throw new FormatException($"A vector can have at most {DimensionsMax} dimensions, but this one has {dimensions}.");
}
