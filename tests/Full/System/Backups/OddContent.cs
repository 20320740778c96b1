using System.Text.Json;
using DistDb.Data.Core;
using DistDb.Node.Database.Files;
using DistDb.Tests.Support;
using Microsoft.Data.Sqlite;

namespace DistDb.Tests.System.Backups;

/// <summary>Content that clients can create, although it is invalid or could not be created again in one step.</summary>
internal static class OddContent
{
    /// <summary>Each step is one transaction, with <c>&amp;&amp;</c> between its statements. Names are unique across all scripts.</summary>
    public static IReadOnlyDictionary<string, string[]> Scripts { get; } =
        new Dictionary<string, string[]>
        {
            ["parent key is not unique"] = ["CREATE TABLE p(code)", "CREATE TABLE ch(code REFERENCES p(code))"],
            ["parent is a view"] = ["CREATE VIEW pv AS SELECT 1 AS a", "CREATE TABLE cv(a REFERENCES pv(a), b REFERENCES pv)"],
            ["parent is missing"] = ["CREATE TABLE cm(a REFERENCES gone)", "PRAGMA foreign_keys = OFF && INSERT INTO cm VALUES (1)"],
            ["parent row is missing"] =
            [
                "CREATE TABLE pr(id INTEGER PRIMARY KEY) && CREATE TABLE cr(a PRIMARY KEY REFERENCES pr) WITHOUT ROWID",
                "PRAGMA foreign_keys = OFF && INSERT INTO cr VALUES (random())",
            ],
            ["CHECK fails for the stored row"] =
            [
                "CREATE TABLE j(a, CHECK (json_array(a) = '[[1]]'))",
                "INSERT INTO j VALUES (json('[1]'))",
            ],
            ["CHECK is random"] = ["CREATE TABLE r(a CHECK (a OR random() > 0))", "INSERT OR IGNORE INTO r VALUES (0), (0), (0), (0), (0)"],
            ["generated column fails"] = ["CREATE TABLE g AS SELECT '{' AS a", "ALTER TABLE g ADD COLUMN b TEXT AS (json(a))"],
            ["generated column has an unknown function"] =
            [
                "CREATE TABLE u AS SELECT 1 AS a",
                "ALTER TABLE u ADD COLUMN b INT AS (nosuch(a))",
            ],
            ["names with a schema"] =
            [
                "CREATE TABLE m(a CHECK (main.m.a > 0)) && CREATE VIEW mv AS SELECT * FROM main.m",
                "CREATE TRIGGER mt AFTER INSERT ON main.m BEGIN SELECT * FROM main.m; END",
                "INSERT INTO m VALUES (1)",
            ],
            ["view and trigger on a dropped table"] =
            [
                "CREATE TABLE d(a) && CREATE VIEW dv AS SELECT * FROM d",
                "CREATE TRIGGER dt INSTEAD OF UPDATE OF a ON dv BEGIN DELETE FROM d; END",
                "DROP TABLE d",
            ],
            ["view and trigger that were created before their table"] =
            [
                "CREATE VIEW ev AS SELECT a REGEXP 'x' FROM late",
                "CREATE TABLE e(a) && CREATE TRIGGER et AFTER INSERT ON e BEGIN SELECT a REGEXP 'x' FROM late; END",
                "CREATE TABLE late(a)",
            ],
            ["full text of a dropped table"] =
            [
                "CREATE TABLE text1 AS SELECT 'word' AS a && CREATE VIRTUAL TABLE fa USING fts4(content=text1)",
                "INSERT INTO fa(fa) VALUES ('rebuild')",
                "DROP TABLE text1",
            ],
            ["full text that differs from its content"] =
            [
                "CREATE TABLE text3(j, a AS (j ->> 'a')) && INSERT INTO text3 VALUES (json_object('a', 'Running'))",
                "CREATE VIRTUAL TABLE stems USING fts5(a, content=text3) && INSERT INTO stems(rowid, a) VALUES (1, 'run')",
            ],
            ["full text of a view"] =
            [
                "CREATE VIEW text2 AS SELECT 1 AS rowid, 'word' AS a",
                "CREATE VIRTUAL TABLE fb USING fts4(content=text2)",
            ],
            ["full text of tables with similar names"] =
            [
                "CREATE TABLE fc_source(a) && CREATE VIRTUAL TABLE fc USING fts4(content=fc_source)",
                "CREATE TABLE fd_content(a) && CREATE VIRTUAL TABLE fd USING fts5(a, content=fd_content)",
            ],
            ["full text with a late shadow table"] = ["CREATE VIRTUAL TABLE fe USING fts3(a)", "INSERT INTO fe(fe) VALUES ('automerge=2')"],
            ["other virtual tables"] =
            [
                "CREATE VIRTUAL TABLE ff USING fts5(a) && CREATE VIRTUAL TABLE words USING fts5vocab(ff, row)",
                "INSERT INTO ff VALUES ('word')",
                "ALTER TABLE ff RENAME TO \"f g\"",
                "CREATE VIRTUAL TABLE box USING rtree(i, a, b) && INSERT INTO box VALUES (1, 2, 3)",
                "CREATE VIRTUAL TABLE aux USING fts4aux(gone) && CREATE VIRTUAL TABLE tokens USING fts3tokenize(porter)",
                "CREATE VIRTUAL TABLE bare USING fts5(a, content='', contentless_delete=1) && INSERT INTO bare VALUES ('word')",
            ],
            ["functions of an extension"] =
            [
                "CREATE TABLE x(a CHECK (a < steady()), b INT AS (a + steady())) && CREATE INDEX xi ON x(a * steady())",
                "INSERT INTO x VALUES (1), (2)",
            ],
            ["collation of an extension"] = ["CREATE TABLE y(a TEXT COLLATE backwards UNIQUE)", "INSERT INTO y VALUES ('a'), ('c'), ('b')"],
            ["table of an extension"] = ["CREATE VIRTUAL TABLE z USING tally", "INSERT INTO z VALUES (1), (2)", "INSERT INTO z VALUES (3)"],
            ["odd names"] =
            [
                "CREATE TABLE \"\"(\"\" PRIMARY KEY, s AS (\"\" || 'x') STORED) && INSERT INTO \"\" VALUES (1)",
                "CREATE TABLE \"a\n'\"\"b\"(rowid, _rowid_, oid) && CREATE TABLE scratch(a) && CREATE TABLE source(a)",
                "CREATE TABLE pragma_foreign_key_check(a) && CREATE TABLE pragma_index_xinfo(a)",
            ],
        };

