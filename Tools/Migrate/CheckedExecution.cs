using DistDb.Data;
using DistDb.Data.Core;
using DistDb.Node.Api.Admin;

namespace DistDb.Tools.Migrate;

/// <summary>
/// Executes files in an interactive transaction, with the checks that <see cref="ForeignKeyRules"/> and <see cref="NameCheck"/> require. It
/// sends their statements in as few requests as those checks allow.
/// </summary>
internal sealed class CheckedExecution(DistDbConnection connection, DatabaseAnswer database, bool isRehearsal)
{
    private readonly ForeignKeyCheck _keys = new(connection);
    private readonly List<MigrationStep> _unsent = [];

    // The views and triggers of the current file whose names can be checked only when a later statement has created what they use.
    private readonly List<MigrationStep> _unchecked = [];

    // The tables in which an INSERT only adds rows. Without this, each row of a seed file would need its own requests.
    private readonly HashSet<string> _plainTables = [];
    private Enforcement _enforcement = database.ForeignKeys ? Enforcement.Enforced : Enforcement.OffInDatabase;

    // The first file that has turned foreign keys off, for messages.
    private MigrationFile? _firstWithoutKeys;

    /// <summary>Whether a statement needs a check, so that its file cannot be sent as one write.</summary>
    public static bool IsNeededFor(MigrationStatement statement, DatabaseAnswer database) =>
        RunsUnenforced(statement, database)
        || (database.ForeignKeys && statement.DroppedTable is not null)
        || NameCheck.NeedsTrial(statement.Statement);

    /// <summary>Executes the steps of the next file.</summary>
    /// <exception cref="MigrationException">A statement has failed, or was refused.</exception>
    /// <exception cref="DistDbException">The query of a check has failed.</exception>
    public async Task RunFileAsync(MigrationFile file, IEnumerable<MigrationStep> steps, CancellationToken cancellation)
    {
        if (_enforcement == Enforcement.OffInFile)
        {
            _enforcement = database.ForeignKeys ? Enforcement.OffInRehearsal : Enforcement.OffInDatabase;
        }

        // In a rehearsal, the check at the end also replaces the commit's check of deferred foreign keys.
        var checksEnd = file.Statements.Any(statement => RunsUnenforced(statement, database));
        if (checksEnd || (isRehearsal && database.ForeignKeys))
        {
            await _keys.AcceptOrphansAsync(cancellation);
            checksEnd = true;
        }

        _unchecked.Clear();
        foreach (var step in steps)
        {
            await RunAsync(step, cancellation);
        }

        await (checksEnd ? RequireParentsAsync(file.Record.Name, cancellation) : SendAsync(cancellation));
    }

    /// <summary>Whether a statement runs without foreign keys, although its database or its file has them.</summary>
    private static bool RunsUnenforced(MigrationStatement statement, DatabaseAnswer database) =>
        database.ForeignKeys
            ? statement.ForeignKeys == ForeignKeySetting.Off
            : statement is { ForeignKeys: ForeignKeySetting.On, DependsOnForeignKeys: true };

