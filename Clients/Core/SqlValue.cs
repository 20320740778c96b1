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
    private readonly long _integer;
    private readonly object? _reference;

    private SqlValue(SqlValueKind kind, long integer, object? reference)
    {
        Kind = kind;
        _integer = integer;
        _reference = reference;
    }

    /// <summary>The storage class; the default value is <see cref="SqlValueKind.Null"/>.</summary>
    public SqlValueKind Kind { get; }

    /// <summary>The SQL NULL.</summary>
    public static SqlValue Null => default;

    /// <summary>The value as a 64-bit integer.</summary>
    /// <exception cref="InvalidOperationException">The value has another kind.</exception>
    public long Integer => Kind == SqlValueKind.Integer ? _integer : throw WrongKind(SqlValueKind.Integer);

    /// <summary>The value as a double. May be infinite, but not NaN, which SQLite converts to NULL.</summary>
    /// <exception cref="InvalidOperationException">The value has another kind.</exception>
    public double Real => Kind == SqlValueKind.Real ? BitConverter.Int64BitsToDouble(_integer) : throw WrongKind(SqlValueKind.Real);

    /// <summary>The value as text; may contain NUL.</summary>
    /// <exception cref="InvalidOperationException">The value has another kind.</exception>
    public string Text => Kind == SqlValueKind.Text ? (string)_reference! : throw WrongKind(SqlValueKind.Text);

    /// <summary>The value as bytes.</summary>
    /// <exception cref="InvalidOperationException">The value has another kind.</exception>
    public byte[] Blob => Kind == SqlValueKind.Blob ? (byte[])_reference! : throw WrongKind(SqlValueKind.Blob);

    public static SqlValue From(long value) => new(SqlValueKind.Integer, value, null);

    /// <summary>A real; NULL for NaN, as in SQLite.</summary>
    public static SqlValue From(double value) =>
        double.IsNaN(value) ? Null : new(SqlValueKind.Real, BitConverter.DoubleToInt64Bits(value), null);

    public static SqlValue From(string value) => new(SqlValueKind.Text, 0, value);

    public static SqlValue From(byte[] value) => new(SqlValueKind.Blob, 0, value);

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
            _ => _integer == other._integer,
        };

    public override int GetHashCode() =>
        Kind switch
        {
            SqlValueKind.Text => HashCode.Combine(Kind, Text),
            SqlValueKind.Blob => HashCode.Combine(Kind, Blob.Length),
            _ => HashCode.Combine(Kind, _integer),
        };

    public override string ToString() =>
        Kind switch
        {
            SqlValueKind.Null => "NULL",
            SqlValueKind.Integer => _integer.ToString(System.Globalization.CultureInfo.InvariantCulture),
            SqlValueKind.Real => Real.ToString("R", System.Globalization.CultureInfo.InvariantCulture),
            SqlValueKind.Text => Text,
            _ => "x'" + Convert.ToHexString(Blob) + "'",
        };

    private InvalidOperationException WrongKind(SqlValueKind wanted) => new($"The value is {Kind}, not {wanted}.");
}
