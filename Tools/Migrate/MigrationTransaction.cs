using DistDb.Data;
using DistDb.Data.Core;
using DistDb.Node.Api.Admin;
using DistDb.Tools.Client;

namespace DistDb.Tools.Migrate;

/// <summary>
/// Applies one file to a database, or rehearses several. If possible, that is one write, which needs one round trip, is executed once on
/// each node, and survives a failover. An interactive transaction is needed in these cases:
/// <list type="bullet">
/// <item>A file turns foreign keys off, or drops a table. A write cannot depend on the result of the checks that these need.</item>
/// <item>A rehearsal may lose rows, which it counts.</item>
/// <item>There are too many statements for one request.</item>
/// </list>
/// </summary>
internal sealed class MigrationTransaction
{
    /// <summary>In a write, this fails if a deferred foreign key is violated, as a commit does.</summary>
    private static readonly MigrationStatement _checkDeferred = new(new($"PRAGMA {Pragma.DeferForeignKeys} = OFF", []));

    private readonly MatchingDatabases _databases;
    private readonly DatabaseAnswer _database;
    private readonly bool _isRehearsal;
    private readonly List<Step> _steps = [];

    // The file that has turned foreign keys off. Nothing turns them on again within a transaction.
    private MigrationFile? _firstWithoutKeys;

    private MigrationTransaction(MatchingDatabases databases, DatabaseAnswer database, bool isRehearsal) =>
        (_databases, _database, _isRehearsal) = (databases, database, isRehearsal);

    /// <summary>Even an INSERT can delete rows, through a trigger or a conflict.</summary>
    private bool CountsRows =>
        _isRehearsal
        && _steps.Exists(step => step.Statement is { Line: not null } and ({ Statement.ChangesRows: true } or { DroppedTable: not null }));

    /// <summary>Applies and records a file.</summary>
    /// <param name="position">Its position in the folder, which must be the number of files that the database has applied.</param>
    /// <exception cref="MigrationException">It failed.</exception>
    public static Task ApplyAsync(
        MatchingDatabases databases,
        DatabaseAnswer database,
        MigrationFolder folder,
        int position,
        CancellationToken cancellation
    ) => new MigrationTransaction(databases, database, isRehearsal: false).RunAsync(folder, position, 1, cancellation);

    /// <summary>Executes a file and all after it, and rolls them back.</summary>
    /// <inheritdoc cref="ApplyAsync" path="/*[not(self::summary)]"/>
    /// <returns>The tables that they would drop, or leave with fewer rows.</returns>
    public static Task<List<TableLoss>> RehearseAsync(
        MatchingDatabases databases,
        DatabaseAnswer database,
        MigrationFolder folder,
        int position,
        CancellationToken cancellation
    ) =>
        new MigrationTransaction(databases, database, isRehearsal: true).RunAsync(
            folder,
            position,
            folder.Files.Count - position,
            cancellation
        );

    private static Execution Begin(DistDbConnection connection, IEnumerable<Step> steps) =>
        Execution.Begin(connection, connection.Transaction, [.. steps.Select(step => step.Statement.Statement)], connection.DefaultTimeout);

    /// <summary>Adds the place of the failed statement to an error. An error of the whole request belongs to the first file.</summary>
    private static MigrationException Explain(DistDbException failure, List<Step> steps)
    {
        var step = failure.Statement is { } index ? steps.ElementAtOrDefault(index) : null;
        return new($"{step?.Place ?? steps[0].File.Record.Name}: {failure.Message}", failure);
    }

    private async Task<List<TableLoss>> RunAsync(MigrationFolder folder, int first, int count, CancellationToken cancellation)
    {
        foreach (var position in Enumerable.Range(first, count))
        {
            var file = folder.Files[position];
            var statements = MigrationTable.Add(folder, position).Select(record => new MigrationStatement(record)).Concat(file.Statements);
            _steps.AddRange(statements.Concat(_isRehearsal ? [.. file.Resets, _checkDeferred] : []).Select(s => new Step(file, s)));
        }

        await using var connection = _databases.Open(_database.Name, DistDbConsistency.Strong);
        var needsChecks =
            _database.ForeignKeys && _steps.Exists(step => step.File.TurnsForeignKeysOff || step.Statement.DroppedTable is not null);
        return !needsChecks && !CountsRows && await TryWriteAsync(connection, cancellation)
            ? []
            : await TransactAsync(connection, cancellation);
    }

    /// <returns>False if the write was too large, and has changed nothing.</returns>
    private async Task<bool> TryWriteAsync(DistDbConnection connection, CancellationToken cancellation)
    {
        // With conditions, the provider sends all statements as they are, in one write.
        var conditions = new WriteConditions();
        conditions.ExpectedRows.AddRange(_steps.Select(_ => (long?)null));
        if (_isRehearsal)
        {
            // This always fails. The leader rolls a failed write back, and never replicates it.
            conditions.Checks.Add(BoundStatement.Nothing with { ExpectedRows = 0 });
        }

        var execution = Begin(connection, _steps);
        execution.Conditions = conditions;
        try
        {
            await execution.NextAsync(cancellation);
            return conditions.Rejection?.Code != ErrorCodes.TooLarge;
        }
        catch (DistDbException e)
        {
            throw Explain(e, _steps);
        }
    }

