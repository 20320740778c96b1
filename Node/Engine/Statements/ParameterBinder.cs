using System.Buffers;
using System.Text;
using DistDb.Data.Core;
using DistDb.Node.Commands;
using DistDb.Node.Engine.Native;

namespace DistDb.Node.Engine.Statements;

/// <summary>Binds a statement's parameters. Every parameter needs a value, and every value must be used.</summary>
internal static unsafe class ParameterBinder
{
    private const int StackBytes = 512;

    /// <summary>Larger buffers are not pooled, because the pool would keep one for each thread.</summary>
    private const int PooledBytesMax = 256 * 1024;

    /// <summary>Binds all parameters.</summary>
    /// <returns>Null, or why the values do not match the statement.</returns>
    /// <exception cref="StorageFailedException">Out of memory.</exception>
    public static Failure? Bind(Connection connection, PreparedStatement statement, StatementParameters parameters) =>
        parameters.Named is { } named
            ? BindNamed(connection, statement, named)
            : BindPositional(connection, statement, parameters.Positional!);

    private static Failure? BindPositional(Connection connection, PreparedStatement statement, IReadOnlyList<SqlValue> values)
    {
        if (values.Count != statement.ParameterCount)
        {
            return new(
                FailureCode.BadRequest,
                $"The statement has {statement.ParameterCount} parameters, but {values.Count} values were given."
            );
        }

        if (values is PackedValues packed)
        {
            return BindPacked(connection, statement.Handle, packed.Bytes);
        }

        for (var i = 0; i < values.Count; i++)
        {
            if (BindValue(connection, statement.Handle, i + 1, values[i]) is { } failure)
            {
                return failure;
            }
        }

        return null;
    }

    private static Failure? BindPacked(Connection connection, nint statement, ReadOnlySpan<byte> values)
    {
        var (sqlite, code) = (connection.Sqlite, Sqlite3.Ok);
        var reader = new WireReader(values);
        for (var position = 1; code == Sqlite3.Ok && !reader.AtEnd; position++)
        {
            var content = reader.ReadRawValue(out var kind, out var number);
            code = kind switch
            {
                SqlValueKind.Integer => sqlite.sqlite3_bind_int64(statement, position, number),
                SqlValueKind.Real => sqlite.sqlite3_bind_double(statement, position, BitConverter.Int64BitsToDouble(number)),
                SqlValueKind.Text or SqlValueKind.Blob => BindBytes(sqlite, statement, position, kind, content),
                _ => sqlite.sqlite3_bind_null(statement, position),
            };
        }

        return FailureOf(connection, code);
    }

    private static Failure? BindNamed(Connection connection, PreparedStatement statement, IReadOnlyDictionary<string, SqlValue> values)
    {
        var names = statement.ParameterNames;
        var used = new HashSet<string>(StringComparer.Ordinal);
        for (var i = 0; i < names.Count; i++)
        {
            if (names[i] is not { } name || name[0] == '?')
            {
                return new(
                    FailureCode.BadRequest,
                    $"The statement's parameter {i + 1} has no name, but the values are named; send an array of values."
                );
            }

            var bare = name[1..];
            if (!values.TryGetValue(bare, out var value))
            {
                return new(FailureCode.BadRequest, $"The value for the parameter \"{name}\" is missing.");
            }

            used.Add(bare);
            if (BindValue(connection, statement.Handle, i + 1, value) is { } failure)
            {
                return failure;
            }
        }

        if (used.Count == values.Count)
        {
            return null;
        }

        var surplus = string.Join(", ", values.Keys.Where(name => !used.Contains(name)).Select(name => $"\"{name}\""));
        return new(FailureCode.BadRequest, $"The statement has no parameter named {surplus}.");
    }

    private static Failure? BindValue(Connection connection, nint statement, int position, SqlValue value)
    {
        var sqlite = connection.Sqlite;
        var code = value.Kind switch
        {
            SqlValueKind.Null => sqlite.sqlite3_bind_null(statement, position),
            SqlValueKind.Integer => sqlite.sqlite3_bind_int64(statement, position, value.Integer),
            SqlValueKind.Real => sqlite.sqlite3_bind_double(statement, position, value.Real),
            SqlValueKind.Text => BindText(sqlite, statement, position, value.Text),
            SqlValueKind.Blob => BindBytes(sqlite, statement, position, SqlValueKind.Blob, value.Blob),
            _ => throw new ArgumentException($"No binding for {value.Kind}.", nameof(value)),
        };
        return FailureOf(connection, code);
    }

    private static Failure? FailureOf(Connection connection, int code)
    {
        if (code == Sqlite3.Ok)
        {
            return null;
        }

        connection.Authorizer.BeginStep();
        return SqliteErrors.ToFailure(connection, code);
    }

    private static int BindText(Sqlite3 sqlite, nint statement, int position, string text)
    {
        // The maximum encoded size of a string is three times what most strings need.
        var bytesMax = text.Length <= StackBytes ? Encoding.UTF8.GetMaxByteCount(text.Length) : Encoding.UTF8.GetByteCount(text);
        byte[]? rented = null;
        var buffer =
            bytesMax <= StackBytes ? stackalloc byte[StackBytes]
            : bytesMax > PooledBytesMax ? GC.AllocateUninitializedArray<byte>(bytesMax)
            : rented = ArrayPool<byte>.Shared.Rent(bytesMax);
        var code = BindBytes(sqlite, statement, position, SqlValueKind.Text, buffer[..Encoding.UTF8.GetBytes(text, buffer)]);
        if (rented is not null)
        {
            ArrayPool<byte>.Shared.Return(rented);
        }

        return code;
    }

    private static int BindBytes(Sqlite3 sqlite, nint statement, int position, SqlValueKind kind, ReadOnlySpan<byte> content)
    {
        // Even an empty value needs an address, because SQLite treats a null pointer as NULL.
        fixed (byte* bytes = content.IsEmpty ? "\0"u8 : content)
        {
            return kind == SqlValueKind.Text
                ? sqlite.sqlite3_bind_text64(statement, position, bytes, (ulong)content.Length, Sqlite3.Transient, Sqlite3.EncodingUtf8)
                : sqlite.sqlite3_bind_blob64(statement, position, bytes, (ulong)content.Length, Sqlite3.Transient);
        }
    }
}
