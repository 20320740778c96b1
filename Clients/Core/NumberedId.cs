using System.Buffers;
using System.Globalization;

namespace DistDb.Data.Core;

/// <summary>
/// An idempotency key of the form <c>_distdb_&lt;32 lower-case hex digits&gt;_&lt;number&gt;</c>. A database stores only the last one of
/// each session, which is much cheaper than a row for each write. In return, a session must have only one write in progress, and a higher
/// number for each new write (thesis §6.3).
/// </summary>
/// <param name="Session">Random.</param>
/// <param name="Number">From 1. Gaps are allowed.</param>
internal readonly record struct NumberedId(Guid Session, long Number)
{
    private const string Prefix = "_distdb_";
    private const int SessionLength = 32;

    private static readonly SearchValues<char> _hexDigits = SearchValues.Create("0123456789abcdef");

    /// <summary>Accepts only the exact text of <see cref="ToString"/>, so that two different keys never mean the same write.</summary>
    public static bool TryParse(string text, out NumberedId id)
    {
        id = default;
        if (!text.StartsWith(Prefix, StringComparison.Ordinal) || text.Length < Prefix.Length + SessionLength)
        {
            return false;
        }

        var session = text.AsSpan(Prefix.Length, SessionLength);
        if (
            session.ContainsAnyExcept(_hexDigits)
            || text.AsSpan(Prefix.Length + SessionLength) is not ['_', .. var digits and [not '0', ..]]
            || digits.ContainsAnyExceptInRange('0', '9')
            || !long.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out var number)
        )
        {
            return false;
        }

        id = new(Guid.ParseExact(session, "N"), number);
        return true;
    }

    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Prefix}{Session:N}_{Number}");
}
