using System.IO.Hashing;
using System.Runtime.InteropServices;
using DistDb.Node.Engine;
using DistDb.Node.Engine.Native;

namespace DistDb.Node.Database.Comparison;

/// <summary>
/// Hashes the rows of a SQLite statement. Includes the storage class of each value, so that 1, 1.0 and '1' have different hashes. Detects
/// accidental differences; the hash is not secure against deliberate collisions. Does not allocate memory for ordinary rows.
/// <code>
/// value  storage class: byte, [integer or real: 8 bytes | text or blob: length: 4 bytes, then the bytes, or their hash if they are long]
/// </code>
/// </summary>
internal sealed unsafe class RowHasher
{
    /// <summary>Longer values are represented by their hash, so that the buffer stays small.</summary>
    private const int InlineBytesMax = 64 << 10;

    private byte[] _buffer = new byte[512];
    private int _length;

    public UInt128 Hash(WideQuery row)
    {
        _length = 0;
        for (var i = 0; i < row.ColumnCount; i++)
        {
            var (source, column) = row.Locate(i);
            var (sqlite, statement) = (source.Sqlite, source.Handle);
            var type = sqlite.sqlite3_column_type(statement, column);
            Reserve(1 + sizeof(long))[0] = (byte)type;
            _length++;
            switch (type)
            {
                case Sqlite3.TypeInteger:
                    AddNumber(sqlite.sqlite3_column_int64(statement, column));
                    break;
                case Sqlite3.TypeReal:
                    AddNumber(BitConverter.DoubleToInt64Bits(sqlite.sqlite3_column_double(statement, column)));
                    break;
                case Sqlite3.TypeText:
                    var text = sqlite.sqlite3_column_text(statement, column);
                    AddBytes(new(text, sqlite.sqlite3_column_bytes(statement, column)));
                    break;
                case Sqlite3.TypeBlob:
                    var blob = sqlite.sqlite3_column_blob(statement, column);
                    AddBytes(new(blob, sqlite.sqlite3_column_bytes(statement, column)));
                    break;
            }
        }

        return XxHash128.HashToUInt128(_buffer.AsSpan(0, _length));
    }

    private void AddNumber(long value)
    {
        MemoryMarshal.Write(_buffer.AsSpan(_length), in value);
        _length += sizeof(long);
    }

    private void AddBytes(ReadOnlySpan<byte> bytes)
    {
        var length = bytes.Length;
        MemoryMarshal.Write(Reserve(sizeof(int)), in length);
        _length += sizeof(int);
        if (length > InlineBytesMax)
        {
            XxHash128.Hash(bytes, Reserve(16));
            _length += 16;
            return;
        }

        bytes.CopyTo(Reserve(length));
        _length += length;
    }

    private Span<byte> Reserve(int bytes)
    {
        if (_buffer.Length - _length < bytes)
        {
            Array.Resize(ref _buffer, Math.Max(2 * _buffer.Length, _length + bytes));
        }

        return _buffer.AsSpan(_length);
    }
}
