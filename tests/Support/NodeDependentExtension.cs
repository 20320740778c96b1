using System.IO.Hashing;
using System.Runtime.CompilerServices;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Native;

namespace DistDb.Tests.Support;

/// <summary>
/// A SQLite extension that needs no compiler, and wrongly declares its functions as deterministic. <c>machine()</c> returns the id of its
/// node, and <c>calls()</c> how often its process has called it. <c>coin()</c> returns 0 or 1 at random, so that nodes agree by chance.
/// </summary>
internal static unsafe class NodeDependentExtension
{
    private const int Flags = SqlFunction.Flags | SqlFunction.Deterministic;

    /// <summary>The extension for one process of a node.</summary>
    public static SqliteExtensions Create(int node)
    {
        var calls = GC.AllocateArray<long>(1, pinned: true);
        var tosses = GC.AllocateArray<long>(1, pinned: true);
        tosses[0] = (long)node << 32;
        return new("machine 0000000000000000", [Load], modules: [], [("machine", 0, Flags), ("calls", 0, Flags), ("coin", 0, Flags)]);

        void Load(Sqlite3 sqlite, nint database)
        {
            SqlFunction.Register(sqlite, database, "machine"u8, arguments: 0, Flags, node, Machine);
            SqlFunction.Register(sqlite, database, "calls"u8, arguments: 0, Flags, (nint)Unsafe.AsPointer(ref calls[0]), Calls);
            SqlFunction.Register(sqlite, database, "coin"u8, arguments: 0, Flags, (nint)Unsafe.AsPointer(ref tosses[0]), Coin);
        }
    }

    private static void Machine(Sqlite3 sqlite, nint context, int count, nint* arguments) =>
        sqlite.sqlite3_result_int64(context, sqlite.sqlite3_user_data(context));

    /// <summary>The tosses depend only on the node and their number, so that a simulated run can be repeated.</summary>
    private static void Coin(Sqlite3 sqlite, nint context, int count, nint* arguments)
    {
        var toss = Interlocked.Increment(ref *(long*)sqlite.sqlite3_user_data(context));
        sqlite.sqlite3_result_int64(context, (long)(XxHash3.HashToUInt64(BitConverter.GetBytes(toss)) & 1));
    }

    private static void Calls(Sqlite3 sqlite, nint context, int count, nint* arguments) =>
        sqlite.sqlite3_result_int64(context, Interlocked.Increment(ref *(long*)sqlite.sqlite3_user_data(context)));
}