    /// <summary>Compiles the extensions that the scripts need.</summary>
    public static Task CompileExtensionsAsync(string folder) =>
        Task.WhenAll(TestExtension.CompileAsync(folder), TestModule.CompileAsync(folder));

    /// <summary>Executes a step, which must succeed.</summary>
    public static async Task RunAsync(ProcessNode node, string database, string step)
    {
        var transaction = step.Split(" && ").Select(query => new { query });
        var answer = await node.PostAsync(
            JsonSerializer.Serialize(
                new
                {
                    command = "exec",
                    database,
                    transaction,
                }
            )
        );
        answer.IsOk.Should().BeTrue("{0}: {1}", step, answer.Text);
    }

    /// <summary>The definitions and stored values of a database. Nothing is computed, because expressions and modules may fail.</summary>
    public static async Task<List<string>> ReadAsync(ProcessNode node, string database)
    {
        // After a read, the node's file has all writes that it has answered.
        (
            await node.PostAsync(
                JsonSerializer.Serialize(
                    new
                    {
                        command = "query",
                        database,
                        query = "SELECT 1",
                    }
                )
            )
        ).IsOk.Should().BeTrue();
        using var connection = PlainSqlite.Open(node.PathOf(database), SqliteOpenMode.ReadOnly);
        const string Objects = "FROM sqlite_master WHERE sql IS NOT NULL AND substr(name, 1, 8) <> '_distdb_'";

        // A restore changes the quotes in the definitions of renamed shadow tables.
        var lines = PlainSqlite.Texts(connection, $"SELECT replace(sql, char(39), char(34)) {Objects} ORDER BY name");
        foreach (var table in PlainSqlite.Texts(connection, $"SELECT name {Objects} AND type = 'table' AND rootpage <> 0 ORDER BY name"))
        {
            var name = SqlName.Quote(table);
            var values = PlainSqlite.Read(connection, $"PRAGMA table_info({name})", row => $"quote({SqlName.Quote(row.GetString(1))})");
            var rows = PlainSqlite.Texts(connection, $"SELECT concat_ws(', ', {string.Join(", ", values)}) FROM {name} NOT INDEXED");
            lines.AddRange(rows.Select(row => $"{table}: {row}"));
        }

        return lines;
    }
}
