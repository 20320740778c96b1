using DistDb.Tests.Support;

namespace DistDb.Tests.System.Tools;

/// <summary>Databases as scripts: one for each type of table and module in SQLite, and some based on well-known applications.</summary>
internal static class RoundTripSchemas
{
    public static IReadOnlyDictionary<string, string> All { get; } =
        new Dictionary<string, string>
        {
            ["rowids"] = """
                CREATE TABLE gaps (a);
                INSERT INTO gaps (rowid, a) VALUES (-5, 'a'), (3, 'b'), (1000, 'c');
                CREATE TABLE named (rowid TEXT, _rowid_);
                INSERT INTO named (oid, rowid, _rowid_) VALUES (7, 'x', 1), (9, NULL, 2);
                CREATE TABLE hidden (rowid, _rowid_, oid);
                INSERT INTO hidden VALUES (1, 2, 3);
                CREATE TABLE own (id INTEGER PRIMARY KEY, a);
                INSERT INTO own VALUES (5, 1), (2, 2);
                CREATE TABLE indexed (id INTEGER PRIMARY KEY DESC, a);
                INSERT INTO indexed (rowid, id, a) VALUES (50, 1, 1), (20, 2, 2);
                CREATE TABLE "int" (id INT PRIMARY KEY, a);
                INSERT INTO "int" (rowid, id, a) VALUES (50, 1, 1), (20, 2, 2);
                CREATE TABLE counted (id INTEGER PRIMARY KEY AUTOINCREMENT, a);
                INSERT INTO counted (a) VALUES (1), (2), (3);
                DELETE FROM counted WHERE id > 1;
                CREATE TABLE emptied (id INTEGER PRIMARY KEY AUTOINCREMENT);
                INSERT INTO emptied VALUES (99);
                DELETE FROM emptied;
                """,
            ["the widest table"] = $"""
                CREATE TABLE wide ({string.Join(", ", Enumerable.Range(0, 2000).Select(i => $"c{i}"))});
                INSERT INTO wide (rowid, c0, c1996, c1997, c1998, c1999) VALUES (5, 1, 'a', 'it''s' || char(0) || char(13, 10), x'00ff', 2.5), (9, 1, 2, NULL, 0.1, '');
                """,
            ["table options"] = """
                CREATE TABLE pairs (a TEXT COLLATE NOCASE, b INTEGER, c, PRIMARY KEY (b DESC, a)) WITHOUT ROWID;
                INSERT INTO pairs VALUES ('x', 1, NULL), ('y', 1, x'00'), ('x', 2, 0.5);
                CREATE TABLE typed (i INT, n INTEGER, r REAL, t TEXT, b BLOB, a ANY) STRICT;
                INSERT INTO typed VALUES (1, 2, 3, '4', x'05', '06'), (NULL, NULL, NULL, NULL, NULL, 7.0);
                CREATE TABLE both (k TEXT PRIMARY KEY, v ANY) STRICT, WITHOUT ROWID;
                INSERT INTO both VALUES ('a', '1'), ('b', 1);
                CREATE TABLE computed (a INTEGER, v AS (a * 2), s TEXT AS (a || 'x') STORED, b DEFAULT (1 + 1), c TEXT DEFAULT 'it''s' CHECK (length(c) < 9));
                INSERT INTO computed (a) VALUES (1), (2);
                CREATE TABLE strange ([a b], `c``d`, "e""f", 'g', "select", "", "ü", "a,b" TEXT);
                INSERT INTO strange VALUES (1, 2, 3, 4, 5, 6, 7, '8');
                CREATE TABLE "it's; ""a"" table -- /* " (a);
                INSERT INTO "it's; ""a"" table -- /* " VALUES (1);
                CREATE TABLE "order" ("group");
                CREATE TABLE copied AS SELECT * FROM typed;
                """,
            ["dependent objects"] = """
                CREATE TABLE t (a INTEGER PRIMARY KEY, b TEXT, c);
                CREATE INDEX partial ON t (b) WHERE c IS NOT NULL;
                CREATE INDEX expression ON t (lower(b), c + 1);
                CREATE UNIQUE INDEX "unique one" ON t (b COLLATE NOCASE DESC);
                CREATE VIEW v AS SELECT a, b FROM t -- a note
                ;
                CREATE VIEW w (x, y) AS SELECT a, ';' FROM v /* another */;
                CREATE TABLE log (what, a);
                CREATE TRIGGER several AFTER INSERT ON t WHEN new.a > 0 BEGIN
                    INSERT INTO log VALUES ('a;b', new.a); -- END;
                    UPDATE t SET c = CASE WHEN c IS NULL THEN 0 ELSE c END WHERE a = new.a;
                END;
                CREATE TRIGGER instead INSTEAD OF INSERT ON v BEGIN INSERT INTO t (a, b) VALUES (new.a, new.b); END;
                INSERT INTO t VALUES (1, 'x', NULL), (2, 'y', 2);
                INSERT INTO v VALUES (3, 'z');
                ANALYZE;
                """,
            ["foreign keys"] = """
                CREATE TABLE child (id INTEGER PRIMARY KEY, p REFERENCES parent (code) ON DELETE CASCADE, q REFERENCES parent);
                CREATE TABLE parent (id INTEGER PRIMARY KEY, code TEXT, up REFERENCES parent);
                CREATE UNIQUE INDEX parent_code ON parent (code);
                INSERT INTO parent VALUES (1, 'a', 2), (2, 'b', 1), (3, 'c', 3);
                INSERT INTO child VALUES (1, 'a', 2), (2, NULL, 3);
                CREATE TABLE hen (id INTEGER PRIMARY KEY, egg REFERENCES egg);
                CREATE TABLE egg (id INTEGER PRIMARY KEY, hen REFERENCES hen);
                INSERT INTO hen VALUES (1, 1);
                INSERT INTO egg VALUES (1, 1), (2, 9);
                """,
            ["full text"] = """
                CREATE VIRTUAL TABLE plain5 USING fts5(title, body UNINDEXED, tokenize = 'porter unicode61', prefix = '2 3');
                INSERT INTO plain5 (rowid, title, body) VALUES (7, 'one two', 'a' || char(13, 10) || 'b'), (3, 'three', NULL);
                INSERT INTO plain5 (plain5, rank) VALUES ('rank', 'bm25(10.0, 5.0)');
                CREATE TABLE articles (id INTEGER PRIMARY KEY, text);
                INSERT INTO articles VALUES (5, 'hello world'), (9, 'goodbye');
                CREATE VIRTUAL TABLE external5 USING fts5(text, content = 'articles', content_rowid = 'id');
                INSERT INTO external5 (external5) VALUES ('rebuild');
                CREATE VIEW titles AS SELECT id, upper(text) AS text FROM articles;
                CREATE VIRTUAL TABLE view5 USING fts5(text, content = titles, content_rowid = id);
                INSERT INTO view5 (view5) VALUES ('rebuild');
                CREATE VIRTUAL TABLE words5 USING fts5vocab(plain5, 'row');
                CREATE VIRTUAL TABLE plain4 USING fts4(title, body, notindexed=body, languageid="lid");
                INSERT INTO plain4 (docid, title, body, lid) VALUES (7, 'one two', 'x', 0), (9, 'drei', 'y', 2);
                CREATE VIRTUAL TABLE external4 USING fts4(content="articles", text);
                INSERT INTO external4 (external4) VALUES ('rebuild');
                CREATE VIRTUAL TABLE no_options3 USING fts3(a, content="articles", languageid=b);
                INSERT INTO no_options3 VALUES ('these are', 'all', 'columns');
                CREATE VIRTUAL TABLE abbreviated5 USING fts5(text, cont=articles, content_r=id);
                INSERT INTO abbreviated5 (abbreviated5) VALUES ('rebuild');
                CREATE VIRTUAL TABLE plain3 USING fts3(body, tokenize=porter);
                INSERT INTO plain3 VALUES ('running');
                CREATE VIRTUAL TABLE contentless5 USING fts5(body, content = '');
                INSERT INTO contentless5 (rowid, body) VALUES (3, 'only indexed');
                CREATE VIRTUAL TABLE contentless4 USING fts4(content="", body);
                INSERT INTO contentless4 (docid, body) VALUES (3, 'only indexed');
                CREATE VIRTUAL TABLE words4 USING fts4aux(plain4);
                """,
            ["full text that differs from its content"] = """
                CREATE TABLE post (id INTEGER PRIMARY KEY, body);
                INSERT INTO post VALUES (1, 'published'), (2, 'draft');
                CREATE VIRTUAL TABLE s USING fts5(body, content=post);
                INSERT INTO s (rowid, body) VALUES (1, 'published');
                CREATE VIRTUAL TABLE s_tagged USING fts5(body, tags, content=post);
                INSERT INTO s_tagged (rowid, body, tags) VALUES (1, 'published', 'news');
                INSERT INTO s_tagged (s_tagged, rank) VALUES ('rank', 'bm25(1.0, 5.0)');
                """,
            ["spatial"] = """
                CREATE VIRTUAL TABLE boxes USING rtree(id, x1, x2, +name, +data BLOB);
                INSERT INTO boxes VALUES (1, 0.1, 1.5, 'a', x'00'), (9, -3, 16777217, NULL, 5);
                CREATE VIRTUAL TABLE cells USING rtree_i32(id, x1, x2, y1, y2);
                INSERT INTO cells VALUES (1, -2147483648, 2147483647, 0, 0);
                """,
            ["Django"] = """
                CREATE TABLE "django_migrations" ("id" integer NOT NULL PRIMARY KEY AUTOINCREMENT, "app" varchar(255) NOT NULL, "name" varchar(255) NOT NULL, "applied" datetime NOT NULL);
                CREATE TABLE "auth_user" ("id" integer NOT NULL PRIMARY KEY AUTOINCREMENT, "password" varchar(128) NOT NULL, "last_login" datetime NULL, "is_superuser" bool NOT NULL, "username" varchar(150) NOT NULL UNIQUE);
                CREATE TABLE "auth_group" ("id" integer NOT NULL PRIMARY KEY AUTOINCREMENT, "name" varchar(150) NOT NULL UNIQUE);
                CREATE TABLE "auth_user_groups" ("id" integer NOT NULL PRIMARY KEY AUTOINCREMENT, "user_id" integer NOT NULL REFERENCES "auth_user" ("id") DEFERRABLE INITIALLY DEFERRED, "group_id" integer NOT NULL REFERENCES "auth_group" ("id") DEFERRABLE INITIALLY DEFERRED);
                CREATE UNIQUE INDEX "auth_user_groups_uniq" ON "auth_user_groups" ("user_id", "group_id");
                CREATE TABLE "shop_item" ("id" integer NOT NULL PRIMARY KEY AUTOINCREMENT, "price" decimal NOT NULL, "stock" integer unsigned NOT NULL CHECK ("stock" >= 0), "data" text NOT NULL CHECK ((JSON_VALID("data") OR "data" IS NULL)));
                INSERT INTO "django_migrations" VALUES (1, 'auth', '0001_initial', '2026-01-31 09:26:53.123456');
                INSERT INTO "auth_user" VALUES (1, 'pbkdf2_sha256$1$x$y=', NULL, 1, 'admin');
                INSERT INTO "auth_group" VALUES (4, 'staff');
                INSERT INTO "auth_user_groups" VALUES (1, 1, 4);
                INSERT INTO "shop_item" VALUES (1, '19.90', 3, '{"a": "b\r\n"}'), (2, 47.779833, 0, '[]');
                """,
            ["Firefox places"] = """
                CREATE TABLE moz_origins (id INTEGER PRIMARY KEY, prefix TEXT NOT NULL, host TEXT NOT NULL, frecency INTEGER NOT NULL, UNIQUE (prefix, host));
                CREATE TABLE moz_places (id INTEGER PRIMARY KEY, url LONGVARCHAR, title LONGVARCHAR, rev_host LONGVARCHAR, visit_count INTEGER DEFAULT 0, hidden INTEGER DEFAULT 0 NOT NULL, guid TEXT, url_hash INTEGER DEFAULT 0 NOT NULL, origin_id INTEGER REFERENCES moz_origins(id));
                CREATE TABLE moz_keywords (id INTEGER PRIMARY KEY AUTOINCREMENT, keyword TEXT UNIQUE, place_id INTEGER, post_data TEXT);
                CREATE TABLE moz_previews_tombstones (hash TEXT PRIMARY KEY) WITHOUT ROWID;
                CREATE INDEX moz_places_url_hashindex ON moz_places (url_hash);
                CREATE UNIQUE INDEX moz_places_guid_uniqueindex ON moz_places (guid);
                INSERT INTO moz_origins VALUES (1, 'https://', 'example.org', -1);
                INSERT INTO moz_places VALUES (1, 'https://example.org/?q=a%20b&c=''', 'Exämple – “quoted”', 'gro.elpmaxe.', 3, 0, 'Ab_-12345678', 47358327123126, 1);
                INSERT INTO moz_keywords VALUES (3, 'ex', 1, NULL);
                INSERT INTO moz_previews_tombstones VALUES ('d41d8cd98f00b204e9800998ecf8427e');
                """,
            ["a shop"] = File.ReadAllText(Repository.Fixture("shop.sql")),
        };
}
