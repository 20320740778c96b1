using System.Text;
using DistDb.Data.Core;
using DistDb.Node.Engine.Native;
using DistDb.Node.Engine.Statements;

namespace DistDb.Node.Engine.Changes;

/// <summary>
/// The value of a column in rows that are older than its <c>ADD COLUMN</c>. Such rows do not store it, and <c>INSERT INTO b SELECT * FROM
/// a</c> copies them as they are. SQLite's hook then reports NULL (findings/sqlite-hook-misses-added-default.sh). Thread safe.
/// </summary>
/// <param name="affinity">The column's affinity, which converts the default.</param>
/// <param name="expression">The default as <c>PRAGMA table_info</c> shows it, which is without its parentheses.</param>
internal sealed unsafe class ColumnDefault(Affinity affinity, string expression)
{
    private byte[]? _value;

    /// <summary>Writes the value in the format of <see cref="WireReader.ReadValue"/>.</summary>
    /// <returns>SQLite's result code; nothing is written after an error.</returns>
    public int Write(WireWriter writer, Sqlite3 sqlite)
    {
        var code = _value is null ? Evaluate(sqlite) : Sqlite3.Ok;
        writer.WriteRaw(_value);
        return code;
    }

    /// <summary>Adds such a column in a scratch database, because a query of the expression would lack SQLite's conversions.</summary>
    private int Evaluate(Sqlite3 sqlite)
    {
        // A single name, as in DEFAULT open, is a string literal only without parentheses.
        var tokens = new SqlTokens(expression);
        tokens.Take();
        var clause = tokens.AtEnd ? expression : $"({expression}\n)";
        string[] statements = ["CREATE TABLE t AS SELECT 0 AS a", $"ALTER TABLE t ADD b {affinity} DEFAULT {clause}", "SELECT b FROM t"];

        var value = new WireWriter();
        var code = sqlite.Open(":memory:", out var database, Sqlite3.OpenReadWrite | Sqlite3.OpenNoMutex);
        for (var i = 0; i < statements.Length && code == Sqlite3.Ok; i++)
        {
            code = Run(sqlite, database, statements[i], value);
        }

        _ = sqlite.sqlite3_close_v2(database);

        // Only an edited schema has older rows for a default that is not constant. SQLite reads them as NULL.
        _value = code switch
        {
            Sqlite3.Ok => value.ToArray(),
            SqliteErrors.Error => [(byte)SqlValueKind.Null],
            _ => _value,
        };
        return _value is null ? code : Sqlite3.Ok;
    }

    private static int Run(Sqlite3 sqlite, nint database, string sql, WireWriter result)
    {
        fixed (byte* text = Encoding.UTF8.GetBytes(sql + "\0"))
        {
            var code = sqlite.Prepare(database, text, -1, 0, out var statement, out _);
            if (code == Sqlite3.Ok && sqlite.Step(statement) == Sqlite3.Row)
            {
                result.WriteValue(sqlite, sqlite.sqlite3_column_value(statement, 0));
            }

            return code == Sqlite3.Ok ? sqlite.sqlite3_finalize(statement) : code;
        }
    }
}