    private async Task<List<TableLoss>> TransactAsync(DistDbConnection connection, CancellationToken cancellation)
    {
        await using var transaction = connection.BeginTransaction(
            new DistDbTransactionOptions { Mode = DistDbTransactionMode.Immediate, Schema = true }
        );
        var file = _steps[0].File;
        try
        {
            var before = CountsRows ? await TableSizes.ReadAsync(connection, cancellation) : null;
            foreach (var steps in _steps.GroupBy(step => step.File))
            {
                await RunFileAsync(connection, file = steps.Key, steps, cancellation);
            }

            if (!_isRehearsal)
            {
                await transaction.CommitAsync(cancellation);
            }

            var statements = _steps.Select(step => step.Statement.Statement);
            return before is null ? [] : [.. before.FindLosses(await TableSizes.ReadAsync(connection, cancellation), statements)];
        }
        catch (DistDbException e)
        {
            throw new MigrationException($"{file.Record.Name}: {e.Message}", e);
        }
    }

    /// <summary>Sends a file's statements in as few requests as the checks between them allow.</summary>
    private async Task RunFileAsync(
        DistDbConnection connection,
        MigrationFile file,
        IEnumerable<Step> steps,
        CancellationToken cancellation
    )
    {
        // In a rehearsal, the check at the end also replaces the commit's check of deferred foreign keys.
        var (keys, checksEnd) = (new ForeignKeyCheck(connection), _database.ForeignKeys && (file.TurnsForeignKeysOff || _isRehearsal));
        checksEnd = checksEnd && (await keys.TryAcceptOrphansAsync(cancellation) || file.TurnsForeignKeysOff);
        List<Step> unsent = [];
        var hasTurnedOff = false;
        foreach (var step in steps)
        {
            var statement = step.Statement;
            hasTurnedOff |= statement is { Line: not null, ExpectsForeignKeys: false };
            _firstWithoutKeys ??= hasTurnedOff && _database.ForeignKeys ? file : null;

            // Drizzle writes its second rebuild after PRAGMA foreign_keys = ON, so a drop does not obey that.
            var dropsWithKeys = _database.ForeignKeys && statement.DroppedTable is not null && !hasTurnedOff;
            if (dropsWithKeys)
            {
                await SendAsync();
                if (await keys.FindDependentAsync(statement.DroppedTable!, cancellation) is { } child)
                {
                    throw new MigrationException(
                        $"{step.Place}: Dropping \"{statement.DroppedTable}\" would delete or change rows of \"{child}\". To rebuild "
                            + "the table, begin the file with PRAGMA foreign_keys = OFF. To lose those rows, delete them first."
                    );
                }
            }

            // At the end of the file, it would be too late: a new row may have taken the key of a deleted one, with its children.
            if (_firstWithoutKeys is not null && (dropsWithKeys || (statement.ExpectsForeignKeys && await MayCascadeAsync(statement))))
            {
                await SendAsync();
                if (
                    hasTurnedOff
                    && statement is { AsksForForeignKeys: true, Statement.ChangesRows: true }
                    && await keys.FindReplacedAsync(statement, cancellation) is { } kept
                )
                {
                    throw new MigrationException(
                        $"{step.Place}: This may replace the parents of rows of \"{kept}\", but foreign keys stay off until the end of "
                            + "the file. Put it into a file that begins with PRAGMA foreign_keys = ON."
                    );
                }

                await keys.ForgetMendedAsync(cancellation);
                unsent.Add(step);
                await RequireParentsAsync(step.Place);
            }
            else
            {
                unsent.Add(step);
            }
        }

        await (checksEnd ? RequireParentsAsync(file.Record.Name) : SendAsync());

        async Task SendAsync()
        {
            try
            {
                if (unsent.Count > 0)
                {
                    await Begin(connection, unsent).NextAsync(cancellation);
                }
            }
            catch (DistDbException e)
            {
                throw Explain(e, unsent);
            }

            unsent.Clear();
        }

        async Task<bool> MayCascadeAsync(MigrationStatement statement)
        {
            if (statement is not { MayCascade: false, FilledTable: { } table })
            {
                return statement.MayCascade;
            }

            await SendAsync();
            return await keys.HasSideEffectsAsync(table, cancellation);
        }

        async Task RequireParentsAsync(string place)
        {
            await SendAsync();
            if (await keys.FindOrphanAsync(cancellation) is { } orphan)
            {
                var advice =
                    _firstWithoutKeys is null ? ""
                    : hasTurnedOff
                        ? " Foreign keys stay off until the end of the file, so its later statements do not cascade. Put those that must "
                            + "into a file that begins with PRAGMA foreign_keys = ON."
                    : $" The rehearsal has no foreign keys after {_firstWithoutKeys.Record.Name}. If this file relies on "
                        + "ON DELETE, ON UPDATE or deferred keys, apply the earlier files, and check again.";
                throw new MigrationException($"{place}: {orphan}{advice}");
            }
        }
    }

    /// <summary>A statement, and the file for which it runs.</summary>
    private sealed record Step(MigrationFile File, MigrationStatement Statement)
    {
        /// <summary>The file, with the line if the statement has one.</summary>
        public string Place => Statement.Line is { } line ? FormattableString.Invariant($"{File.Record.Name}:{line}") : File.Record.Name;
    }
}
