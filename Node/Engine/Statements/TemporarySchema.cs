using DistDb.Data.Core;
using DistDb.Node.Commands;

namespace DistDb.Node.Engine.Statements;

/// <summary>
/// The temporary tables, indexes and views of a write (docs/design/determinism.md). All replicas create them, and drop them at the end of
/// that write. The next write therefore finds none, whether or not its node was restarted in between.
/// </summary>
internal static class TemporarySchema
{
    /// <summary>The message for what the temporary schema does not allow.</summary>
    public const string Unsupported =
        "Temporary triggers and virtual tables are not available, nor are ALTER TABLE, ANALYZE and stored values for temporary tables. "
        + "Nothing was changed; use an ordinary table, and drop it afterwards.";

    private const string Sequences = "sqlite_sequence";

    /// <summary>
    /// Finds temporary names that are not allowed. If one hid an ordinary table, a client that still used it after the transaction would
    /// change that table. The other names are used by internal statements.
    /// </summary>
    private const string FindHidingName = $"""
        SELECT name FROM sqlite_temp_master WHERE name NOT LIKE 'sqlite\_%' ESCAPE '\' AND (
            name COLLATE NOCASE IN (SELECT name FROM main.sqlite_master) OR name LIKE 'pragma\_%' ESCAPE '\'
            OR lower(name) IN ('json_each', '{SchemaTable.Name}'))
        """;

    /// <summary>The error for a statement outside of a transaction.</summary>
    public static Failure OutsideTransaction { get; } =
        new(
            FailureCode.Forbidden,
            "Temporary tables and views exist only within a transaction. Nothing was done; begin a transaction, and create and use them "
                + "there."
        );

    /// <summary>Whether a statement is <c>DROP ... temp.name</c>. SQLite reports no operation if there is nothing to drop.</summary>
    public static bool IsDrop(string sql) => new StatementShape(sql).FirstWords(6) is ["DROP", _, "IF", "EXISTS", "TEMP" or "temp", "."];

    /// <summary>Checks the temporary schema after each statement that changes any schema.</summary>
    /// <returns>Why the statement must be undone, or null.</returns>
    /// <exception cref="StorageFailedException">The schema cannot be read.</exception>
    public static Failure? Check(Connection connection) =>
        connection.ReadTexts("SELECT name FROM sqlite_temp_master WHERE type = 'trigger'").Count > 0
            ? new(FailureCode.Forbidden, Unsupported)
        : connection.ReadTexts(FindHidingName) is [var name, ..]
            ? new(
                FailureCode.Forbidden,
                $"The temporary object \"{name}\" would hide an ordinary one with the same name. Nothing was changed; choose another name."
            )
        : null;

    /// <summary>Drops all temporary objects. Afterwards, SQLite must read the schema again.</summary>
    /// <exception cref="StorageFailedException">The storage failed.</exception>
    public static void Drop(Connection connection)
    {
        const string List = "SELECT printf('DROP %s temp.\"%w\"', type, name) FROM sqlite_temp_master WHERE type IN ('table', 'view')";
        var (drops, hasForeignKeys) = (connection.ReadTexts($"{List} AND name <> '{Sequences}'"), connection.EnforcesForeignKeys);
        connection.EnforcesForeignKeys = false;
        try
        {
            drops.ForEach(connection.RunInternal);
        }
        finally
        {
            connection.EnforcesForeignKeys = hasForeignKeys;
        }

        // AUTOINCREMENT leaves its sequence table behind, hiding the one in "main". SQLite can drop it only after a rename.
        if (connection.ReadTexts(List).Count > 0)
        {
            connection.EditSchema("UPDATE sqlite_temp_master SET name = 't', tbl_name = 't', sql = 'CREATE TABLE t(name, seq)'");
            connection.ForgetSchema();
            connection.RunInternal("DROP TABLE temp.t");
        }
    }
}
