using System.Data;
using System.Data.Common;
using System.Diagnostics.CodeAnalysis;

namespace DistDb.Data;

/// <summary>
/// A parameter value. <c>@name</c>, <c>:name</c> and <c>$name</c> are matched by name, with or without the prefix; <c>?</c> by position.
/// Values are converted like in Microsoft.Data.Sqlite.
/// </summary>
public sealed class DistDbParameter : DbParameter
{
    private int? _size;

    /// <summary>Creates a parameter without a name and value.</summary>
    public DistDbParameter() { }

    /// <summary>Creates a parameter with a name and value.</summary>
    /// <param name="name">The name, with or without its prefix; null or empty for a positional parameter.</param>
    /// <param name="value">The value; null and <see cref="DBNull"/> mean NULL.</param>
    public DistDbParameter(string? name, object? value)
    {
        ParameterName = name;
        Value = value;
    }

    /// <summary>Creates a parameter with a name, storage class and value.</summary>
    /// <param name="name">The name, with or without its prefix; null or empty for a positional parameter.</param>
    /// <param name="type">The storage class to send the value as.</param>
    /// <param name="value">The value; null and <see cref="DBNull"/> mean NULL.</param>
    public DistDbParameter(string? name, DistDbType type, object? value)
        : this(name, value) => DistDbType = type;

    /// <summary>
    /// The storage class for values that have several representations: a <see cref="Guid"/> as text or blob, a <see cref="DateTime"/> as
    /// text or a Julian day. By default, it depends on the value's type.
    /// </summary>
    public DistDbType DistDbType
    {
        get => ExplicitType ?? ParameterValue.DefaultType(Value);
        set => ExplicitType = value;
    }

    internal DistDbType? ExplicitType { get; private set; }

    /// <summary>Has no effect: the type of the value is used.</summary>
    public override DbType DbType { get; set; } = DbType.String;

    /// <summary>Always <see cref="ParameterDirection.Input"/>.</summary>
    /// <exception cref="ArgumentException">Another direction is set.</exception>
    public override ParameterDirection Direction
    {
        get => ParameterDirection.Input;
        set
        {
            if (value != ParameterDirection.Input)
            {
                throw new ArgumentException(
                    $"{value} parameters are not supported, only Input. To return values, use RETURNING.",
                    nameof(value)
                );
            }
        }
    }

    /// <inheritdoc/>
    public override bool IsNullable { get; set; }

    /// <inheritdoc/>
    [AllowNull]
    public override string ParameterName
    {
        get;
        set => field = value ?? "";
    } = "";

    /// <summary>The maximum number of characters or bytes to send; -1 or 0 for no limit.</summary>
    public override int Size
    {
        get =>
            _size
            ?? (
                Value switch
                {
                    string text => text.Length,
                    byte[] bytes => bytes.Length,
                    _ => 0,
                }
            );
        set => _size = value < -1 ? throw new ArgumentOutOfRangeException(nameof(value), value, "The size must be at least -1.") : value;
    }

    internal int? SizeMax => _size is > 0 ? _size : null;

    /// <inheritdoc/>
    [AllowNull]
    public override string SourceColumn
    {
        get;
        set => field = value ?? "";
    } = "";

    /// <inheritdoc/>
    public override bool SourceColumnNullMapping { get; set; }

    /// <inheritdoc/>
    public override object? Value { get; set; }

    /// <inheritdoc/>
    public override void ResetDbType() => (DbType, ExplicitType) = (DbType.String, null);
}
