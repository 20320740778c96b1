using DistDb.Node.Engine;
using static DistDb.Tests.Support.Sql.SqlStep;

namespace DistDb.Tests.Support.Sql;

/// <summary>
/// SQLite's features, from the list of its statements (https://sqlite.org/lang.html) and the documentation of its features and extensions.
/// </summary>
internal static class SqlFeatures
{
    private const string Hundred = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 100)";

    private static readonly SqlFeature[] _all =
    [
        // Statements.
        new(
            "ALTER TABLE ADD COLUMN",
            "SELECT *, g FROM t",
            "CREATE TABLE t(a PRIMARY KEY)",
            "INSERT INTO t VALUES (1)",
            "ALTER TABLE t ADD COLUMN b TEXT NOT NULL DEFAULT 'x' COLLATE NOCASE",
            "ALTER TABLE t ADD c REFERENCES t(a)",
            "ALTER TABLE t ADD g AS (a + 1) VIRTUAL",
            Failing("ALTER TABLE t ADD COLUMN s AS (a) STORED"),
            Failing("ALTER TABLE t ADD COLUMN n NOT NULL"),
            Failing("ALTER TABLE t ADD COLUMN u UNIQUE"),
            "INSERT INTO t(a, b) VALUES (2, 'y')"
        ),
        new(
            "ALTER TABLE ADD and DROP CONSTRAINT, ALTER COLUMN",
            "SELECT sql, (SELECT group_concat(a) FROM t) FROM sqlite_schema WHERE name = 't'",
            "CREATE TABLE t(a, b)",
            "INSERT INTO t VALUES (1, NULL)",
            "ALTER TABLE t ADD CONSTRAINT positive CHECK (a > 0)",
            Failing("INSERT INTO t VALUES (0, 1)"),
            Failing("ALTER TABLE t ADD CHECK (a > 1)"),
            Failing("ALTER TABLE t ALTER COLUMN b SET NOT NULL"),
            "ALTER TABLE t ALTER a SET NOT NULL",
            Failing("INSERT INTO t VALUES (NULL, 1)"),
            "ALTER TABLE t DROP CONSTRAINT positive",
            "INSERT INTO t VALUES (0, 1)",
            "ALTER TABLE t ALTER COLUMN a DROP NOT NULL",
            "INSERT INTO t VALUES (NULL, 1)"
        )
        {
            Since = new(3, 53),
        },
        new(
            "ALTER TABLE DROP COLUMN",
            "SELECT * FROM t",
            "CREATE TABLE t(a PRIMARY KEY, b, c)",
            "INSERT INTO t VALUES (1, 2, 3)",
            "ALTER TABLE t DROP COLUMN b",
            Failing("ALTER TABLE t DROP COLUMN a"),
            Failing("ALTER TABLE t DROP COLUMN nosuch")
        ),
        new(
            "ALTER TABLE RENAME COLUMN",
            "SELECT sql FROM sqlite_schema WHERE tbl_name <> '' AND name IN ('t', 'v', 'g', 'i')",
            "CREATE TABLE t(a, b)",
            "CREATE INDEX i ON t(a) WHERE a > 1",
            "CREATE VIEW v AS SELECT a FROM t",
            "CREATE TRIGGER g AFTER INSERT ON t BEGIN UPDATE t SET b = new.a; END",
            "ALTER TABLE t RENAME COLUMN a TO \"x y\"",
            "ALTER TABLE t RENAME b TO c",
            "INSERT INTO t VALUES (1, 2)",
            Failing("ALTER TABLE t RENAME COLUMN c TO \"X Y\"")
        ),
        new(
            "ALTER TABLE RENAME TO",
            "SELECT sql FROM sqlite_schema WHERE name IN ('u', 'child', 'v') UNION ALL SELECT a FROM v",
            "CREATE TABLE t(a INTEGER PRIMARY KEY)",
            "CREATE TABLE child(t REFERENCES t)",
            "CREATE VIEW v AS SELECT a FROM t",
            "INSERT INTO t VALUES (7)",
            "ALTER TABLE t RENAME TO u",
            "INSERT INTO child VALUES (7)",
            Failing("INSERT INTO child VALUES (8)"),
            Failing("ALTER TABLE u RENAME TO child")
        ),
        new(
            "ALTER TABLE RENAME TO of a full-text table",
            "SELECT rowid, body FROM g WHERE g MATCH 'one'",
            "CREATE VIRTUAL TABLE f USING fts5(body)",
            "INSERT INTO f VALUES ('one')",
            "ALTER TABLE f RENAME TO g",
            "INSERT INTO g VALUES ('one two')"
        ),
        new(
            "ANALYZE",
            "SELECT * FROM sqlite_stat1 WHERE substr(tbl, 1, 1) <> '_' ORDER BY 1, 2",
            "CREATE TABLE t(a, b)",
            "CREATE INDEX i ON t(a)",
            "CREATE INDEX j ON t(a, b)",
            $"INSERT INTO t {Hundred} SELECT n % 5, n FROM c",
            "ANALYZE t",
            "ANALYZE i",
            "ANALYZE",
            "ANALYZE main",
            "DROP INDEX j"
        ),
        new(
            "CREATE INDEX",
            "SELECT a FROM t INDEXED BY i WHERE b = 5 ORDER BY a",
            "CREATE TABLE t(a, b)",
            $"INSERT INTO t {Hundred} SELECT n, n % 10 FROM c",
            "CREATE INDEX i ON t(b, a DESC)",
            "CREATE INDEX IF NOT EXISTS i ON t(a)",
            "CREATE UNIQUE INDEX u ON t(a COLLATE NOCASE)",
            Failing("CREATE UNIQUE INDEX w ON t(b)"),
            Failing("INSERT INTO t VALUES (5, 5)"),
            "DROP INDEX u",
            "DROP INDEX IF EXISTS u",
            Failing("DROP INDEX u"),
            "INSERT INTO t VALUES (5, 5)"
        ),
        new(
            "CREATE INDEX, partial",
            "SELECT count(*) FROM t WHERE done = 0 AND id > 3",
            "CREATE TABLE t(id, done)",
            "CREATE UNIQUE INDEX open ON t(id) WHERE done = 0",
            "INSERT INTO t VALUES (4, 0), (4, 1), (4, 1)",
            Failing("INSERT INTO t VALUES (4, 0)")
        ),
        new(
            "CREATE INDEX on expressions",
            "SELECT a FROM t WHERE lower(a) = 'abc' OR abs(b) = 3",
            "CREATE TABLE t(a, b)",
            "CREATE INDEX i ON t(lower(a), abs(b))",
            "CREATE UNIQUE INDEX j ON t(json_extract(b, '$'))",
            "INSERT INTO t VALUES ('ABC', 1), ('x', -3)",
            Failing("INSERT INTO t VALUES ('y', 1)"),
            Failing("CREATE INDEX k ON t(random())"),
            Failing("CREATE INDEX k ON t(a + (SELECT 1))")
        ),
        new(
            "CREATE TABLE",
            "SELECT *, typeof(r) FROM t",
            "CREATE TABLE IF NOT EXISTS t(i INTEGER, r REAL DEFAULT 1, n NUMERIC DEFAULT ('3' + 4), b BLOB DEFAULT "
                + "x'00ff', t TEXT DEFAULT NULL CHECK (length(t) < 5), UNIQUE(i, t) ON CONFLICT IGNORE)",
            "INSERT INTO t DEFAULT VALUES",
            "INSERT INTO t(i, t) VALUES ('12', 34), ('12', 34)",
            Failing("INSERT INTO t(t) VALUES ('12345')"),
            Failing("CREATE TABLE t(a)"),
            Failing("CREATE TABLE sqlite_mine(a)"),
            "CREATE TABLE IF NOT EXISTS t(a)"
        ),
        new(
            "CREATE TABLE AS SELECT",
            "SELECT sql, (SELECT group_concat(m) FROM u) FROM sqlite_schema WHERE name = 'u'",
            "CREATE TABLE t(a, b)",
            "INSERT INTO t VALUES (3, 1), (4, 1)",
            "CREATE TABLE u AS SELECT b, sum(a) AS m FROM t GROUP BY b"
        ),
        new(
            "CREATE TRIGGER",
            "SELECT * FROM seen",
            "CREATE TABLE t(a INTEGER PRIMARY KEY, b)",
            "CREATE TABLE seen(what, x, y)",
            "CREATE TRIGGER IF NOT EXISTS bi BEFORE INSERT ON t BEGIN INSERT INTO seen VALUES ('bi', new.a, new.b); END",
            "CREATE TRIGGER ai AFTER INSERT ON t WHEN new.b > 1 BEGIN INSERT INTO seen VALUES ('ai', new.a, new.b); END",
            "CREATE TRIGGER au AFTER UPDATE OF b ON t FOR EACH ROW BEGIN INSERT INTO seen VALUES ('au', old.b, new.b); END",
            "CREATE TRIGGER ad AFTER DELETE ON t BEGIN INSERT INTO seen VALUES ('ad', old.a, old.b); SELECT "
                + "RAISE(ABORT, 'no') WHERE old.a = 9; END",
            "INSERT INTO t VALUES (1, 1), (2, 2), (9, 9)",
            "UPDATE t SET b = b + 1",
            "UPDATE t SET a = 5 WHERE a = 1",
            Failing("DELETE FROM t"),
            "DELETE FROM t WHERE a < 9",
            "DROP TRIGGER ai",
            Failing("DROP TRIGGER ai"),
            "INSERT INTO t VALUES (3, 3)",
            "INSERT OR REPLACE INTO t VALUES (3, 4)"
        ),
        new(
            "CREATE TRIGGER INSTEAD OF",
            "SELECT * FROM t",
            "CREATE TABLE t(a INTEGER PRIMARY KEY, b)",
            "CREATE VIEW v(x, y) AS SELECT a, b FROM t",
            "CREATE TRIGGER vi INSTEAD OF INSERT ON v BEGIN INSERT INTO t VALUES (new.x, upper(new.y)); END",
            "CREATE TRIGGER vu INSTEAD OF UPDATE ON v BEGIN UPDATE t SET b = new.y || old.y WHERE a = old.x; END",
            "CREATE TRIGGER vd INSTEAD OF DELETE ON v BEGIN DELETE FROM t WHERE a = old.x; END",
            "INSERT INTO v VALUES (1, 'a'), (2, 'b'), (3, 'c')",
            "UPDATE v SET y = 'z' WHERE x > 1",
            "DELETE FROM v WHERE x = 3"
        ),
        new(
            "CREATE TRIGGER that fires itself",
            "SELECT count(*), max(a) FROM t",
            "CREATE TABLE t(a)",
            "CREATE TABLE other(a)",
            "CREATE TRIGGER g AFTER INSERT ON t WHEN new.a < 10 BEGIN INSERT INTO t VALUES (new.a + 1); INSERT "
                + "INTO other VALUES (new.a); END",
            "CREATE TRIGGER h AFTER INSERT ON other WHEN new.a < 5 BEGIN INSERT INTO t VALUES (new.a + 20); END",
            "INSERT INTO t VALUES (1)"
        ),
        new(
            "RAISE",
            "SELECT * FROM t",
            "CREATE TABLE t(a)",
            "CREATE TRIGGER g BEFORE INSERT ON t BEGIN SELECT CASE new.a WHEN 1 THEN RAISE(IGNORE) WHEN 2 THEN "
                + "RAISE(ABORT, 'abort') WHEN 3 THEN RAISE(FAIL, 'fail') WHEN 4 THEN RAISE(ROLLBACK, 'rollback') END; END",
            "INSERT INTO t VALUES (0), (1), (5)",
            Failing("INSERT INTO t VALUES (2)"),
            Failing("INSERT INTO t VALUES (3)"),
            Failing("INSERT INTO t VALUES (4)"),
            "INSERT INTO t VALUES (6)"
        ),
        new(
            "CREATE VIEW",
            "SELECT * FROM v UNION ALL SELECT * FROM w",
            "CREATE TABLE t(a, b)",
            "CREATE VIEW v AS SELECT a, b FROM t WHERE b > 1",
            "CREATE VIEW IF NOT EXISTS w(p, q) AS WITH x AS (SELECT * FROM v) SELECT count(*), sum(a) FROM x",
            "INSERT INTO t VALUES (1, 1), (2, 2), (3, 3)",
            Failing("INSERT INTO v VALUES (1, 1)"),
            "CREATE VIEW z AS SELECT 1",
            "DROP VIEW z",
            "DROP VIEW IF EXISTS z",
            Failing("DROP TABLE v")
        ),
        new(
            "DELETE",
            "SELECT * FROM t",
            "CREATE TABLE t(a, b)",
            $"INSERT INTO t {Hundred} SELECT n, n % 7 FROM c",
            "DELETE FROM t WHERE b IN (SELECT b FROM t GROUP BY b HAVING b > 1)",
            "DELETE FROM t AS x WHERE x.a > 50",
            "WITH y AS (SELECT max(a) AS m FROM t) DELETE FROM t WHERE a = (SELECT m FROM y)",
            "CREATE TABLE u(a)",
            "DELETE FROM u"
        ),
        new(
            "DELETE and UPDATE of the first rows",
            "SELECT * FROM t",
            "CREATE TABLE t(a)",
            $"INSERT INTO t {Hundred} SELECT n FROM c",
            "DELETE FROM t WHERE rowid IN (SELECT rowid FROM t ORDER BY a DESC LIMIT 90)",
            "UPDATE t SET a = -a WHERE rowid IN (SELECT rowid FROM t ORDER BY a LIMIT 2 OFFSET 3)"
        ),
        new(
            "DROP TABLE",
            "SELECT count(*) FROM sqlite_schema WHERE substr(tbl_name, 1, 1) <> '_' AND name NOT LIKE 'sqlite~_%' ESCAPE '~'",
            "CREATE TABLE t(a INTEGER PRIMARY KEY AUTOINCREMENT)",
            "CREATE TABLE c(t REFERENCES t ON DELETE RESTRICT)",
            "INSERT INTO t VALUES (1)",
            "INSERT INTO c VALUES (1)",
            Failing("DROP TABLE t"),
            "DELETE FROM c",
            "DROP TABLE t",
            "DROP TABLE IF EXISTS t",
            Failing("DROP TABLE t"),
            "CREATE VIRTUAL TABLE f USING fts5(a)",
            "DROP TABLE f"
        ),
        new("EXPLAIN", "EXPLAIN QUERY PLAN SELECT * FROM t WHERE a = 1", "CREATE TABLE t(a)", "CREATE INDEX i ON t(a)"),
        new(
            "INSERT",
            "SELECT * FROM t",
            "CREATE TABLE t(a INTEGER PRIMARY KEY, b UNIQUE, c DEFAULT 'd')",
            "INSERT INTO t(b) VALUES (1), (2)",
            "INSERT INTO t SELECT a + 10, b + 10, c FROM t",
            "INSERT INTO t AS x (b, a) VALUES (5, 5)",
            "INSERT INTO t DEFAULT VALUES",
            "INSERT OR IGNORE INTO t(b) VALUES (1), (3)",
            "INSERT OR REPLACE INTO t(b, c) VALUES (1, 'replaced')",
            Failing("INSERT OR ABORT INTO t(b) VALUES (8), (3)"),
            Failing("INSERT OR ROLLBACK INTO t(b) VALUES (8), (3)"),
            Failing("INSERT INTO t(nosuch) VALUES (1)"),
            "WITH x(n) AS (VALUES (77)) INSERT INTO t(b) SELECT n FROM x"
        ),
        new(
            "INSERT ON CONFLICT (upsert)",
            "SELECT * FROM t",
            "CREATE TABLE t(k PRIMARY KEY, n, u UNIQUE)",
            "INSERT INTO t VALUES ('a', 1, 1), ('b', 2, 2)",
            "INSERT INTO t VALUES ('a', 5, 9) ON CONFLICT(k) DO UPDATE SET n = t.n + excluded.n WHERE excluded.n > 1",
            "INSERT INTO t VALUES ('z', 5, 2) ON CONFLICT(k) DO NOTHING ON CONFLICT(u) DO UPDATE SET n = 100",
            "INSERT INTO t VALUES ('b', 0, 0) ON CONFLICT DO NOTHING",
            "INSERT INTO t SELECT 'a', 1, 7 WHERE true ON CONFLICT DO UPDATE SET u = excluded.u"
        ),
        new(
            "REPLACE",
            "SELECT * FROM t",
            "CREATE TABLE t(a INTEGER PRIMARY KEY, b UNIQUE)",
            "INSERT INTO t VALUES (1, 1), (2, 2), (3, 3)",
            "REPLACE INTO t VALUES (1, 3)",
            "REPLACE INTO t(b) SELECT b FROM t WHERE b = 2"
        ),
        new(
            "RETURNING",
            "SELECT * FROM t",
            "CREATE TABLE t(a INTEGER PRIMARY KEY, b)",
            "INSERT INTO t(b) VALUES (1), (2), (3) RETURNING a, b * 2 AS c",
            "UPDATE t SET b = b + 1 WHERE a > 1 RETURNING *",
            "DELETE FROM t WHERE a = 1 RETURNING a AS gone",
            "INSERT INTO t VALUES (2, 0) ON CONFLICT DO UPDATE SET b = 50 RETURNING b, (SELECT count(*) FROM t)"
        ),
        new(
            "REINDEX",
            "SELECT * FROM t ORDER BY a",
            "CREATE TABLE t(a COLLATE NOCASE UNIQUE)",
            "INSERT INTO t VALUES ('b'), ('A')",
            "CREATE INDEX i ON t(a)",
            "REINDEX",
            "REINDEX t",
            "REINDEX i",
            "REINDEX nocase",
            "REINDEX main.t",
            Failing("REINDEX nosuch")
        ),
        new(
            "SELECT",
            "SELECT DISTINCT t.a, u.a FROM t LEFT JOIN u USING (b) WHERE t.a <> 3 GROUP BY 1, 2 HAVING count(*) > "
                + "0 EXCEPT SELECT 9, 9 ORDER BY 1 NULLS LAST LIMIT 5 OFFSET 0",
            "CREATE TABLE t(a, b)",
            "CREATE TABLE u(a, b)",
            "INSERT INTO t VALUES (1, 1), (2, 2), (3, 3), (NULL, 4)",
            "INSERT INTO u VALUES ('x', 1), ('y', 4)"
        ),
        new(
            "SELECT with RIGHT and FULL JOIN",
            "SELECT t.a, u.a FROM t FULL JOIN u ON t.a = u.a ORDER BY 1, 2",
            "CREATE TABLE t(a)",
            "CREATE TABLE u(a)",
            "INSERT INTO t VALUES (1), (2)",
            "INSERT INTO u VALUES (2), (3)",
            "INSERT INTO t SELECT u.a * 10 FROM t RIGHT JOIN u ON t.a = u.a"
        ),
        new(
            "UPDATE",
            "SELECT * FROM t",
            "CREATE TABLE t(a INTEGER PRIMARY KEY, b UNIQUE, c)",
            "INSERT INTO t VALUES (1, 1, 0), (2, 2, 0), (3, 3, 0)",
            "UPDATE t SET (b, c) = (SELECT max(b) + 10, count(*) FROM t) WHERE a = 2",
            "UPDATE OR IGNORE t SET b = 1",
            "UPDATE OR REPLACE t SET b = 3 WHERE a = 1",
            Failing("UPDATE t SET b = 5"),
            "WITH x AS (SELECT 4 AS n) UPDATE t SET c = (SELECT n FROM x)"
        ),
        new(
            "UPDATE FROM",
            "SELECT * FROM t",
            "CREATE TABLE t(a, b)",
            "CREATE TABLE d(a, n)",
            "INSERT INTO t VALUES (1, 0), (2, 0), (3, 0)",
            "INSERT INTO d VALUES (1, 10), (1, 5), (3, 7)",
            "UPDATE t SET b = b + s.n FROM (SELECT a, sum(n) AS n FROM d GROUP BY a) AS s WHERE t.a = s.a"
        ),
        new(
            "WITH",
            "SELECT count(*), sum(n) FROM t",
            "CREATE TABLE t(n)",
            $"INSERT INTO t {Hundred} SELECT n FROM c",
            "INSERT INTO t WITH RECURSIVE fib(a, b) AS (VALUES (0, 1) UNION ALL SELECT b, a + b FROM fib LIMIT 40) SELECT a FROM fib",
            "INSERT INTO t WITH a AS MATERIALIZED (SELECT 1 AS n), b AS NOT MATERIALIZED (SELECT n + 1 AS n FROM a) SELECT n FROM b"
        ),
        new(
            "WITH RECURSIVE over a tree",
            "SELECT * FROM found",
            "CREATE TABLE tree(id INTEGER PRIMARY KEY, up REFERENCES tree)",
            "INSERT INTO tree VALUES (1, NULL), (2, 1), (3, 1), (4, 2), (5, 4)",
            "CREATE TABLE found(id, depth)",
            "INSERT INTO found WITH RECURSIVE d(id, depth) AS (SELECT 1, 0 UNION SELECT tree.id, depth + 1 FROM "
                + "tree JOIN d ON tree.up = d.id ORDER BY 2 DESC) SELECT * FROM d"
        ),
        new(
            "transactions",
            "SELECT * FROM t",
            "CREATE TABLE t(a UNIQUE)",
            Together("INSERT INTO t VALUES (1)", "INSERT INTO t SELECT a + 1 FROM t"),
            Failing("INSERT INTO t VALUES (5)", "INSERT INTO t VALUES (1)"),
            Failing("DELETE FROM t", "DROP TABLE nosuch"),
            Together("CREATE TABLE u(b)", "INSERT INTO u SELECT * FROM t", "ALTER TABLE u RENAME TO w", "DROP TABLE w")
        ),
        // Tables.
        new(
            "AUTOINCREMENT",
            "SELECT a, (SELECT seq FROM sqlite_sequence WHERE name = 't') FROM t",
            "CREATE TABLE t(a INTEGER PRIMARY KEY AUTOINCREMENT, b)",
            "INSERT INTO t(b) VALUES (1), (2)",
            "DELETE FROM t",
            "INSERT INTO t(b) VALUES (3)",
            "UPDATE sqlite_sequence SET seq = 50 WHERE name = 't'",
            "INSERT INTO t(b) VALUES (4)"
        ),
        new(
            "rowids",
            "SELECT rowid, oid, _rowid_, a FROM t",
            "CREATE TABLE t(a)",
            "INSERT INTO t(rowid, a) VALUES (-5, 'n'), (1000, 'k')",
            "INSERT INTO t VALUES ('next')",
            "UPDATE t SET rowid = 7 WHERE a = 'k'",
            "DELETE FROM t WHERE rowid = 1001",
            "INSERT INTO t VALUES ('again')"
        ),
        new(
            "WITHOUT ROWID",
            "SELECT * FROM t",
            "CREATE TABLE t(a TEXT, b INT, c, PRIMARY KEY (b DESC, a)) WITHOUT ROWID",
            "INSERT INTO t VALUES ('x', 1, 1), ('a', 2, 2), ('b', 1, 3)",
            Failing("INSERT INTO t VALUES ('x', 1, 4)"),
            Failing("INSERT INTO t VALUES (NULL, 1, 4)"),
            "UPDATE t SET b = 5 WHERE a = 'x'",
            "REPLACE INTO t VALUES ('x', 5, 9)"
        ),
        new(
            "STRICT",
            "SELECT *, typeof(x) FROM t",
            "CREATE TABLE t(i INT, r REAL, s TEXT, b BLOB, x ANY) STRICT",
            "INSERT INTO t VALUES ('5', 1, 2, x'01', '007')",
            Failing("INSERT INTO t(i) VALUES ('x')"),
            Failing("INSERT INTO t(b) VALUES ('text')"),
            Failing("CREATE TABLE u(a VARCHAR) STRICT"),
            "CREATE TABLE w(k INT PRIMARY KEY) STRICT, WITHOUT ROWID"
        ),
        new(
            "generated columns",
            "SELECT *, v FROM t",
            "CREATE TABLE t(a INT, v INT GENERATED ALWAYS AS (a * 2) VIRTUAL, s TEXT AS (a || '!') STORED, j AS (v + 1) UNIQUE)",
            "INSERT INTO t(a) VALUES (1), (2)",
            "UPDATE t SET a = 10 WHERE v = 2",
            Failing("INSERT INTO t(v) VALUES (1)"),
            Failing("INSERT INTO t(a) VALUES (2)"),
            "CREATE INDEX i ON t(v)",
            Failing("CREATE TABLE u(a, r AS (random()))")
        ),
        new(
            "CHECK, NOT NULL, UNIQUE and ON CONFLICT",
            "SELECT * FROM t",
            "CREATE TABLE t(a NOT NULL ON CONFLICT REPLACE DEFAULT 5, b CHECK (b > a), c UNIQUE ON CONFLICT "
                + "REPLACE, CONSTRAINT both CHECK (a + b < 100))",
            "INSERT INTO t VALUES (NULL, 6, 1), (1, 2, 2)",
            "INSERT INTO t VALUES (3, 4, 1)",
            Failing("INSERT INTO t VALUES (3, 3, 9)"),
            Failing("INSERT INTO t VALUES (50, 60, 9)")
        ),
        new(
            "collations",
            "SELECT group_concat(n, ',') FROM (SELECT n FROM t ORDER BY n) UNION ALL SELECT count(*) FROM t WHERE "
                + "r = 'x' UNION ALL SELECT count(*) FROM t WHERE b = 'A' COLLATE NOCASE",
            "CREATE TABLE t(b TEXT, n TEXT COLLATE NOCASE, r TEXT COLLATE RTRIM, UNIQUE(n))",
            "INSERT INTO t VALUES ('a', 'Zeta', 'x  '), ('A', 'alpha', 'x'), ('ä', 'Äöü', 'X')",
            Failing("INSERT INTO t(n) VALUES ('ALPHA')"),
            "INSERT INTO t(n) VALUES ('äöü')",
            Failing("CREATE TABLE u(a COLLATE nosuch, UNIQUE(a))")
        ),
        new(
            "foreign keys",
            "SELECT * FROM c LEFT JOIN p ON p.id = c.p",
            "CREATE TABLE p(id INTEGER PRIMARY KEY, n UNIQUE)",
            "CREATE TABLE c(p REFERENCES p ON DELETE CASCADE ON UPDATE CASCADE, n REFERENCES p(n) ON DELETE SET "
                + "NULL, d DEFAULT 1 REFERENCES p ON DELETE SET DEFAULT ON UPDATE CASCADE)",
            "INSERT INTO p VALUES (1, 'a'), (2, 'b'), (3, 'c'), (4, 'd')",
            "INSERT INTO c VALUES (2, 'c', 4), (3, 'b', 4), (4, 'a', 2)",
            Failing("INSERT INTO c VALUES (9, NULL, NULL)"),
            "UPDATE p SET id = 20 WHERE id = 2",
            "DELETE FROM p WHERE id = 3",
            "DELETE FROM p WHERE id = 20",
            Failing("DELETE FROM p WHERE id = 1")
        ),
        new(
            "foreign keys, RESTRICT and self-reference",
            "SELECT * FROM t",
            "CREATE TABLE t(id INTEGER PRIMARY KEY, up REFERENCES t ON DELETE RESTRICT)",
            "INSERT INTO t VALUES (1, 1), (2, 1), (3, 2)",
            Failing("DELETE FROM t WHERE id = 2"),
            "DELETE FROM t WHERE id = 3"
        ),
        new(
            "foreign keys, deferred",
            "SELECT * FROM c",
            "CREATE TABLE p(id INTEGER PRIMARY KEY)",
            "CREATE TABLE c(p REFERENCES p DEFERRABLE INITIALLY DEFERRED)",
            Together("INSERT INTO c VALUES (5)", "INSERT INTO p VALUES (5)"),
            Failing("INSERT INTO c VALUES (6)"),
            Failing("INSERT INTO p VALUES (7)", "INSERT INTO c VALUES (8)"),
            Failing("DELETE FROM p"),
            Together("DELETE FROM p", "INSERT INTO p VALUES (5)")
        ),
        // Values and functions.
        new(
            "values",
            "SELECT typeof(a), a, hex(a), length(a) FROM t",
            "CREATE TABLE t(a)",
            "INSERT INTO t VALUES (0x7fffffffffffffff), (0x8000000000000000), (0xff), (-9223372036854775808), "
                + "(9223372036854775808), (1e400), (-0.0), (.5), (1e-320), (TRUE), (NULL), (x''), (x'00ff'), (''), "
                + "('it''s'), (\"quoted\"), (zeroblob(3))",
            "INSERT INTO t VALUES (char(97, 0, 98)), (CAST(x'610062' AS TEXT)), (CAST(x'ff' AS TEXT)), ('Grüße 😀'), (12345678901234567890)",
            Failing("INSERT INTO t VALUES (0x10000000000000000)"),
            "CREATE TABLE u(a PRIMARY KEY) WITHOUT ROWID",
            "INSERT INTO u VALUES ('a' || char(0)), ('a'), ('a' || char(0, 0)), (x'61')",
            "INSERT INTO t SELECT a FROM u"
        ),
        new(
            "casts, comparisons and arithmetic",
            "SELECT * FROM t",
            "CREATE TABLE t(a, b)",
            "INSERT INTO t VALUES (CAST('12abc' AS INTEGER), 7 / 2), (CAST(1e30 AS INTEGER), -7 % 3), "
                + "(9223372036854775807 + 1, 1 / 0), ('1' = 1, 1 IS NOT DISTINCT FROM 1.0), (5 & 3 | 8, ~1 << 2), ('a' < "
                + "x'61', 1 LIKE x'31'), (iif(1 > 0, 'y', 'n'), 'abc' GLOB 'a*'), ('a' BETWEEN 'A' AND 'b', (1, 2) < (1, "
                + "3))"
        ),
        new(
            "core functions",
            "SELECT * FROM t",
            "CREATE TABLE t(a, b, c, d)",
            "INSERT INTO t VALUES (printf('%05.2f|%,d|%q|%c', 3.14159, 1234567, 'it''s', 'xyz'), instr('hello', "
                + "'l'), unicode('ż'), quote(x'01')), (substr('hello', -3, 2), replace('aXa', 'X', 'y'), trim('  x '), "
                + "soundex('Robert')), (hex(12), round(2.5), abs(-3), min(1, 'a')), (likely(1), nullif(1, 1), "
                + "coalesce(NULL, 2), typeof(1.0)), (upper('äb'), lower('ÄB'), ltrim('xxa', 'x'), sign(-2.5))"
        ),
        new(
            "mathematical functions",
            "SELECT a, printf('%.17g', b) FROM t",
            "CREATE TABLE t(a, b)",
            $"INSERT INTO t {Hundred} SELECT n, sin(n) * exp(n / 30.0) + sqrt(n) / ln(n + 1) + pow(n, 1.5) - "
                + "atan2(n, 3) + mod(n, 2.5) + log(2, n) FROM c"
        ),
        new(
            "aggregate functions",
            "SELECT * FROM r",
            "CREATE TABLE t(g, n)",
            "CREATE TABLE r(a, b, c, d, e, f)",
            $"INSERT INTO t {Hundred} SELECT n % 3, n / 7.0 FROM c",
            "INSERT INTO r SELECT g, count(*), sum(n), avg(n), total(n) FILTER (WHERE n > 5), group_concat(CAST(n "
                + "AS INT), '-') FROM t GROUP BY g",
            "INSERT INTO r SELECT 'bare', max(n), g, 0, 0, 0 FROM t"
        ),
        new(
            "window functions",
            "SELECT * FROM r",
            "CREATE TABLE t(g, n)",
            "CREATE TABLE r(a, b, c, d, e, f)",
            $"INSERT INTO t {Hundred} SELECT n % 4, n * 37 % 101 FROM c",
            "INSERT INTO r SELECT n, row_number() OVER w, rank() OVER (ORDER BY n / 10), sum(n) OVER (w ROWS "
                + "BETWEEN 2 PRECEDING AND CURRENT ROW EXCLUDE TIES), lag(n, 1, -1) OVER w, ntile(3) OVER w FROM t "
                + "WINDOW w AS (PARTITION BY g ORDER BY n)",
            "INSERT INTO r SELECT first_value(n) OVER (ORDER BY n GROUPS 2 PRECEDING), percent_rank() OVER (ORDER "
                + "BY n), cume_dist() OVER (ORDER BY g), nth_value(n, 2) OVER (ORDER BY n), lead(n) OVER (ORDER BY n), "
                + "dense_rank() OVER (ORDER BY g) FROM t LIMIT 9"
        ),
        new(
            "date functions of a given time",
            "SELECT * FROM t",
            "CREATE TABLE t(a, b, c, d)",
            "INSERT INTO t VALUES (date('2024-01-31', '+1 month'), datetime(1709210096, 'unixepoch'), "
                + "julianday('2000-01-01'), strftime('%j %W %w %H', '2024-02-29 12:34')), (time('12:00', '-30 minutes'), "
                + "unixepoch('2024-02-29'), date('2024-02-29', 'weekday 0', 'start of month'), datetime('2024-06-01 "
                + "12:00', '+1 hour'))"
        ),
        new(
            "date functions of now",
            "SELECT * FROM t",
            "CREATE TABLE t(id INTEGER PRIMARY KEY, a DEFAULT CURRENT_TIMESTAMP, b DEFAULT (julianday('now')), c "
                + "DEFAULT (strftime('%f', 'now', 'utc')), d DEFAULT CURRENT_TIME)",
            "INSERT INTO t(id) VALUES (1), (2)",
            "INSERT INTO t(a, b, c, d) VALUES (CURRENT_DATE, unixepoch(), datetime('now', '+1 day'), time())",
            "UPDATE t SET d = date() WHERE id = 1"
        )
        {
            IsOfItsTime = true,
        },
        new(
            "random and randomblob",
            "SELECT * FROM t",
            "CREATE TABLE t(id INTEGER PRIMARY KEY, a DEFAULT (random()), b DEFAULT (randomblob(5)))",
            $"INSERT INTO t(id) {Hundred} SELECT n FROM c",
            "DELETE FROM t WHERE id IN (SELECT id FROM t ORDER BY random() LIMIT 50)",
            "INSERT OR IGNORE INTO t(id) VALUES (abs(random() % 1000))",
            "UPDATE t SET a = random() % 10 WHERE id % 2"
        )
        {
            IsOfItsTime = true,
        },
        new(
            "JSON functions",
            "SELECT * FROM t",
            "CREATE TABLE d(j CHECK (json_valid(j)), n AS (j ->> 'name'))",
            """INSERT INTO d(j) VALUES ('{"name":"ann","tags":["a","b",{"c":null}],"n":1.50}'), ('[]')""",
            Failing("INSERT INTO d(j) VALUES ('{')"),
            "CREATE TABLE t(a, b, c, d)",
            "INSERT INTO t SELECT key, value, type, fullkey FROM d, json_tree(d.j) ORDER BY d.rowid, id",
            "INSERT INTO t SELECT json_set(j, '$.x', json('[1]')), json_remove(j, '$.tags[1]'), json_patch(j, "
                + "'{\"name\":null}'), j -> '$.tags' FROM d",
            "INSERT INTO t SELECT json_group_array(n), json_group_object(coalesce(n, '-'), 1), "
                + "json_array_length('[1,2]'), json_quote('\"') FROM d",
            "INSERT INTO t SELECT atom, path, json_type('{\"a\":1}', '$.a'), json_insert('{}', '$.a', "
                + "json_array(1, 2.0, 'x')) FROM json_each('{\"k\":[1]}')",
            "CREATE INDEX i ON d(j ->> 'name')"
        ),
        // Virtual tables.
        new(
            "FTS5",
            "SELECT rowid, highlight(f, 0, '[', ']'), snippet(f, 1, '<', '>', '..', 4), bm25(f) FROM f WHERE f "
                + "MATCH 'quick OR title : fox*' ORDER BY rank, rowid",
            "CREATE VIRTUAL TABLE f USING fts5(title, body, extra UNINDEXED, prefix = '2 3', tokenize = 'porter "
                + "unicode61 remove_diacritics 2', detail = full)",
            "INSERT INTO f VALUES ('The quick fox', 'jumps over', 1), ('Slow', 'the quickest fôx jumps and jumps', "
                + "2), ('Other', 'nothing', 3)",
            "UPDATE f SET title = 'foxes' WHERE rowid = 3",
            "DELETE FROM f WHERE f MATCH 'slow'",
            "INSERT INTO f(f, rank) VALUES ('rank', 'bm25(10.0, 5.0)')",
            "INSERT INTO f(f) VALUES ('optimize')",
            "INSERT INTO f(f, rank) VALUES ('merge', 50)",
            "CREATE TABLE hits AS SELECT rowid AS id, title FROM f('fox')",
            "INSERT INTO f SELECT title, title, id FROM hits",
            Failing("INSERT INTO hits SELECT rowid, 1 FROM f WHERE f MATCH 'a AND'")
        ),
        new(
            "FTS5 with external content and triggers",
            "SELECT rowid FROM f WHERE f MATCH 'two' UNION ALL SELECT count(*) FROM v",
            "CREATE TABLE t(id INTEGER PRIMARY KEY, body)",
            "CREATE VIRTUAL TABLE f USING fts5(body, content = 't', content_rowid = 'id', tokenize = trigram)",
            "CREATE VIRTUAL TABLE v USING fts5vocab(f, 'row')",
            "CREATE VIRTUAL TABLE n USING fts5(a, content = '')",
            "CREATE TRIGGER ti AFTER INSERT ON t BEGIN INSERT INTO f(rowid, body) VALUES (new.id, new.body); END",
            "CREATE TRIGGER td AFTER DELETE ON t BEGIN INSERT INTO f(f, rowid, body) VALUES ('delete', old.id, old.body); END",
            "INSERT INTO t(body) VALUES ('one two'), ('two three'), ('four')",
            "DELETE FROM t WHERE id = 1",
            "INSERT INTO f(f) VALUES ('rebuild')",
            "INSERT INTO n(rowid, a) VALUES (1, 'x')",
            "INSERT INTO f(f) VALUES ('delete-all')",
            "INSERT INTO f(f) VALUES ('rebuild')"
        ),
        new(
            "FTS3 and FTS4",
            "SELECT docid, snippet(f), offsets(f), hex(matchinfo(f)) FROM f WHERE f MATCH 'title:one NEAR/2 two' "
                + "UNION ALL SELECT term, documents, occurrences, 0 FROM x WHERE col = '*'",
            "CREATE VIRTUAL TABLE f USING fts4(title, body, tokenize=porter, prefix='2')",
            "CREATE VIRTUAL TABLE g USING fts3(body)",
            "CREATE VIRTUAL TABLE x USING fts4aux(f)",
            "INSERT INTO f(docid, title, body) VALUES (5, 'one thing two', 'x'), (9, 'three', 'y')",
            "UPDATE f SET body = 'running' WHERE docid = 5",
            "INSERT INTO f(f) VALUES ('optimize')",
            "INSERT INTO g VALUES ('a'), ('b')",
            "DELETE FROM g WHERE g MATCH 'a'",
            "INSERT INTO f(f) VALUES ('merge=2,2')"
        ),
        new(
            "R-Tree",
            "SELECT id, x0, y1, note FROM r WHERE x0 >= 1 AND y1 <= 500 UNION ALL SELECT id, a, b, 0 FROM i",
            "CREATE VIRTUAL TABLE r USING rtree(id, x0, x1, y0, y1, +note TEXT)",
            "CREATE VIRTUAL TABLE i USING rtree_i32(id, a, b)",
            $"INSERT INTO r {Hundred} SELECT n, n * 1.1, n * 1.1 + 2, n, n + 5, 'note ' || n FROM c",
            "UPDATE r SET x1 = x1 + 0.3 WHERE id % 3 = 0",
            "DELETE FROM r WHERE x0 > 90",
            "INSERT INTO i VALUES (NULL, 1, 2), (NULL, -5, 7)",
            Failing("INSERT INTO i VALUES (9, 5, 1)"),
            "REPLACE INTO i VALUES (1, 3, 4)"
        ),
        new(
            "geopoly",
            "SELECT rowid, geopoly_json(_shape), name, geopoly_area(_shape) FROM g WHERE geopoly_overlap(_shape, "
                + "'[[0,0],[4,0],[4,4],[0,4],[0,0]]')",
            "CREATE VIRTUAL TABLE g USING geopoly(name)",
            "INSERT INTO g(_shape, name) VALUES ('[[1,1],[2,1],[2,2],[1,1]]', 'near'), ('[[10,10],[12,10],[11,12],[10,10]]', 'far')",
            "UPDATE g SET name = 'here' WHERE name = 'near'"
        )
        {
            Module = "geopoly",
        },
    ];

    /// <summary>The features that the current SQLite library supports.</summary>
    public static IReadOnlyList<SqlFeature> All { get; } = [.. _all.Where(f => f.Since <= Version.Parse(SqliteLibrary.Bundled.Version))];
}
