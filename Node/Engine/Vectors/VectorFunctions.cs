using System.Runtime.InteropServices;
using System.Text;
using DistDb.Node.Engine.Native;

namespace DistDb.Node.Engine.Vectors;

/// <summary>libSQL's SQL functions for vectors (docs/vectors.md).</summary>
internal static unsafe class VectorFunctions
{
    private static readonly Dictionary<string, SqlFunction.Implementation> _functions = new(StringComparer.OrdinalIgnoreCase)
    {
        ["vector"] = ToBlob,
        ["vector32"] = ToBlob,
        ["vector_extract"] = ToText,
        ["vector_distance_cos"] = (sqlite, context, count, arguments) => Measure(sqlite, context, count, arguments, isCosine: true),
        ["vector_distance_l2"] = (sqlite, context, count, arguments) => Measure(sqlite, context, count, arguments, isCosine: false),
        [VectorIndex.Function] = CheckIndexed,
        ["vector64"] = Refuse,
        ["vector16"] = Refuse,
        ["vectorb16"] = Refuse,
        ["vector8"] = Refuse,
        ["vector1bit"] = Refuse,
    };

    /// <summary>Adds the functions and <see cref="VectorSearch"/> to a connection.</summary>
    public static void Register(SqliteLibrary library, nint database)
    {
        VectorSearch.Register(library, database);
        foreach (var (name, function) in _functions)
        {
            // The functions are registered for any number of arguments, so that an extension's function of the same name keeps its
            // precedence.
            const int Flags = SqlFunction.Flags | SqlFunction.Deterministic;
            var text = Encoding.UTF8.GetBytes(name + "\0");
            SqlFunction.Register(library.Api, database, text, arguments: -1, Flags, context: 0, function);
        }
    }

    private static void ToBlob(Sqlite3 sqlite, nint context, int count, nint* arguments)
    {
        RequireCount(count, 1);
        var bytes = MemoryMarshal.AsBytes(VectorValue.Read(sqlite, arguments[0]));

        // A null pointer would mean NULL instead of an empty blob.
        fixed (byte* blob = bytes.IsEmpty ? "\0"u8 : bytes)
        {
            sqlite.sqlite3_result_blob64(context, blob, (ulong)bytes.Length, Sqlite3.Transient);
        }
    }

    private static void ToText(Sqlite3 sqlite, nint context, int count, nint* arguments)
    {
        RequireCount(count, 1);
        var bytes = VectorValue.Format(VectorValue.Read(sqlite, arguments[0]));
        fixed (byte* text = bytes)
        {
            sqlite.sqlite3_result_text64(context, text, (ulong)bytes.Length, Sqlite3.Transient, Sqlite3.EncodingUtf8);
        }
    }

    private static void Measure(Sqlite3 sqlite, nint context, int count, nint* arguments, bool isCosine)
    {
        RequireCount(count, 2);
        var a = ReadOnce(sqlite, context, arguments, 0);
        var b = ReadOnce(sqlite, context, arguments, 1);
        VectorValue.RequireDimensions(a.Length, b.Length);
        if ((isCosine ? VectorMath.CosineDistance(a, b) : VectorMath.EuclideanDistance(a, b)) is { } distance)
        {
            sqlite.sqlite3_result_double(context, double.IsFinite(distance) ? distance : throw new FormatException(VectorValue.NotFinite));
        }
    }

    /// <summary>
    /// Parsing a string takes a hundred times as long as computing a distance, so SQLite caches the numbers if the string is a constant.
    /// </summary>
    private static ReadOnlySpan<float> ReadOnce(Sqlite3 sqlite, nint context, nint* arguments, int position)
    {
        if (sqlite.sqlite3_value_type(arguments[position]) != Sqlite3.TypeText)
        {
            return VectorValue.ReadUnchecked(sqlite, arguments[position]);
        }

        // The count, followed by the numbers.
        var kept = (int*)sqlite.sqlite3_get_auxdata(context, position);
        if (kept != null)
        {
            return new(kept + 1, *kept);
        }

        var vector = VectorValue.ReadUnchecked(sqlite, arguments[position]);
        kept = (int*)sqlite.sqlite3_malloc(sizeof(int) + (vector.Length * sizeof(float)));
        if (kept != null)
        {
            *kept = vector.Length;
            vector.CopyTo(new(kept + 1, vector.Length));
            sqlite.sqlite3_set_auxdata(context, position, kept, (nint)sqlite.sqlite3_free);
        }

        return vector;
    }

    /// <summary>Returns NULL, but fails for a value that would make every later search fail. See <see cref="VectorIndex"/>.</summary>
    private static void CheckIndexed(Sqlite3 sqlite, nint context, int count, nint* arguments)
    {
        if (
            count > 1
            && sqlite.sqlite3_value_type(arguments[0]) != Sqlite3.TypeNull
            && VectorIndex.ParseDimensions(Sqlite3.Text(sqlite.sqlite3_value_text(arguments[count - 1]))) is { } dimensions
        )
        {
            _ = VectorValue.Read(sqlite, arguments[0], dimensions);
        }
    }

    private static void Refuse(Sqlite3 sqlite, nint context, int count, nint* arguments) =>
        SqlFunction.Fail(sqlite, context, VectorValue.OnlyFloats);

    private static void RequireCount(int count, int expected)
    {
        if (count != expected)
        {
            throw new FormatException($"Wrong number of arguments to a function for vectors: it takes {expected}, not {count}.");
        }
    }
}
