using DistDb.Data;
using DistDb.Data.Core;
using DistDb.Node.Api.Admin;
using DistDb.Node.Engine.Statements;
using DistDb.Tools.Client;

namespace DistDb.Tools.Migrate;

/// <summary>
/// Applies one file to a database, or rehearses several. If possible, that is one write, which needs one round trip, is executed once on
/// each node, and survives a failover. An interactive transaction is needed in these cases:
/// <list type="bullet">
/// <item>A statement needs checks of its foreign keys or of its names. A write cannot depend on the result of such a check.</item>
/// <item>A rehearsal may lose rows, which it counts.</item>
/// <item>There are too many statements for one request.</item>
/// </list>
/// </summary>
internal sealed class MigrationTransaction(MatchingDatabases databases, DatabaseAnswer database, bool isRehearsal)
{
    /// <summary>In a write, this fails if a deferred foreign key is violated, as a commit does.</summary>
    private static readonly MigrationStatement _checkDeferred = new(new($"PRAGMA {Pragma.DeferForeignKeys} = OFF", []));

    private readonly List<MigrationStep> _steps = [];

    /// <summary>Even an INSERT can delete rows, through a trigger or a conflict.</summary>
    private bool CountsRows =>
        isRehearsal
        && _steps.Exists(step => step.Statement is { Line: not null } and ({ Statement.ChangesRows: true } or { DroppedTable: not null }));

    /// <summary>Applies and records a file. A rehearsal executes it and all files after it, and rolls them back.</summary>
    /// <param name="first">Its position in the directory, which must be the number of files that the database has applied.</param>
    /// <returns>The tables that a rehearsal would drop, or leave with fewer rows.</returns>
    /// <exception cref="MigrationException">It failed.</exception>
    public async Task<List<TableLoss>> RunAsync(MigrationFolder folder, int first, CancellationToken cancellation)
    {
        foreach (var position in Enumerable.Range(first, isRehearsal ? folder.Files.Count - first : 1))
        {
            var file = folder.Files[position];
            var statements = MigrationTable.Add(folder, position).Select(record => new MigrationStatement(record)).Concat(file.Statements);
            _steps.AddRange(statements.Concat(isRehearsal ? [.. file.Resets, _checkDeferred] : []).Select(s => new MigrationStep(file, s)));
        }

        // Files that were applied are not checked, because they cannot be changed.
        foreach (var step in _steps)
        {
            if (TypedSql.FindRefusal(step.Statement.Text) is { } refusal)
            {
                throw new MigrationException($"{step.Place}: {refusal}");
            }
        }

        await using var connection = databases.Open(database.Name);
        var needsChecks = _steps.Exists(step => CheckedExecution.IsNeededFor(step.Statement, database));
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
        if (isRehearsal)
        {
            // This always fails. The leader rolls a failed write back, and never replicates it.
            conditions.Checks.Add(BoundStatement.Nothing with { ExpectedRows = 0 });
        }

        var execution = MigrationStep.Begin(connection, _steps);
        execution.Conditions = conditions;
        try
        {
            await execution.NextAsync(cancellation);
            return conditions.Rejection?.Code != ErrorCodes.TooLarge;
        }
        catch (DistDbException e)
        {
            throw MigrationStep.Explain(e, _steps);
        }
    }

    private async Task<List<TableLoss>> TransactAsync(DistDbConnection connection, CancellationToken cancellation)
    {
        await using var transaction = connection.BeginWithFirstCommand(
            new DistDbTransactionOptions { Mode = DistDbTransactionMode.Immediate, Schema = true }
        );
        var file = _steps[0].File;
        try
        {
            var before = CountsRows ? await TableSizes.ReadAsync(connection, cancellation) : null;
            var execution = new CheckedExecution(connection, database, isRehearsal);
            foreach (var steps in _steps.GroupBy(step => step.File))
            {
                await execution.RunFileAsync(file = steps.Key, steps, cancellation);
            }

            if (!isRehearsal)
            {
                await transaction.CommitAsync(cancellation);
            }

            var statements = _steps.Select(step => step.Statement.Statement);
            return before is null ? [] : [.. before.FindLosses(await TableSizes.ReadAsync(connection, cancellation), statements)];
        }
        catch (DistDbException e)
        {
            throw new MigrationException($"{file.Record.Name}: {ApiAdvice.ForTools(e)}", e);
        }
    }
}
