using DistDb.Data;
using DistDb.Data.Core;
using DistDb.Sqlite.Files;
using static SQLitePCL.raw;

namespace DistDb.Sqlite;

/// <summary>
/// The settings of a connection that nodes do not have. Their defaults are those of the application's own SQLite. The lock of the
/// connection guards them.
/// </summary>
internal sealed class LocalSettings
{
    private const string TrustedSchema = "trusted_schema";

    private static readonly Lazy<(Dictionary<int, bool> Switches, HashSet<string> Pragmas)> _library = new(ReadLibrary);

    private readonly Dictionary<int, bool> _switches = new(_library.Value.Switches);

    /// <summary>Whether an unknown name in double quotes is an error in this kind of statement.</summary>
    public bool HasStrictNames(StatementShape statement) =>
        statement.FirstWord is "CREATE" or "ALTER"
            ? !_switches[SQLITE_DBCONFIG_DQS_DDL]
            : !_switches[SQLITE_DBCONFIG_DQS_DML] && (statement.ChangesRows || statement is { IsRead: true, Pragma: null });

    /// <summary>Executes <c>sqlite3_db_config</c>. Returns the switch's new state; null if only a file has that switch.</summary>
    /// <param name="option">The switch.</param>
    /// <param name="value">Positive for on, 0 for off, negative to keep it.</param>
    public bool? Configure(int option, int value) =>
        _switches.TryGetValue(option, out var isOn) ? _switches[option] = value < 0 ? isOn : value > 0 : null;

    /// <summary>Executes a pragma that no node needs to see. Returns null for any other.</summary>
    public StatementResult? Answer(Pragma pragma)
    {
        if (pragma.Name != TrustedSchema)
        {
            var isKnown = KnownPragmas.UseOf(pragma.Name) != PragmaUse.None || _library.Value.Pragmas.Contains(pragma.Name);
            return isKnown || pragma.IsOfSession ? null : StatementResult.Nothing;
        }

        // The setting keeps a schema from calling the application's functions, which nodes never do.
        var isOn = Configure(SQLITE_DBCONFIG_TRUSTED_SCHEMA, pragma.Argument is null ? -1 : Convert.ToInt32(pragma.IsOn));
        SqlValue[] row = [SqlValue.From(isOn == true ? 1 : 0)];
        return pragma.Argument is null ? new() { Columns = [TrustedSchema], Rows = { row } } : StatementResult.Nothing;
    }

    private static (Dictionary<int, bool>, HashSet<string>) ReadLibrary()
    {
        using var database = LocalDatabase.Open(":memory:");
        Dictionary<int, bool> switches = new()
        {
            [SQLITE_DBCONFIG_DQS_DML] = sqlite3_exec(database.Handle, "SELECT \"text\"") == SQLITE_OK,
            [SQLITE_DBCONFIG_DQS_DDL] = sqlite3_exec(database.Handle, "CREATE TABLE t (a CHECK (a <> \"text\"))") == SQLITE_OK,
            [SQLITE_DBCONFIG_TRUSTED_SCHEMA] = database.Query($"PRAGMA {TrustedSchema}") is ["1"],
            [SQLITE_DBCONFIG_ENABLE_LOAD_EXTENSION] = false,
        };
        return (switches, [.. database.Query("PRAGMA pragma_list")]);
    }
}
