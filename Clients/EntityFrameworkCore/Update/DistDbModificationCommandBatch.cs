using Microsoft.EntityFrameworkCore.Update;

namespace DistDb.EntityFrameworkCore.Update;

/// <summary>
/// Rows that <c>SaveChanges</c> sends in one request. The request is atomic, but several rows still need a transaction: EF can reject the
/// results afterwards, for example if an insert was ignored or a generated key does not fit its property.
/// </summary>
internal sealed class DistDbModificationCommandBatch(ModificationCommandBatchFactoryDependencies dependencies, int? rowsMax)
    : AffectedCountModificationCommandBatch(dependencies, rowsMax ?? DefaultRowsMax)
{
    private const int DefaultRowsMax = 200;

    /// <summary>
    /// Maximum size of the texts and blobs of several rows. A node accepts 16 MiB per request by default (<c>--max-body</c>).
    /// </summary>
    private const long BytesMax = 2 * 1024 * 1024;

    private long _bytes;

    public override bool TryAddCommand(IReadOnlyModificationCommand modificationCommand)
    {
        var bytes = modificationCommand.ColumnModifications.Where(column => column.UseCurrentValueParameter).Sum(BytesOf);
        if ((ModificationCommands.Count > 0 && _bytes + bytes > BytesMax) || !base.TryAddCommand(modificationCommand))
        {
            return false;
        }

        _bytes += bytes;
        return true;
    }

    private static long BytesOf(IColumnModification column) =>
        column.Value switch
        {
            string text => text.Length,
            byte[] bytes => bytes.Length,
            _ => 0,
        };
}
