using System.Globalization;
using DistDb.Data.Core;
using DistDb.Node.Commands;
using static DistDb.Data.Core.KnownPragmas;

namespace DistDb.Node.Engine.Statements;

/// <summary>Executes clients' <c>PRAGMA</c> statements as their <see cref="PragmaUse"/> demands.</summary>
internal static class PragmaRules
{
    /// <summary>Returns no columns and changes nothing, because the encoding of an existing database is fixed.</summary>
    private const string NoEffect = $"PRAGMA {Encoding} = 'UTF-8'";

    /// <summary>The settings for which SQLite returns a row even if they are set.</summary>
    private static readonly string[] _answering = ["hard_heap_limit", "max_page_count", "soft_heap_limit", "threads"];

    public static Failure SettingOutsideTransaction(Pragma pragma) =>
        new(
            FailureCode.Forbidden,
            $"PRAGMA {pragma.Name} = {pragma.Argument} applies to the statements that follow in the same "
                + "transaction or connection, and none "
                + "follow. Send them together: in one \"transaction\", or with @libsql/client's migrate() or "
                + "executeMultiple(). Nothing was changed."
                + (
                    pragma.Name == Pragma.ForeignKeys
                        ? " To disable foreign keys permanently, create the database WITH foreign_keys = off."
                        : ""
                )
        );

    /// <summary>The error for <c>PRAGMA foreign_keys = ON</c> in a database without foreign keys.</summary>
    public static Failure WithoutForeignKeys { get; } =
        new(
            FailureCode.Forbidden,
            "The database was created WITH foreign_keys = off, so foreign keys cannot be enabled. Nothing was "
                + "changed. To enforce them, copy the data into a "
                + "new database."
        );

    private static Failure QueryOnlyWithoutSession { get; } =
        new(
            FailureCode.Forbidden,
            "PRAGMA query_only applies to a connection, and these requests have none. Nothing was changed. Send statements with the "
                + "command \"query\", or use a token with the role read."
        );

    private static Failure WithoutSecureDelete { get; } =
        new(
            FailureCode.Forbidden,
            "PRAGMA secure_delete cannot be turned on, because deleted values remain in the change feed, the query history, the "
                + "replication log and backups. Nothing was changed. Remove the statement, and see \"Erase a value everywhere\" in "
                + "docs/security.md."
        );

    /// <summary>Decides what SQLite executes for a client's PRAGMA, except for settings of a transaction.</summary>
    /// <param name="sql">Its text; replaced if SQLite must execute another statement.</param>
    /// <param name="setsSameValue">Whether it sets a value that is already in effect.</param>
    /// <returns>Why it is rejected, or null.</returns>
    /// <exception cref="StorageFailedException">The storage failed.</exception>
    public static Failure? Apply(Pragma pragma, Connection connection, ref string sql, out bool setsSameValue)
    {
        setsSameValue = false;
        switch (UseOf(pragma.Name))
        {
            case PragmaUse.None when pragma.Name == Pragma.QueryOnly && !connection.Authorizer.IsInWrite:
                // A session keeps this setting, so here it is off. SQLite would report the setting of the node's connection instead.
                sql = pragma.Argument is null ? $"SELECT 0 AS {pragma.Name}" : NoEffect;
                setsSameValue = true;
                return pragma.IsOn ? QueryOnlyWithoutSession : null;
            case PragmaUse.Read when pragma is { Name: DataVersion, Argument: null } && !connection.Authorizer.IsInWrite:
                sql = SelectDataVersion(connection);
                return null;
            case PragmaUse.Read when pragma.Name == SecureDelete:
                // Nodes do overwrite deleted rows, but that alone does not erase a value, which is what applications want to know.
                sql = connection.Authorizer.IsInWrite ? sql : $"SELECT 0 AS {SecureDelete}";
                setsSameValue = pragma.Argument is not null && IsInEffect(pragma, "0");
                return pragma.Argument is null || setsSameValue ? null : WithoutSecureDelete;
            case PragmaUse.Read when pragma.Name == KnownPragmas.DatabaseList:
                sql = SchemaListing.Databases;
                return null;
            case PragmaUse.Describe when pragma is { Name: TableList, Argument: null }:
                sql = $"SELECT * FROM pragma_table_list WHERE {SchemaListing.IsListed}";
                return null;
            case PragmaUse.Describe when pragma.Name == Pragma.ResultInfo:
                return ResultInfo.Describe(connection, pragma.Argument ?? "", ref sql);
            case PragmaUse.Report when pragma.Name == BusyTimeout:
                sql = $"SELECT {connection.ClientBusyTimeoutMs} AS timeout";
                return null;
            case PragmaUse.Report:
                // SQLite classifies PRAGMA journal_mode as a write, even without a value.
                var current = Read(connection, pragma.Name);
                sql = $"SELECT {(long.TryParse(current, out _) ? current : $"'{current}'")} AS {pragma.Name}";
                return null;
            case PragmaUse.Maintain when pragma.Name == WalCheckpoint:
                sql = "SELECT 0 AS busy, 0 AS log, 0 AS checkpointed";
                return null;
            case PragmaUse.Read when pragma is { Name: FreelistCount, Argument: null } && AwaitsVacuum(connection):
                // Free pages are released only after the transaction, so a loop that waits for 0 would never end.
                sql = $"SELECT 0 AS {FreelistCount}";
                return null;
            case PragmaUse.Maintain:
                if (connection.MayRequestMaintenance)
                {
                    Request(pragma, connection);
                }

                sql = $"SELECT NULL AS {pragma.Name} WHERE 0";
                return null;
            case (PragmaUse.Read or PragmaUse.Tune or PragmaUse.Transaction) and var use when pragma.Argument is not null:
                // SQLite cannot report case_sensitive_like, which is off.
                var value = Read(connection, pragma.Name) is { Length: > 0 } reported ? reported : "0";
                setsSameValue = use == PragmaUse.Tune || IsInEffect(pragma, value);

                // Some settings write to the file even if their value stays the same. In a write, the authorizer rejects them by name.
                sql =
                    connection.Authorizer.IsInWrite ? sql
                    : _answering.Contains(pragma.Name) ? $"SELECT {value} AS {pragma.Name}"
                    : NoEffect;
                return setsSameValue ? null
                    : pragma is { Name: Pragma.ForeignKeys, IsOn: true } ? WithoutForeignKeys
                    : use == PragmaUse.Transaction ? SettingOutsideTransaction(pragma)
                    : new(
                        FailureCode.Forbidden,
                        $"PRAGMA {pragma.Name} cannot be set to {(pragma.Argument is "" ? "''" : pragma.Argument)}: "
                            + "it is the same for all clients "
                            + $"of a database, and {value} is "
                            + "in effect. Nothing was changed; remove the statement."
                    );
            default:
                return null;
        }
    }

