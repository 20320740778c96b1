using System.Globalization;

namespace DistDb.Node.Engine.Changes;

/// <summary>A position in a database's changes: after an entry, or after a piece of one.</summary>
/// <param name="Piece">The last piece read, from 0; null for the whole entry.</param>
internal readonly record struct ChangePosition(long Index, int? Piece = null)
{
    /// <summary>Bits of the piece number in the stored key.</summary>
    internal const int PieceBits = 20;

    /// <summary>The highest piece number.</summary>
    internal const int PieceMax = (1 << PieceBits) - 1;

    private const long IndexMax = long.MaxValue >> PieceBits;

    /// <summary>The stored key of the piece, or the highest key of the entry.</summary>
    internal long Key => (Index << PieceBits) | (uint)(Piece ?? PieceMax);

    /// <summary>The last entry whose changes are not needed to continue from here.</summary>
    internal long LastNotNeeded => Piece is null ? Index : Index - 1;

    internal static (long Index, int Number) Split(long key) => (key >> PieceBits, (int)(key & PieceMax));

    /// <summary>Parses the result of <see cref="ToString"/>.</summary>
    public static bool TryParse(ReadOnlySpan<char> text, out ChangePosition position)
    {
        position = default;
        var point = text.IndexOf('.');
        if (
            !long.TryParse(point < 0 ? text : text[..point], NumberStyles.None, CultureInfo.InvariantCulture, out var index)
            || index > IndexMax
        )
        {
            return false;
        }

        if (point < 0)
        {
            position = new(index);
            return true;
        }

        var isPiece =
            int.TryParse(text[(point + 1)..], NumberStyles.None, CultureInfo.InvariantCulture, out var piece) && piece <= PieceMax;
        position = new(index, piece);
        return isPiece && index > 0;
    }

    /// <summary>Such as <c>17</c>, or <c>17.2</c>.</summary>
    public override string ToString() =>
        Piece is { } piece ? string.Create(CultureInfo.InvariantCulture, $"{Index}.{piece}") : Index.ToString(CultureInfo.InvariantCulture);
}
