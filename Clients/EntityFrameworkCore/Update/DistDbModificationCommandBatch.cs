using DistDb.Data;
using DistDb.Data.Core;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.EntityFrameworkCore.Update;

namespace DistDb.EntityFrameworkCore.Update;

/// <summary>
/// Rows that <c>SaveChanges</c> sends together. EF can reject the results afterwards, so several rows need a transaction, unless they are
/// a <see cref="SingleRequestBatch"/>.
/// </summary>
internal class DistDbModificationCommandBatch(ModificationCommandBatchFactoryDependencies dependencies, int? rowsMax)
    : AffectedCountModificationCommandBatch(dependencies, rowsMax ?? DefaultRowsMax)
{
    private const int DefaultRowsMax = 200;

    // For each statement, the command that it belongs to.
    private readonly List<IReadOnlyModificationCommand> _owners = [];
    private long _bytes;

    /// <summary>
    /// Maximum size of the texts and blobs of several rows. A node accepts 16 MiB per request by default (<c>--max-body</c>).
    /// </summary>
    protected virtual long BytesMax => 2 * 1024 * 1024;

    /// <summary>The number of SQL statements. A command can have several.</summary>
    protected int StatementCount => _owners.Count;

    public override bool TryAddCommand(IReadOnlyModificationCommand modificationCommand)
    {
        var bytes = modificationCommand.ColumnModifications.Where(column => column.UseCurrentValueParameter).Sum(BytesOf);
        var start = SqlBuilder.Length;
        if ((ModificationCommands.Count > 0 && _bytes + bytes > BytesMax) || !base.TryAddCommand(modificationCommand))
        {
            return false;
        }

        _bytes += bytes;
        _owners.AddRange(StatementSplitter.Split(SqlBuilder.ToString(start, SqlBuilder.Length - start)).Select(_ => modificationCommand));
        return true;
    }

    public override void Execute(IRelationalConnection connection)
    {
        try
        {
            base.Execute(connection);
        }
        catch (DbUpdateException e) when (e.InnerException is DistDbException error && Refine(error) is { } refined)
        {
            throw refined;
        }
    }

    public override async Task ExecuteAsync(IRelationalConnection connection, CancellationToken cancellationToken = default)
    {
        try
        {
            await base.ExecuteAsync(connection, cancellationToken).ConfigureAwait(false);
        }
        catch (DbUpdateException e) when (e.InnerException is DistDbException error && Refine(error) is { } refined)
        {
            throw refined;
        }
    }

    /// <summary>
    /// Returns the exception that EF's SQLite provider would throw, which names only the entries of the failed row; null to keep the
    /// exception that names all.
    /// </summary>
    protected virtual Exception? Refine(DistDbException error) =>
        OwnerOf(error) is { } command ? new DbUpdateException(RelationalStrings.UpdateStoreException, error, command.Entries) : null;

    /// <summary>The command whose statement has failed; null if that is unknown.</summary>
    protected IReadOnlyModificationCommand? OwnerOf(DistDbException error) =>
        error.Statement is { } failed && failed < _owners.Count ? _owners[failed] : null;

    private static long BytesOf(IColumnModification column) =>
        column.Value switch
        {
            string text => text.Length,
            byte[] bytes => bytes.Length,
            _ => 0,
        };
}
