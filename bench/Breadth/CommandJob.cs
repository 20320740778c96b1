namespace DistDb.Bench.Breadth;

/// <summary>A large job that is one command line, which is timed from the start of its process; see <see cref="Site.RunAsync"/>.</summary>
/// <param name="DistDb">The command for DistDb.</param>
/// <param name="Postgres">The command for PostgreSQL, if it has the feature.</param>
/// <param name="File">The command for a plain file, if it has the feature.</param>
internal sealed record CommandJob(string Name, string Description, string DistDb, string? Postgres, string? File)
    : BreadthJob(Name, Description)
{
    private const string Psql = "psql --no-psqlrc --quiet --set ON_ERROR_STOP=1";
    private const string Select = "SELECT * FROM items";
    private const string Curl = "curl --silent --show-error --fail-with-body";

    /// <summary>The jobs of the shell and the tools, and large results over HTTP.</summary>
    public static IEnumerable<CommandJob> All =>
        [
            Export(
                "table",
                "the shell prints a table",
                $"distdb shell $data -c '{Select}'",
                Query(""),
                $"sqlite3 -box $data.db '{Select}'"
            ),
            Export(
                "export-csv",
                "the shell prints CSV",
                $"distdb shell $data --csv -c '{Select}'",
                Query("--csv"),
                $"sqlite3 -csv $data.db '{Select}'"
            ),
            Export("export-json", "the shell prints JSON", $"distdb shell $data --json -c '{Select}'", null, JsonOfFile),
            Export("export-xlsx", "the shell writes a workbook", $"distdb shell $data --xlsx -c '{Select}'", null, null) with
            {
                CheckAsync = trial => trial.ExpectNamesAsync("unzip -p out", trial.RowCount),
            },
            Export("dump", "`.dump`", "distdb shell $data -c .dump", "pg_dump $data", "sqlite3 $data.db .dump"),
            Export(
                "result-json",
                "a result through JSON",
                $$"""{{Curl}} $DISTDB_URL/query -d '{"database":"'$data'","query":"{{Select}}"}'""",
                Query("--no-align"),
                JsonOfFile
            ),
            Export(
                "result-libsql",
                "a result through libSQL",
                $$$"""{{{Curl}}} $DISTDB_URL/db/$data/v2/pipeline """
                    + $$$"""-d '{"requests":[{"type":"execute","stmt":{"sql":"{{{Select}}}"}},{"type":"close"}]}'""",
                Query("--no-align"),
                JsonOfFile
            ),
            new(
                "backup",
                "`backup`",
                "distdb backup $data --to out",
                "pg_dump --format=custom $data >out",
                "sqlite3 $data.db '.backup out'"
            )
            {
                CheckAsync = trial =>
                    trial.ExpectNamesAsync(trial.Site is PostgresSite ? "pg_restore --file=- out" : "sqlite3 out .dump", trial.RowCount),
            },
            Import("restore", "`restore`", "distdb restore $work --from $data.backup", RestorePostgres, RestoreFile),
            Import("import-file", "import of a SQLite file", "distdb import $work ../file/$data.backup", RestorePostgres, RestoreFile),
            Import(
                "import-dump",
                "import of a dump",
                "distdb import $work $data.sql",
                $"createdb $work; {Psql} $work <$data.sql",
                "sqlite3 $work.db <$data.sql"
            ),
            Import(
                "import-csv",
                "import of CSV",
                "distdb import $work $files/items.csv --table items",
                $"{Psql} $work -c \"\\copy items FROM $files/items.csv CSV HEADER\"",
                "sqlite3 $work.db \".import --csv --skip 1 $files/items.csv items\""
            ) with
            {
                Start = Start.Table,
            },
            Import(
                "template",
                "a database from a template",
                "distdb shell -c \"CREATE DATABASE $work TEMPLATE $data\"",
                "createdb --template $data $work",
                "sqlite3 $data.db \".backup $work.db\""
            ),
            Inserts("script", "a script of single inserts", "inserts.sql", divisor: 100),
            Inserts("script-transaction", "a script of inserts in one transaction", "transaction.sql", divisor: 10),
            Script("tables", "a script of tables with an index each", "tables.sql") with
            {
                Start = Start.Empty,
                Divisor = 500,
                CheckAsync = trial => trial.ExpectAsync($"SELECT count(*) FROM t{(trial.RowCount / 500) - 1}", 0),
            },
            Statement("update", "`UPDATE` of all rows", "UPDATE items SET quantity = quantity + 1", trial =>
                trial.ExpectAsync(Dataset.Checksum, trial.Data.ChecksumOf(trial.RowCount) + trial.RowCount)
            ),
            Statement(
                "rollback",
                "`UPDATE` of all rows, rolled back",
                "BEGIN; UPDATE items SET quantity = quantity + 1; ROLLBACK",
                HasAllRowsAsync
            ),
            Statement("delete", "`DELETE` of all rows", "DELETE FROM items", trial => trial.ExpectRowsAsync(0)),
            Statement("index", "`CREATE INDEX`", "CREATE INDEX by_note ON items (note)", HasAllRowsAsync),
            Statement("copy-table", "`CREATE TABLE AS SELECT`", $"CREATE TABLE copied AS {Select}", trial =>
                trial.ExpectAsync("SELECT count(*) FROM copied", trial.RowCount)
            ),
            Statement("drop", "`DROP TABLE`", "DROP TABLE items", trial => trial.Site.ExecuteAsync(trial.Work, Dataset.CreateTable)),
            Statement("vacuum", "`VACUUM`", "VACUUM", HasAllRowsAsync) with
            {
                Postgres = $"{Psql} $work -c 'VACUUM FULL items'",
            },
            Statement(
                "full-text",
                "building a full-text index",
                "CREATE VIRTUAL TABLE words USING fts5(note, content=items); INSERT INTO words (words) VALUES ('rebuild')",
                trial =>
                    trial.ExpectAsync(
                        trial.Site is PostgresSite
                            ? "SELECT count(*) FROM items WHERE to_tsvector('simple', note) @@ 'paid'"
                            : "SELECT count(*) FROM words('paid')",
                        trial.Data.Items.Count(item => item.Note.Contains("paid", StringComparison.Ordinal))
                    )
            ) with
            {
                Postgres = $"{Psql} $work -c \"CREATE INDEX ON items USING gin (to_tsvector('simple', note))\"",
            },
            new(
                "migrate",
                "a migration fills and indexes a new column",
                "distdb migrate $files/migrations --databases $work",
                $"{Psql} $work --single-transaction --file $files/migrations/*",
                "sqlite3 $work.db BEGIN \".read $(echo $files/migrations/*)\" COMMIT"
            )
            {
                Start = Start.Copy,
                PrepareAsync = trial =>
                    trial.RunAsync(trial.Site is DistDbSite ? "distdb migrate $files/migrations --databases $work --baseline 0" : ""),
                CheckAsync = trial => trial.ExpectAsync("SELECT count(*) FROM items WHERE total = id + quantity", trial.RowCount),
            },
            new(
                "changes",
                "`distdb changes` reads inserts",
                "head -n $((rows / 10)) <(exec distdb changes --database $work --table items --from $(cat from)) >out; kill $!; wait",
                null,
                null
            )
            {
                Start = Start.Table,
                Divisor = 10,
                PrepareAsync = trial =>
                    trial.RunAsync(
                        $$"""{{Curl}} $DISTDB_URL/query -d '{"database":"'$work'","query":"SELECT 1"}' | grep -oP '"index":\K\d+' >from;"""
                            + "distdb shell $work <$files/transaction.sql"
                    ),
                CheckAsync = trial => trial.ExpectNamesAsync("cat out", trial.RowCount / 10),
            },
            new("show-all", "`show-all` compares the replicas", "distdb show-all --database $data --rows 0", null, null),
        ];

    private static string JsonOfFile => $"sqlite3 -json $data.db '{Select}'";

    private static string RestorePostgres => "createdb $work; pg_restore --dbname $work $data.backup";

    private static string RestoreFile => "sqlite3 $work.db \".restore $data.backup\"";

    public override bool NeedsWarmUp => false;

    public override bool RunsOn(Site site) => CommandOn(site) is not null;

    public override Task<Func<Task>> BeginAsync(Trial trial)
    {
        System.IO.File.Delete(Path.Combine(trial.Site.Folder, "out"));
        return Task.FromResult<Func<Task>>(() => trial.RunAsync(CommandOn(trial.Site)!));
    }

    private static string Query(string format) => $"{Psql} $data {format} -c '{Select}'";

    private static Task HasAllRowsAsync(Trial trial) => trial.ExpectRowsAsync(trial.RowCount);

    /// <summary>A job whose commands print all rows.</summary>
    private static CommandJob Export(string name, string description, string distDb, string? postgres, string? file) =>
        new(name, description, $"{distDb} >out", postgres is null ? null : $"{postgres} >out", file is null ? null : $"{file} >out")
        {
            CheckAsync = trial => trial.ExpectNamesAsync("cat out", trial.RowCount),
        };

    /// <summary>A job whose commands put all rows into <c>$work</c>.</summary>
    private static CommandJob Import(string name, string description, string distDb, string postgres, string file) =>
        new(name, description, distDb, postgres, file) { CheckAsync = HasAllRowsAsync };

    private static CommandJob Script(string name, string description, string script) =>
        new(
            name,
            description,
            $"distdb shell $work <$files/{script}",
            $"{Psql} $work <$files/{script}",
            $"sqlite3 $work.db <$files/{script}"
        );

    private static CommandJob Inserts(string name, string description, string script, int divisor) =>
        Script(name, description, script) with
        {
            Start = Start.Table,
            Divisor = divisor,
            CheckAsync = trial => trial.ExpectRowsAsync(trial.RowCount / divisor),
        };

    /// <summary>A job that runs SQL in the shell, on a copy of the rows.</summary>
    private static CommandJob Statement(string name, string description, string sql, Func<Trial, Task> checkAsync) =>
        new(name, description, $"distdb shell $work -c \"{sql}\"", $"{Psql} $work -c \"{sql}\"", $"sqlite3 $work.db \"{sql}\"")
        {
            Start = Start.Copy,
            CheckAsync = checkAsync,
        };

    private string? CommandOn(Site site) =>
        site switch
        {
            DistDbSite => DistDb,
            PostgresSite => Postgres,
            _ => File,
        };
}
