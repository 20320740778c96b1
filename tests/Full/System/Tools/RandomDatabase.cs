using DistDb.Data.Core;
using DistDb.Node.Database.Files;
using Microsoft.Data.Sqlite;

namespace DistDb.Tests.System.Tools;

/// <summary>Generates a valid SQLite file with an unusual layout, schema and values.</summary>
internal sealed class RandomDatabase
{
    private static readonly string[] _names = ["a", "select", "Größe", "x y", "it's", "q\"q", "a,b", "rowid", "_rowid_", "--", "1", ";"];

    private static readonly string[] _types =
    [
        .. "INTEGER INT REAL NUMERIC TEXT BLOB JSONB BINARY(16) UUID BOOLEAN DATETIME STRING VARCHAR(5) DECIMAL(9,2) ANY".Split(' '),
        "",
        "",
        "FLOATING POINT",
    ];

    private static readonly string[] _columnOptions =
    [
        "",
        "",
        "",
        "UNIQUE",
        "NOT NULL",
        "COLLATE NOCASE",
        "DEFAULT (random())",
        "DEFAULT 'a;''b'",
        "REFERENCES parent ON DELETE CASCADE",
    ];

    private static readonly string[] _words = ["draft", "running", "runs", "Köln", "koln", "2026", "a-b", "it's"];

    private readonly Random _random;
    private readonly SqliteConnection _connection;

    /// <summary>The values of each storage class. The last list has texts that could be taken for another class.</summary>
    private readonly object[][] _values;

    private RandomDatabase(int seed, SqliteConnection connection)
    {
        (_random, _connection) = (new(seed), connection);
        _values =
        [
            [.. TestValues.Integers.Where(value => value != long.MaxValue).Cast<object>()],
            [.. TestValues.Reals.Cast<object>()],
            [.. TestValues.Texts.Where(text => text.Length < 1000)],
            [.. TestValues.Blobs, new byte[] { 0x4c, 0x17, 0x61, 0x13, 0x31 }, Convert.FromBase64String("1234")],
            ["test", "AP8=", "5", "2.5", "1e3\0"],
        ];
    }

    /// <summary>Creates the file. The same seed gives the same content.</summary>
    public static void Write(string path, int seed)
    {
        // Only the name of a copy can ask for reserved bytes.
        using var connection = PlainSqlite.Open("file::memory:");
        var database = new RandomDatabase(seed, connection);
        database.Fill();
        PlainSqlite.Run(connection, "VACUUM INTO $file", $"{PlainSqlite.UriOf(path)}?reserve={database.Any(0, 0, 12, 32)}");
    }

    private void Fill()
    {
        Run($"PRAGMA page_size = {Any(512, 4096, 65536)}; PRAGMA auto_vacuum = {Any(0, 1, 2)}");
        Run($"PRAGMA user_version = {Any(0, 7, -1)}; PRAGMA application_id = {Any(0, int.MaxValue)}");
        Run("CREATE TABLE parent (id INTEGER PRIMARY KEY); INSERT INTO parent VALUES (1), (42)");
        for (var i = 0; i < 4; i++)
        {
            AddTable($"{Any(_names)}{i}");
        }

        for (var i = _random.Next(3); i > 0; i--)
        {
            AddFullText($"{Any(_names)}_search{i}");
        }

        Run(Any("", "ANALYZE"));
    }

