using System.Globalization;

namespace DistDb.Tests.Support.Sql;

/// <summary>
/// Generates statements that create tables, indexes, triggers and views up to SQLite's limits, and then write to them. Deterministic for a
/// given seed.
/// </summary>
internal sealed class RandomSchema
{
    private const int ColumnCountMax = 2000;
    private const int ExpressionDepthMax = 1000;

    private static readonly string[] _types =
    [
        "",
        " INTEGER",
        " TEXT",
        " REAL",
        " BLOB",
        " NUMERIC(10, 2)",
        " VARCHAR(30)",
        " \"odd type\"",
    ];

    private static readonly string[] _names =
    [
        "rowid",
        "oid",
        "select",
        "a b",
        "\"quoted\"",
        "new",
        "old",
        "excluded",
        "Ü",
        "x'y",
        "[z]",
        "main",
        "sqlite",
    ];

    private readonly Random _random;
    private readonly List<string> _statements = [];
    private readonly List<string> _tables = [];

    private RandomSchema(int seed) => _random = new(seed);

    public static IReadOnlyList<string> Create(int seed)
    {
        var schema = new RandomSchema(seed);
        var tables = schema._random.Next(1, 4);
        for (var i = 0; i < tables; i++)
        {
            schema.AddTable(i);
        }

        schema.AddView();
        return schema._statements;
    }

