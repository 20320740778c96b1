using DistDb.Data;
using DistDb.Sqlite.Files;
using static SQLitePCL.raw;

namespace DistDb.Sqlite;

/// <summary>
/// A database's schema in the application's own SQLite, which finds misspelt names in views and triggers. <see cref="QuotedNames"/> cannot
/// reach those, and a node would take <c>"nmae" IS NOT NULL</c> for true in each row. Thread safe.
/// </summary>
internal sealed class SchemaCopy
{
    /// <summary>
    /// Returns the definitions in one text; NULL if no view or trigger has a double quote, so that most schemas cost nothing. A definition
    /// must not contain the separator, because the rest of its string would be executed.
    /// </summary>
    public const string Query = """
        SELECT group_concat(replace(sql, char(30), ' '), char(30)) FROM sqlite_schema
        WHERE EXISTS (SELECT 1 FROM sqlite_schema WHERE type IN ('view', 'trigger') AND instr(sql, '"'))
        """;

    private readonly object _lock = new();
    private LocalDatabase? _copy;
    private string? _schema;

    /// <summary>Returns SQLite's error if a statement uses an unknown name in double quotes; otherwise null.</summary>
    public string? FindUnknownName(string schema, string sql)
    {
        lock (_lock)
        {
            if (_copy is null || schema != _schema)
            {
                _copy?.Dispose();
                (_copy, _schema) = (LocalDatabase.Open(":memory:"), schema);
                _ = sqlite3_db_config(_copy.Handle, SQLITE_DBCONFIG_DQS_DDL, 1, out _);

                // Some definitions need the nodes' extensions. Statements that use such an object are left to the nodes.
                Array.ForEach(schema.Split('\u001e'), definition => sqlite3_exec(_copy.Handle, definition));
            }

            // Only the node can judge other errors, because it has more functions, and the temporary tables.
            return Compile(sql, isStrict: true) is { } error && error != Compile(sql, isStrict: false) ? error : null;
        }
    }

    private string? Compile(string sql, bool isStrict)
    {
        _ = sqlite3_db_config(_copy!.Handle, SQLITE_DBCONFIG_DQS_DML, isStrict ? 0 : 1, out _);
        var code = sqlite3_prepare_v2(_copy.Handle, sql, out var statement);
        using (statement)
        {
            return code == SQLITE_OK ? null : sqlite3_errmsg(_copy.Handle).utf8_to_string();
        }
    }
}
