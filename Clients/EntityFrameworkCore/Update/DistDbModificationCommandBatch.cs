using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Update;

namespace DistDb.EntityFrameworkCore.Update;

/// <summary>Rows that <c>SaveChanges</c> sends in one request.</summary>
internal sealed class DistDbModificationCommandBatch(ModificationCommandBatchFactoryDependencies dependencies, int? rowsMax)
    : AffectedCountModificationCommandBatch(dependencies, rowsMax ?? DefaultRowsMax)
{
    private const int DefaultRowsMax = 200;

    /// <summary>
    /// Maximum size of the texts and blobs of several rows. A node accepts 16 MiB per request by default (<c>--max-body</c>).
    /// </summary>
    private const long BytesMax = 2 * 1024 * 1024;

    private long _bytes;
    private bool _onlyInserts = true;

    /// <summary>
    /// A request is atomic, so a transaction is necessary only if EF may undo it because a row that it updates or deletes no longer exists.
    /// Without a transaction, the request is also retried after a failover.
    /// </summary>
    public override bool RequiresTransaction => base.RequiresTransaction && !_onlyInserts;

    public override bool TryAddCommand(IReadOnlyModificationCommand modificationCommand)
    {
        var bytes = modificationCommand.ColumnModifications.Where(column => column.UseCurrentValueParameter).Sum(BytesOf);
        if ((ModificationCommands.Count > 0 && _bytes + bytes > BytesMax) || !base.TryAddCommand(modificationCommand))
        {
            return false;
        }

        _bytes += bytes;
        _onlyInserts &= modificationCommand.EntityState == EntityState.Added;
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
