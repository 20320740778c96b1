using System.Text;
using System.Text.Unicode;

namespace DistDb.Data.Core;

/// <summary>SQLite's five storage classes.</summary>
internal enum SqlValueKind : byte
{
    Null = 0,
    Integer = 1,
    Real = 2,
    Text = 3,
    Blob = 4,
}

/// <summary>A SQL value: a parameter or a column of a result. Immutable; the bytes of a blob must not be modified.</summary>
internal readonly record struct SqlValue
{
    private static readonly object _integerMark = new();
    private static readonly object _realMark = new();

    // Two fields fit into registers. With a third for the kind, copying values took an eighth of the time of a large result.
    // A number has its bits and a mark. A text or blob has its kind and its content.
    private readonly long _bits;
    private readonly object? _reference;

    private SqlValue(long bits, object reference) => (_bits, _reference) = (bits, reference);

    /// <summary>The storage class; the default value is <see cref="SqlValueKind.Null"/>.</summary>
    public SqlValueKind Kind =>
        _reference == _integerMark ? SqlValueKind.Integer
        : _reference == _realMark ? SqlValueKind.Real
        : (SqlValueKind)_bits;

    public static SqlValue Null => default;

    /// <summary>The value as a 64-bit integer.</summary>
    /// <exception cref="InvalidOperationException">The value has another kind.</exception>
    public long Integer => _reference == _integerMark ? _bits : throw WrongKind(SqlValueKind.Integer);

    /// <summary>The value as a double. May be infinite, but not NaN, which SQLite converts to NULL.</summary>
    /// <exception cref="InvalidOperationException">The value has another kind.</exception>
    public double Real => _reference == _realMark ? BitConverter.Int64BitsToDouble(_bits) : throw WrongKind(SqlValueKind.Real);

    /// <summary>The value as text; may contain NUL.</summary>
    /// <exception cref="InvalidOperationException">The value has another kind.</exception>
    public string Text => _reference as string ?? throw WrongKind(SqlValueKind.Text);

    /// <summary>The value as bytes.</summary>
    /// <exception cref="InvalidOperationException">The value has another kind.</exception>
    public byte[] Blob => Kind == SqlValueKind.Blob ? (byte[])_reference! : throw WrongKind(SqlValueKind.Blob);

    public static SqlValue From(long value) => new(value, _integerMark);

    /// <summary>A real; NULL for NaN, as in SQLite.</summary>
    public static SqlValue From(double value) => double.IsNaN(value) ? Null : new(BitConverter.DoubleToInt64Bits(value), _realMark);

    public static SqlValue From(string value) => new((long)SqlValueKind.Text, value);

    public static SqlValue From(byte[] value) => new((long)SqlValueKind.Blob, value);

    /// <summary>A text, or a blob if it is not valid UTF-8. A client would write replacement characters back as other bytes.</summary>
    public static SqlValue FromUtf8(ReadOnlySpan<byte> text) =>
        Utf8.IsValid(text) ? From(Encoding.UTF8.GetString(text)) : From(text.ToArray());

    /// <summary>Compares kind and content: blobs byte by byte, reals by their bits.</summary>
    public bool Equals(SqlValue other) =>
        Kind == other.Kind
        && Kind switch
        {
            SqlValueKind.Text => Text == other.Text,
            SqlValueKind.Blob => Blob.AsSpan().SequenceEqual(other.Blob),
            _ => _bits == other._bits,
        };

    public override int GetHashCode() =>
        Kind switch
        {
            SqlValueKind.Text => HashCode.Combine(Kind, Text),
            SqlValueKind.Blob => HashCode.Combine(Kind, Blob.Length),
            _ => HashCode.Combine(Kind, _bits),
        };

    public override string ToString() =>
        Kind switch
        {
            SqlValueKind.Null => "NULL",
            SqlValueKind.Integer => _bits.ToString(System.Globalization.CultureInfo.InvariantCulture),
            SqlValueKind.Real => Real.ToString("R", System.Globalization.CultureInfo.InvariantCulture),
            SqlValueKind.Text => Text,
            _ => "x'" + Convert.ToHexString(Blob) + "'",
        };

    private InvalidOperationException WrongKind(SqlValueKind wanted) => new($"The value is {Kind}, not {wanted}.");
}