    private static string Quote(string name) => $"\"{name.Replace("\"", "\"\"", StringComparison.Ordinal)}\"";

    private bool Chance(int percent) => _random.Next(100) < percent;

    private T Pick<T>(IReadOnlyList<T> items) => items[_random.Next(items.Count)];

    private void AddTable(int number)
    {
        var name =
            Chance(20) ? $"{Pick(_names)} {number}"
            : Chance(10) ? new string('t', 3000) + number
            : $"t{number}";
        var table = Quote(name);
        var count = Pick([1, 2, 5, 30, ColumnCountMax - 1, ColumnCountMax]);
        List<string> columns =
        [
            .. Enumerable
                .Range(0, count)
                .Select(i =>
                    Quote(
                        i < 3 && Chance(30) ? Pick(_names) + i
                        : Chance(1) ? new string('c', 500) + i
                        : string.Create(CultureInfo.InvariantCulture, $"c{i}")
                    )
                ),
        ];
        if (count > 10 && Chance(40))
        {
            // Hide all names of the rowid.
            (columns[^3], columns[^2], columns[^1]) = ("rowid", "_rowid_", "oid");
        }

        var key = _random.Next(6);
        var definitions = columns.Select((c, i) => Define(columns, c, i, key)).ToList();
        if (key == 3)
        {
            definitions.Add($"PRIMARY KEY({string.Join(", ", columns.Take(Pick([1, 2, ColumnCountMax])))})");
        }

        var isWithoutRowid = key is 2 or 3 && Chance(60);
        _statements.Add($"CREATE TABLE {table}({string.Join(", ", definitions)}){(isWithoutRowid ? " WITHOUT ROWID" : "")}");
        _tables.Add(table);
        AddIndexes(number, table, columns);
        AddTriggers(number, table, columns.Count);
        AddRows(table, columns);
        if (Chance(40))
        {
            _statements.Add($"ALTER TABLE {table} ADD COLUMN added{Pick(_types)} DEFAULT 7");
            _statements.Add($"ALTER TABLE {table} RENAME COLUMN {columns[^1]} TO \"renamed column\"");
            _statements.Add($"ALTER TABLE {table} DROP COLUMN {columns[0]}");
            AddRows(table, ["added"]);
        }

        if (Chance(30))
        {
            _statements.Add($"CREATE TABLE copy{number} AS SELECT * FROM {table}");
        }
    }

    private string Define(List<string> columns, string column, int position, int key)
    {
        const string Default = " DEFAULT (abs(random() % 1000))";
        return position switch
        {
            0 when key == 0 => $"{column} INTEGER PRIMARY KEY",
            0 when key == 1 => $"{column} INTEGER PRIMARY KEY AUTOINCREMENT",
            0 when key == 2 => $"{column} TEXT PRIMARY KEY{Default}",
            0 => column + Pick(_types) + Default,
            _ when Chance(3) => $"{column}{Pick(_types)} AS ({columns[0]} + {position}){(Chance(50) ? " STORED" : "")}",
            _ when Chance(1) => $"{column} CHECK ({Deep(column)} IS NOT 5)",
            _ when Chance(1) => $"{column} UNIQUE",
            _ => column + Pick(_types) + (Chance(10) ? " NOT NULL" + Default : "") + (Chance(5) ? " COLLATE NOCASE" : ""),
        };
    }

    /// <summary>An expression close to the maximum depth.</summary>
    private string Deep(string column)
    {
        var depth = Chance(10) ? ExpressionDepthMax - 20 : 3;
        return column + string.Concat(Enumerable.Repeat(" + 0", depth));
    }

    private void AddIndexes(int number, string table, List<string> columns)
    {
        var count = Pick([0, 1, 3, columns.Count < 100 ? 70 : 5]);
        for (var i = 0; i < count; i++)
        {
            var indexed = columns.Take(i == 0 ? ColumnCountMax : Pick([1, 2])).Select(c => c + (Chance(30) ? " DESC" : ""));
            _statements.Add(
                (i % 4) switch
                {
                    0 => $"CREATE INDEX i{number}_{i} ON {table}({string.Join(", ", indexed)})",
                    1 => $"CREATE INDEX i{number}_{i} ON {table}({columns[0]}) WHERE {Deep(columns[0])} > 0",
                    2 => $"CREATE INDEX i{number}_{i} ON {table}({Deep(columns[0])})",
                    _ => $"CREATE INDEX i{number}_{i} ON {table}({columns[^1]} COLLATE NOCASE)",
                }
            );
        }
    }

    private void AddTriggers(int number, string table, int columnCount)
    {
        var count = Pick([0, 1, columnCount < 100 ? 40 : 2]);
        for (var i = 0; i < count; i++)
        {
            _statements.Add(
                $"CREATE TRIGGER g{number}_{i} {Pick(["BEFORE", "AFTER"])} {Pick(["INSERT", "UPDATE", "DELETE"])} "
                    + $"ON {table} WHEN {Pick(["1", "0", "random() IS NOT NULL"])} BEGIN SELECT 1; "
                    + $"UPDATE {Pick(_tables)} SET rowid = rowid WHERE 0; END"
            );
        }
    }

    private void AddRows(string table, List<string> columns)
    {
        _statements.Add($"INSERT INTO {table} DEFAULT VALUES");
        _statements.Add($"INSERT OR IGNORE INTO {table}({columns[0]}) VALUES (1), ('text'), (x'00ff'), (2.5)");
        _statements.Add(
            $"INSERT OR IGNORE INTO {table}({columns[^1]}) VALUES "
                + $"({Pick(["zeroblob(300000)", "hex(zeroblob(100000))", "9223372036854775807", "-0.0", "'nul' || char(0) || 'inside'"])})"
        );
        _statements.Add($"UPDATE OR IGNORE {table} SET {columns[^1]} = {columns[0]}");
        _statements.Add($"DELETE FROM {table} WHERE {columns[0]} = 1");
    }

    private void AddView()
    {
        _statements.Add($"CREATE VIEW v AS SELECT * FROM {string.Join(", ", _tables)}");
        _statements.Add(
            "CREATE VIRTUAL TABLE f USING fts5(" + string.Join(", ", Enumerable.Range(0, Pick([1, 50])).Select(i => $"c{i}")) + ")"
        );
        _statements.Add("INSERT INTO f(c0) VALUES ('some text')");
    }
}
