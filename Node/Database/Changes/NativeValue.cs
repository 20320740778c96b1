using DistDb.Data.Core;
using DistDb.Node.Database.Native;

namespace DistDb.Node.Database.Changes;

/// <summary>Writes SQLite's values (sqlite3_value) without copying them first.</summary>
internal static unsafe class NativeValue
{
    /// <summary>Writes a value in the format of <see cref="WireReader.ReadValue"/>.</summary>
    public static void WriteValue(this WireWriter writer, Sqlite3 sqlite, nint value)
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
                WriteBytes(writer, sqlite, sqlite.sqlite3_value_text(value), value);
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

    // SQLite knows the length only after the text was requested.
    private static void WriteBytes(WireWriter writer, Sqlite3 sqlite, byte* bytes, nint value) =>
        writer.WriteBytes(new(bytes, sqlite.sqlite3_value_bytes(value)));
}
