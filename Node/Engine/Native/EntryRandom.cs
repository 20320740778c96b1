using System.Runtime.InteropServices;

namespace DistDb.Node.Engine.Native;

/// <summary>
/// <c>random()</c> and <c>randomblob()</c> with the seed of the log entry, so that all replicas get the same values. They replace the
/// built-in functions everywhere, also in column defaults and triggers.
/// </summary>
internal sealed unsafe class EntryRandom : IDisposable
{
    private ulong* _state;

    /// <summary>Registers both functions on the connection. Dispose it only after the connection is closed.</summary>
    public EntryRandom(Sqlite3 sqlite, nint database)
    {
        _state = (ulong*)NativeMemory.AllocZeroed(sizeof(ulong));

        // With SQLITE_DETERMINISTIC, SQLite would evaluate them only once per statement.
        SqlFunction.Register(sqlite, database, "random"u8, arguments: 0, SqlFunction.Flags, (nint)_state, Random);
        SqlFunction.Register(sqlite, database, "randomblob"u8, arguments: 1, SqlFunction.Flags, (nint)_state, RandomBlob);
    }

    /// <summary>Starts the sequence for one write, from the entry's seed and the write's position in the entry.</summary>
    public void Seed(ulong seed, int ordinal) => *_state = Mix(seed ^ Mix((ulong)ordinal + 1));

    public void Dispose()
    {
        NativeMemory.Free(_state);
        _state = null;
    }

    /// <summary>SplitMix64 (Steele, Lea, Flood 2014). It has one word of state and accepts any seed.</summary>
    private static ulong Next(ulong* state) => Mix(*state += 0x9e3779b97f4a7c15);

    private static ulong Mix(ulong word)
    {
        word = (word ^ (word >> 30)) * 0xbf58476d1ce4e5b9;
        word = (word ^ (word >> 27)) * 0x94d049bb133111eb;
        return word ^ (word >> 31);
    }

    private static void Random(Sqlite3 sqlite, nint context, int count, nint* arguments)
    {
        var value = (long)Next((ulong*)sqlite.sqlite3_user_data(context));

        // Like SQLite's own, it never returns the smallest integer, for which abs() fails.
        sqlite.sqlite3_result_int64(context, value < 0 ? -(value & long.MaxValue) : value);
    }

    private static void RandomBlob(Sqlite3 sqlite, nint context, int count, nint* arguments)
    {
        var state = (ulong*)sqlite.sqlite3_user_data(context);
        var length = Math.Max(1, sqlite.sqlite3_value_int64(arguments[0]));
        if (length > DatabaseOptions.ValueBytesMax)
        {
            sqlite.sqlite3_result_error_toobig(context);
            return;
        }

        var bytes = (byte*)NativeMemory.Alloc((nuint)length);
        for (long i = 0; i < length; i += sizeof(ulong))
        {
            var word = Next(state);
            var taken = Math.Min(sizeof(ulong), length - i);
            Buffer.MemoryCopy(&word, bytes + i, taken, taken);
        }

        sqlite.sqlite3_result_blob64(context, bytes, (ulong)length, Sqlite3.Transient);
        NativeMemory.Free(bytes);
    }
}
