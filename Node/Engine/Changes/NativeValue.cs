using System.Buffers.Binary;
using System.IO.Hashing;
using DistDb.Data.Core;
using DistDb.Node.Engine.Native;

namespace DistDb.Node.Engine.Changes;

/// <summary>Writes and hashes SQLite's values (sqlite3_value) without copying them first.</summary>
internal static unsafe class NativeValue
{
    /// <summary>Writes a value in the format of <see cref="WireReader.ReadValue"/>.</summary>
    /// <param name="isLastUse">Whether the value is not read again. Then a text is read as a blob, which changes its type, but saves the
    /// copy that SQLite makes to append a zero.</param>
    public static void WriteValue(this WireWriter writer, Sqlite3 sqlite, nint value, bool isLastUse = false)
    {
        switch (sqlite.sqlite3_value_type(value))
        {
            case Sqlite3.TypeInteger:
                writer.WriteByte((byte)SqlValueKind.Integer);
                writer.WriteSigned(sqlite.sqlite3_value_int64(value));
                break;
            case Sqlite3.TypeReal:
                writer.WriteByte((byte)SqlValueKind.Real);
                writer.WriteFixed64(BitConverter.DoubleToUInt64Bits(sqlite.sqlite3_value_double(value)));
                break;
            case Sqlite3.TypeText:
                writer.WriteByte((byte)SqlValueKind.Text);
                WriteBytes(writer, sqlite, isLastUse ? sqlite.sqlite3_value_blob(value) : sqlite.sqlite3_value_text(value), value);
                break;
            case Sqlite3.TypeBlob:
                writer.WriteByte((byte)SqlValueKind.Blob);
                WriteBytes(writer, sqlite, sqlite.sqlite3_value_blob(value), value);
                break;
            default:
                writer.WriteByte((byte)SqlValueKind.Null);
                break;
        }
    }

    /// <summary>Hashes a value together with its type. The value loses its type in the process.</summary>
    /// <param name="seed">The hash of what precedes it.</param>
    public static ulong Hash(Sqlite3 sqlite, nint value, ulong seed)
    {
        var type = sqlite.sqlite3_value_type(value);
        if (type is Sqlite3.TypeText or Sqlite3.TypeBlob)
        {
            return XxHash3.HashToUInt64(new(sqlite.sqlite3_value_blob(value), sqlite.sqlite3_value_bytes(value)), (long)seed + type);
        }

        Span<byte> bytes = stackalloc byte[1 + sizeof(long)];
        bytes[0] = (byte)type;
        BinaryPrimitives.WriteInt64LittleEndian(
            bytes[1..],
            type == Sqlite3.TypeReal
                ? BitConverter.DoubleToInt64Bits(sqlite.sqlite3_value_double(value))
                : sqlite.sqlite3_value_int64(value)
        );
        return XxHash3.HashToUInt64(bytes, (long)seed);
    }

    // SQLite knows the length only after the text was requested.
    private static void WriteBytes(WireWriter writer, Sqlite3 sqlite, byte* bytes, nint value) =>
        writer.WriteBytes(new(bytes, sqlite.sqlite3_value_bytes(value)));
}