    private void AddTable(string name)
    {
        var table = SqlName.Quote(name);
        var isStrict = _random.Next(5) == 0;
        var columns = _names.OrderBy(_ => _random.Next()).Take(_random.Next(1, 6)).Select(SqlName.Quote).ToList();
        var definitions = columns.ConvertAll(column =>
            $"{column} {(isStrict ? Any("ANY", "ANY", "TEXT") : Any(_types))} {Any(_columnOptions)}"
        );
        var (key, options) = Any<(string, string[])>(
            ("", []),
            ("", []),
            (", id INTEGER PRIMARY KEY AUTOINCREMENT", []),
            ($", PRIMARY KEY ({columns[0]} DESC)", ["WITHOUT ROWID"])
        );

        // Whether a numeric column stores these two numbers as integers depends on the version of SQLite, and on the literal.
        var type = $"iif({columns[0]} IN (0, {long.MinValue}), 'number', typeof({columns[0]}))";
        var generated = Any("", "", $", computed TEXT AS ({type}) {Any("STORED", "VIRTUAL")}");
        var suffix = string.Join(", ", isStrict ? [.. options, "STRICT"] : options);
        Run($"CREATE TABLE {table} ({string.Join(", ", definitions)}{generated}{key}) {suffix}");

        // Most real columns have values of one class.
        var sources = columns.ConvertAll(_ => _random.Next(4) == 0 ? [.. Any(_values), .. Any(_values)] : Any(_values));
        for (var i = Any(0, 1, 3, 30); i > 0; i--)
        {
            var values = sources.Select(source => _random.Next(8) == 0 ? DBNull.Value : Any(source)).ToArray();
            var places = values.Select(
                (value, n) => value is byte[] && (isStrict || _random.Next(40) == 0) ? $"CAST(?{n + 1} AS TEXT)" : $"?{n + 1}"
            );
            Run($"INSERT OR IGNORE INTO {table} ({string.Join(", ", columns)}) VALUES ({string.Join(", ", places)})", values);
        }

        var other = SqlName.Quote($"{name} other");
        Run(
            Any(
                $"DELETE FROM {table} WHERE length({columns[0]}) % 3 = 1",
                $"ALTER TABLE {table} ADD COLUMN later {(isStrict ? "ANY" : Any(_types))} DEFAULT {Any("5", "'5'", "x'00'", "-1.5")}",
                $"CREATE INDEX {other} ON {table} (typeof({columns[0]}), {columns[^1]} DESC) WHERE {columns[0]} IS NOT NULL",
                $"CREATE VIEW {other} AS SELECT * FROM {table} -- a note",
                $"CREATE TRIGGER {other} AFTER INSERT ON {table} BEGIN DELETE FROM parent; END"
            )
        );
    }

    /// <summary>The application fills an index with external content itself, so the index may differ from that content.</summary>
    private void AddFullText(string name)
    {
        var (index, table, view) = (SqlName.Quote(name), SqlName.Quote($"{name} post"), SqlName.Quote($"{name} view"));
        Run($"CREATE TABLE {table} (id INTEGER PRIMARY KEY, body); CREATE VIEW {view} AS SELECT id AS rowid, body FROM {table}");
        var module = Any(
            $"fts5(body, content={table}, tokenize=porter)",
            $"fts5(body, extra, content={table}, content_rowid=id)",
            $"fts5(body, content={view}, columnsize=0, detail=none)",
            "fts5(body, content='', prefix=2)",
            "fts5(body, tokenize=trigram)",
            $"fts4(body, content={table}, matchinfo=fts3)",
            $"fts4(content={view})",
            "fts4(body, content='', order=desc)",
            "fts3(body)"
        );
        Run($"CREATE VIRTUAL TABLE {index} USING {module}");
        var key = module.StartsWith("fts5", StringComparison.Ordinal) ? "rowid" : "docid";
        for (var id = 1; id <= 20; id++)
        {
            var text = $"{Any(_words)} {Any(_words)}";
            Run(_random.Next(8) == 0 ? "" : $"INSERT INTO {table} VALUES ({id}, ?1)", text);
            Run(_random.Next(8) == 0 ? "" : $"INSERT INTO {index} ({key}, body) VALUES ({id}, ?1)", Any(text, text, Any(_words)));
        }
    }

    private T Any<T>(params T[] choices) => choices[_random.Next(choices.Length)];

    private void Run(string sql, params object[] values)
    {
        using var command = _connection.CreateCommand();
        command.CommandText = sql;
        command.Parameters.AddRange(values.Select((value, i) => new SqliteParameter($"?{i + 1}", value)));
        command.ExecuteNonQuery();
    }
}
