using System.Runtime.InteropServices;
using System.Text;

namespace DistDb.Node.Engine.Native;

/// <summary>
/// Wraps the functions that compute polygons. With infinite arguments, their coordinates can be NaN, whose sign bit differs between x64 and
/// Arm64. Elsewhere, SQLite converts NaN to NULL. The original functions run on a connection of their own, which stays open.
/// </summary>
internal static unsafe class GeopolyFunctions
{
    /// <summary>A polygon has a header of this size, and then floats.</summary>
    private const int HeaderBytes = 4;

    private const int PositiveNaN = 0x7fc0_0000;

    private static readonly Function[] _all = [Wrap("geopoly_xform", 7), Wrap("geopoly_regular", 4)];

    // Also used as the lock.
    private static readonly Dictionary<Sqlite3, nint> _connections = [];

    public static void Register(SqliteLibrary library, nint database)
    {
        foreach (var (name, arguments, run) in library.CompileOptions.Contains("ENABLE_GEOPOLY") ? _all : [])
        {
            SqlFunction.Register(library.Api, database, name, arguments, SqlFunction.Flags | SqlFunction.Deterministic, context: 0, run);
        }
    }

    private static Function Wrap(string name, int arguments)
    {
        var query = Encoding.UTF8.GetBytes($"SELECT {name}({string.Join(',', Enumerable.Repeat('?', arguments))})");
        return new(Encoding.UTF8.GetBytes(name + "\0"), arguments, (sqlite, context, count, values) =>
        {
            lock (_connections)
            {
                var code = Connect(sqlite, out var database);
                code = code == Sqlite3.Ok ? Run(sqlite, database, query, new(values, count), context) : code;
                if (code != Sqlite3.Row)
                {
                    sqlite.sqlite3_result_error_code(context, code);
                }
            }
        });
    }

    private static int Connect(Sqlite3 sqlite, out nint database)
    {
        if (_connections.TryGetValue(sqlite, out database))
        {
            return Sqlite3.Ok;
        }

        var code = sqlite.Open(":memory:", out database, Sqlite3.OpenReadWrite);
        if (code == Sqlite3.Ok)
        {
            _connections.Add(sqlite, database);
        }
        else
        {
            _ = sqlite.sqlite3_close_v2(database);
        }

        return code;
    }

    /// <summary>Returns SQLite's result code, which is <see cref="Sqlite3.Row"/> if the context has the result.</summary>
    private static int Run(Sqlite3 sqlite, nint database, byte[] query, ReadOnlySpan<nint> values, nint context)
    {
        int code;
        nint statement;
        fixed (byte* text = query)
        {
            code = sqlite.Prepare(database, text, query.Length, 0, out statement, out _);
        }

        for (var i = 0; i < values.Length && code == Sqlite3.Ok; i++)
        {
            code = sqlite.sqlite3_bind_value(statement, i + 1, values[i]);
        }

        code = code == Sqlite3.Ok ? sqlite.Step(statement) : code;
        if (code == Sqlite3.Row && sqlite.sqlite3_column_blob(statement, 0) is var blob && blob != null)
        {
            var polygon = new ReadOnlySpan<byte>(blob, sqlite.sqlite3_column_bytes(statement, 0)).ToArray();
            foreach (ref var bits in MemoryMarshal.Cast<byte, int>(polygon.AsSpan(HeaderBytes)))
            {
                bits = float.IsNaN(BitConverter.Int32BitsToSingle(bits)) ? PositiveNaN : bits;
            }

            fixed (byte* bytes = polygon)
            {
                sqlite.sqlite3_result_blob64(context, bytes, (ulong)polygon.Length, Sqlite3.Transient);
            }
        }

        _ = sqlite.sqlite3_finalize(statement);
        return code;
    }

    private sealed record Function(byte[] Name, int Arguments, SqlFunction.Implementation Run);
}