    /// <summary>
    /// A query that returns the current <c>data_version</c> as a constant. SQLite keeps this counter per connection, and a client may get a
    /// different connection for each statement. The index of the last entry is the same on all connections.
    /// </summary>
    /// <exception cref="StorageFailedException">The storage failed.</exception>
    public static string SelectDataVersion(Connection connection) =>
        $"SELECT {ReadValue(connection, "SELECT applied_index FROM _distdb_state")} AS {DataVersion}";

    /// <summary>Whether it is a <c>PRAGMA optimize</c> whose flags ask for an analysis, and not only for a list.</summary>
    public static bool Optimizes(Pragma? pragma) =>
        pragma is { Name: Optimize }
        && (
            pragma.Argument?.ToUpperInvariant() switch
            {
                null => 2,
                ['0', 'X', .. var hex] => int.TryParse(hex, NumberStyles.HexNumber, CultureInfo.InvariantCulture, out var flags)
                    ? flags
                    : 0,
                var number => int.TryParse(number, CultureInfo.InvariantCulture, out var flags) ? flags : 0,
            } & 3
        ) == 2;

    /// <summary>Outside of a transaction, the read service runs <c>PRAGMA optimize</c> itself, so that it can wait for it.</summary>
    private static void Request(Pragma pragma, Connection connection)
    {
        if (pragma.Name == IncrementalVacuum)
        {
            connection.Requests.Vacuum(connection.Path);
        }
        else if (Optimizes(pragma) && connection.InTransaction)
        {
            connection.Requests.Analyze(connection.Path, rowsMin: 0);
        }
    }

    private static bool AwaitsVacuum(Connection connection) =>
        connection is { InTransaction: true, Authorizer.IsInWrite: false } && connection.Requests.AwaitsVacuum(connection.Path);

    private static string Read(Connection connection, string name) => ReadValue(connection, $"PRAGMA {name}");

    private static string ReadValue(Connection connection, string sql)
    {
        using var read = connection.CreateInternal(sql);
        return read.Step() ? read.Text(0) : "";
    }

    /// <summary>Whether a requested value is in effect, in any of SQLite's spellings.</summary>
    private static bool IsInEffect(Pragma pragma, string value) =>
        pragma.Name == Encoding ? pragma.Argument!.ToUpperInvariant() is "UTF8" or "UTF-8"
        : IsFact(pragma.Name) ? pragma.Argument == value
        : value == "1" ? pragma.IsOn
        : pragma.Argument!.ToUpperInvariant() is "OFF" or "FALSE" or "NO" or "NONE" or "DEFAULT" or "RESET"
            || pragma.Argument.All(digit => digit == '0');
}