    private async Task RunAsync(MigrationStep step, CancellationToken cancellation)
    {
        var statement = step.Statement;
        if (statement.ForeignKeys == ForeignKeySetting.Off)
        {
            (_enforcement, _firstWithoutKeys) = (Enforcement.OffInFile, _firstWithoutKeys ?? step.File);
        }

        if (statement.Statement.MayChangeSchema)
        {
            _plainTables.Clear();
        }

        var isChecked = true;
        if (NameCheck.NeedsTrial(statement.Statement))
        {
            await SendAsync(cancellation);
            isChecked = await NameCheck.RunTrialAsync(connection, step, isRepeated: false, cancellation);
        }

        var guards = await FindGuardsAsync(statement, cancellation);
        if (
            guards.HasFlag(ForeignKeyGuards.NoDependents)
            && await _keys.FindDependentAsync(statement.DroppedTable!, cancellation) is { } child
        )
        {
            throw Refuse(
                $"{step.Place}: Dropping \"{statement.DroppedTable}\" would delete or change rows of \"{child}\".",
                "To rebuild the table, begin the file with PRAGMA foreign_keys = OFF. If those rows are meant to change, run "
                    + $"DELETE FROM {SqlName.Quote(statement.DroppedTable!)} first."
            );
        }

        if (guards.HasFlag(ForeignKeyGuards.NoReplacement) && await _keys.FindReplacedAsync(statement, cancellation) is { } kept)
        {
            throw Refuse($"{step.Place}: This statement may replace the parent rows of \"{kept}\".");
        }

        _unsent.Add(step);
        if (guards.HasFlag(ForeignKeyGuards.NoOrphans))
        {
            await _keys.ForgetMendedAsync(cancellation);
            await RequireParentsAsync(step.Place, cancellation);
        }

        // At once, because a later statement may rename a column, which SQLite also changes in the stored definitions.
        foreach (var definition in statement.Statement.FirstWord == "CREATE" ? _unchecked.ToList() : [])
        {
            await SendAsync(cancellation);
            _ = await NameCheck.RunTrialAsync(connection, definition, isRepeated: true, cancellation) && _unchecked.Remove(definition);
        }

        if (!isChecked)
        {
            _unchecked.Add(step);
        }
    }

    /// <summary>Returns the checks for a statement. If there are any, the earlier statements have been sent.</summary>
    private async Task<ForeignKeyGuards> FindGuardsAsync(MigrationStatement statement, CancellationToken cancellation)
    {
        var setting = database.ForeignKeys || statement.ForeignKeys == ForeignKeySetting.On ? statement.ForeignKeys : ForeignKeySetting.Off;
        var guards = ForeignKeyRules.Decide(setting, _enforcement, isDrop: statement.DroppedTable is not null);
        var filled = statement.MayCascade ? null : statement.FilledTable;
        if (
            guards == ForeignKeyGuards.None
            || statement is { Line: null } or { DroppedTable: null, Statement.ChangesRows: false }
            || (filled is not null && _plainTables.Contains(filled))
        )
        {
            return ForeignKeyGuards.None;
        }

        await SendAsync(cancellation);
        if (filled is null || await _keys.HasSideEffectsAsync(filled, cancellation))
        {
            return guards;
        }

        _plainTables.Add(filled);
        return ForeignKeyGuards.None;
    }

    private async Task SendAsync(CancellationToken cancellation)
    {
        try
        {
            if (_unsent.Count > 0)
            {
                await MigrationStep.Begin(connection, _unsent).NextAsync(cancellation);
            }
        }
        catch (DistDbException e)
        {
            throw MigrationStep.Explain(e, _unsent);
        }

        _unsent.Clear();
    }

    private async Task RequireParentsAsync(string place, CancellationToken cancellation)
    {
        await SendAsync(cancellation);
        if (await _keys.FindOrphanAsync(cancellation) is { } orphan)
        {
            throw Refuse($"{place}: {orphan}");
        }
    }

    /// <summary>The error of a failed check.</summary>
    /// <param name="reason">The place, and what the check has found.</param>
    /// <param name="advice">What to do if the database has foreign keys; null to explain why they are off.</param>
    private MigrationException Refuse(string reason, string? advice = null) =>
        new(
            (database.ForeignKeys, advice, _enforcement) switch
            {
                (false, _, _) => $"{reason} The database was created WITH foreign_keys = off, so nothing cascades. Delete or update the "
                    + "referring rows first, or remove PRAGMA foreign_keys = ON to leave them as they are.",
                (_, not null, _) => $"{reason} {advice}",
                (_, _, Enforcement.OffInFile) => $"{reason} Foreign keys are off until the end of this file, so its statements do not "
                    + "cascade. Move those that must cascade into a new file, whose first statement is PRAGMA foreign_keys = ON.",
                (_, _, Enforcement.OffInRehearsal) =>
                    $"{reason} The check runs without foreign keys after {_firstWithoutKeys!.Record.Name}. If this file relies on ON "
                        + "DELETE, ON UPDATE or deferred keys, first migrate with a copy of the directory that contains only the "
                        + "earlier files, and check again.",
                _ => reason,
            }
        );
}
