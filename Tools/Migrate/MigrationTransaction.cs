using DistDb.Data;
using DistDb.Data.Core;
using DistDb.Node.Api.Admin;
using DistDb.Tools.Client;

namespace DistDb.Tools.Migrate;

/// <summary>
/// Applies one file to a database, or rehearses several. If possible, that is one write, which needs one round trip, is executed once on
/// each node, and survives a failover. An interactive transaction is needed in two cases:
/// <list type="bullet">
/// <item>A file turns foreign keys off. They must be checked before the commit, and a write cannot depend on that check's result.</item>
/// <item>There are too many statements for one request.</item>
/// </list>
/// </summary>
internal sealed class MigrationTransaction
{
    private const string FindOrphanSql = """SELECT "table", rowid, parent FROM pragma_foreign_key_check LIMIT 1""";

    /// <summary>In a write, this fails if a deferred foreign key is violated, as a commit does.</summary>
    private static readonly MigrationStatement _checkDeferred = new(new($"PRAGMA {Pragma.DeferForeignKeys} = OFF", []));

    private readonly MatchingDatabases _databases;
    private readonly DatabaseAnswer _database;
    private readonly bool _isRehearsal;
    private readonly List<Step> _steps = [];

    private MigrationTransaction(MatchingDatabases databases, DatabaseAnswer database, bool isRehearsal) =>
        (_databases, _database, _isRehearsal) = (databases, database, isRehearsal);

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
    public static Task RehearseAsync(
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
        var line = step?.Statement.Line is { } number ? FormattableString.Invariant($":{number}") : "";
        return new($"{(step ?? steps[0]).File.Record.Name}{line}: {failure.Message}", failure);
    }

    private async Task RunAsync(MigrationFolder folder, int first, int count, CancellationToken cancellation)
    {
        foreach (var position in Enumerable.Range(first, count))
        {
            var file = folder.Files[position];
            var statements = MigrationTable.Add(folder, position).Select(record => new MigrationStatement(record)).Concat(file.Statements);
            _steps.AddRange(statements.Concat(_isRehearsal ? [.. file.Resets, _checkDeferred] : []).Select(s => new Step(file, s)));
        }

        await using var connection = _databases.Open(_database.Name, DistDbConsistency.Strong);
        if (_steps.Exists(step => NeedsCheck(step.File)) || !await TryWriteAsync(connection, cancellation))
        {
            await TransactAsync(connection, cancellation);
        }
    }

    private bool NeedsCheck(MigrationFile file) => file.TurnsForeignKeysOff && _database.ForeignKeys;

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
            return conditions.Rejection?.Code != "too_large";
        }
        catch (DistDbException e)
        {
            throw Explain(e, _steps);
        }
    }

    private async Task TransactAsync(DistDbConnection connection, CancellationToken cancellation)
    {
        await using var transaction = connection.BeginTransaction(
            new DistDbTransactionOptions { Mode = DistDbTransactionMode.Immediate, Schema = true }
        );
        MigrationFile? firstWithoutKeys = null;
        foreach (var group in _steps.GroupBy(step => step.File))
        {
            var (file, steps) = (group.Key, group.ToList());
            firstWithoutKeys ??= NeedsCheck(file) ? file : null;
            try
            {
                await Begin(connection, steps).NextAsync(cancellation);
            }
            catch (DistDbException e)
            {
                throw Explain(e, steps);
            }

            try
            {
                // In a rehearsal, this also replaces the commit's check of deferred foreign keys.
                if (firstWithoutKeys is not null || (_isRehearsal && _database.ForeignKeys))
                {
                    await CheckForeignKeysAsync(connection, file, firstWithoutKeys, cancellation);
                }

                if (!_isRehearsal)
                {
                    await transaction.CommitAsync(cancellation);
                }
            }
            catch (DistDbException e)
            {
                throw new MigrationException($"{file.Record.Name}: {e.Message}", e);
            }
        }
    }

    private static async Task CheckForeignKeysAsync(
        DistDbConnection connection,
        MigrationFile file,
        MigrationFile? firstWithoutKeys,
        CancellationToken cancellation
    )
    {
        if ((await connection.QueryAsync(FindOrphanSql, cancellation)).Rows is not [[var table, var rowid, var parent]])
        {
            return;
        }

        var row = rowid.Kind == SqlValueKind.Null ? "a row" : $"the row with the rowid {rowid}";
        var advice =
            firstWithoutKeys is null ? ""
            : firstWithoutKeys == file ? " Foreign keys stay off until the end of the file, so its later statements do not cascade."
            : $" The rehearsal has no foreign keys after {firstWithoutKeys.Record.Name}. If this file relies on ON DELETE or ON UPDATE, "
                + "apply the earlier files, and check again.";
        throw new MigrationException(
            $"{file.Record.Name}: FOREIGN KEY constraint failed: {row} of \"{table}\" refers to a missing row of \"{parent}\".{advice}"
        );
    }

    /// <summary>A statement, and the file for which it runs.</summary>
    private sealed record Step(MigrationFile File, MigrationStatement Statement);
}
