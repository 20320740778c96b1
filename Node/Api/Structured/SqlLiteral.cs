using System.Globalization;
using DistDb.Data.Core;
using DistDb.Node.Api.Pipeline;

namespace DistDb.Node.Api.Structured;

/// <summary>Writes values as SQL for column defaults, where parameters are not possible.</summary>
internal static class SqlLiteral
{
    /// <param name="where">The request's field, for the error message.</param>
    /// <exception cref="RequestRejectedException">The value is a text with a NUL, at which SQLite would end the statement.</exception>
    public static string Of(SqlValue value, string where) =>
        value.Kind switch
        {
            SqlValueKind.Null => "NULL",
            SqlValueKind.Integer => value.Integer.ToString(CultureInfo.InvariantCulture),
            SqlValueKind.Real => SqlValueJson.RealText(value.Real),
            SqlValueKind.Text when value.Text.Contains('\0', StringComparison.Ordinal) => throw StrictJson.Bad(
                $"\"{where}\" contains a NUL character, which is not allowed in a default value. Nothing was done."
            ),
            SqlValueKind.Text => SqlName.Literal(value.Text),
            SqlValueKind.Blob => $"x'{Convert.ToHexString(value.Blob)}'",
            _ => throw new ArgumentOutOfRangeException(nameof(value), value.Kind, null),
        };
}
