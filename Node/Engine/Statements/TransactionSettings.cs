using DistDb.Data.Core;
using DistDb.Node.Commands;

namespace DistDb.Node.Engine.Statements;

/// <summary>
/// The settings that a client can change with <c>PRAGMA</c> for the rest of a transaction. The statements are part of the log entry, so
/// that all replicas do the same. When the transaction ends, all settings are reset.
/// </summary>
internal sealed class TransactionSettings(Connection connection, StatementCache cache, bool foreignKeys)
{
    /// <summary>Returns a row if a table takes part in a foreign key, or has a trigger that may write to one that does.</summary>
    private const string FindRelation = """
        SELECT t.name FROM main.sqlite_master AS t, temp.pragma_foreign_key_list(t.name) AS f
        WHERE t.type = 'table' AND t.sql LIKE '%REFERENCES%' AND ?1 COLLATE NOCASE IN (t.name, f."table")
        UNION ALL SELECT name FROM main.sqlite_master WHERE type = 'trigger' AND tbl_name = ?1 COLLATE NOCASE
        LIMIT 1
        """;

    private bool _areForeignKeysOff;
    private bool _areForeignKeysExpected;
    private bool _areForeignKeysDeferred;

    /// <summary>The error for a deferred foreign key that is violated at the end of a transaction.</summary>
    public static Failure ForeignKeyViolation { get; } =
        new(FailureCode.Constraint, "FOREIGN KEY constraint failed", SqliteErrors.ConstraintForeignKey);

    /// <summary>Whether <c>ALTER TABLE</c> behaves as before SQLite 3.26.</summary>
    public bool IsLegacyAlterTable { get; private set; }

    public bool AreDefault => !(_areForeignKeysOff || _areForeignKeysDeferred || IsLegacyAlterTable);

    /// <summary>Whether a statement changes one of these settings.</summary>
    public static bool IsChange(Pragma? pragma) =>
        pragma is { Argument: not null } && KnownPragmas.UseOf(pragma.Name) == PragmaUse.Transaction;

    /// <summary>Finds a change of a setting that cannot affect any later statement of the transaction.</summary>
    public static (int Position, Pragma Change)? FindUnused(IReadOnlyList<Statement> statements)
    {
        for (var i = statements.Count - 1; i >= 0 && Pragma.Parse(statements[i].Sql) is { } pragma && IsChange(pragma); i--)
        {
            if (pragma.IsOn != (pragma.Name == Pragma.ForeignKeys))
            {
                return (i, pragma);
            }
        }

        return null;
    }

    /// <summary>Applies a change.</summary>
    /// <returns>Why it is rejected, or null.</returns>
    public Failure? Change(Pragma pragma)
    {
        // Logs that were written with SQLite 3.53 must keep their effects.
        var isOn = connection.Library.VersionNumber < 3_054_000 ? pragma.IsOnByLowestByte : pragma.IsOn;
        switch (pragma.Name)
        {
            case Pragma.ForeignKeys when !isOn:
                SwitchForeignKeysOff();
                _areForeignKeysExpected = false;
                return null;
            case Pragma.ForeignKeys when !foreignKeys:
                return PragmaRules.WithoutForeignKeys;
            case Pragma.ForeignKeys:
                // Migrations end with this statement, and the rest of the transaction must not suddenly cascade. So it takes effect at the
                // end of the transaction.
                _areForeignKeysExpected = _areForeignKeysOff;
                return null;
            case Pragma.LegacyAlterTable:
                connection.UseLegacyAlterTable(isOn);
                IsLegacyAlterTable = isOn;
                return null;
            case Pragma.DeferForeignKeys when !isOn && connection.HasForeignKeyViolation:
                return ForeignKeyViolation;
            case Pragma.DeferForeignKeys:
                connection.DeferForeignKeys(isOn);
                _areForeignKeysDeferred = isOn;
                return null;
            default:
                throw new System.Diagnostics.UnreachableException(pragma.Name);
        }
    }

    /// <summary>
    /// Refuses a write that may need the foreign keys that its transaction has turned off and on again. Other writes must work, because
    /// migration tools record their progress after a script that ends with <c>PRAGMA foreign_keys = ON</c>.
    /// </summary>
    public Failure? CheckForeignKeys(PreparedStatement statement) =>
        _areForeignKeysExpected
        && statement is { Kind: StatementKind.RowWrite } or { Summary.Operation: "DROP TABLE" }
        && statement.Summary.Table is { } table
        && connection.ReadTexts(FindRelation, table).Count > 0
            ? new(
                FailureCode.Forbidden,
                "PRAGMA foreign_keys = OFF lasts until the end of the transaction, even after PRAGMA foreign_keys = ON, so a write to "
                    + $"\"{table}\" would be neither checked nor cascaded. The statement was not executed. Run it after the commit, or "
                    + "before the ON if it needs no foreign keys.",
                SqliteErrors.Error
            )
            : null;

    public void SwitchForeignKeysOff()
    {
        if (connection.EnforcesForeignKeys)
        {
            EnforceForeignKeys(false);
            _areForeignKeysOff = true;
        }
    }

    /// <summary>Resets all settings at the end of the transaction.</summary>
    public void Reset()
    {
        if (_areForeignKeysOff)
        {
            EnforceForeignKeys(true);
        }

        if (_areForeignKeysDeferred)
        {
            connection.DeferForeignKeys(false);
        }

        if (IsLegacyAlterTable)
        {
            connection.UseLegacyAlterTable(false);
        }

        _areForeignKeysOff = _areForeignKeysExpected = _areForeignKeysDeferred = IsLegacyAlterTable = false;
    }

    private void EnforceForeignKeys(bool isOn)
    {
        connection.EnforcesForeignKeys = isOn;

        // This changes which tables the statements write.
        cache.Clear();
    }
}
