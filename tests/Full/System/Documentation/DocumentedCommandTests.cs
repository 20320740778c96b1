using System.Globalization;
using DistDb.Tests.Support;

namespace DistDb.Tests.System.Documentation;

/// <summary>The commands in the documentation work exactly as written.</summary>
public sealed class DocumentedCommandTests : IDisposable
{
    private const string Archive = "/var/backups/distdb/log";
    private const string Time = "2026-01-31T11:59:59Z";
    private const string TokenVariable = "export DISTDB_TOKEN=";

    private static readonly string[] _documents =
    [
        "README.md",
        "docs/http-api.md",
        "docs/transactions.md",
        "docs/changes.md",
        "docs/offline.md",
        "docs/sql.md",
        "docs/consistency.md",
        "docs/tools.md",
        "docs/migrations.md",
        "docs/backup.md",
        "docs/import.md",
        "docs/security.md",
        "docs/operating.md",
        "docs/monitoring.md",
        "docs/performance.md",
    ];

    private static readonly string[] _commandStarts = ["distdb ", "sqlite3 main.db ", "openssl rand -hex 32 >", TokenVariable];

    /// <summary>Other tests start nodes and applications, follow changes, move databases, and restore scheduled backups.</summary>
    private static readonly string[] _testedElsewhere =
    [
        "distdb cluster ",
        "distdb master ",
        "distdb node ",
        "distdb init ",
        "distdb recover ",
        "distdb changes ",
        "distdb move ",
        "distdb restore shop --at ",
        "distdb backup --check ",
    ];

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-documents-");
    private string _token = "";

    public void Dispose() => _folder.Delete(recursive: true);

    [Fact]
    public async Task Documented_commands_work()
    {
        var archive = Path.Combine(_folder.FullName, "archive");
        await using var cluster = await ProcessCluster.StartAsync(2, "--archive", archive, "--archive-every", "1s");
        await SqliteProgram.RunAsync(
            Path.Combine(_folder.FullName, "shop.db"),
            "CREATE TABLE articles (name TEXT); INSERT INTO articles VALUES ('a lamp');"
        );
        await File.WriteAllTextAsync(Path.Combine(_folder.FullName, "people.csv"), "name,age\nAnn,41\n");
        await File.WriteAllTextAsync(Path.Combine(_folder.FullName, "prices.csv"), "article;price\nlamp;9,50\nchair;120,00\n");
        await File.WriteAllTextAsync(Path.Combine(_folder.FullName, "report.sql"), "SELECT count(*) AS users FROM users;\n");
        await File.WriteAllTextAsync(Path.Combine(_folder.CreateSubdirectory("migrations").FullName, "1.sql"), "CREATE TABLE users (a);");
        (await cluster.Master.ExecAsync("CREATE DATABASE shop_1")).IsOk.Should().BeTrue();

        var commands = _documents.SelectMany(CommandsOf).ToList();
        commands.Should().HaveCountGreaterThan(15);
        string? time = null;
        foreach (var command in commands)
        {
            if (command.Contains(Time, StringComparison.Ordinal))
            {
                time ??= await NoteTimeAsync(cluster);
                var adapted = command.Replace(Archive, archive, StringComparison.Ordinal).Replace(Time, time, StringComparison.Ordinal);
                await cluster.WaitUntilAsync("the log is archived up to there, and the database restored", async () =>
                    (await RunAsync(cluster, adapted)).ExitCode == 0
                );
                continue;
            }

            if (
                command.StartsWith("distdb import shop ", StringComparison.Ordinal)
                && !File.Exists(Path.Combine(_folder.FullName, "shop.sql"))
            )
            {
                (await RunAsync(cluster, "sqlite3 shop.db .dump > shop.sql")).ExitCode.Should().Be(0);
            }

            if (command.StartsWith(TokenVariable, StringComparison.Ordinal))
            {
                // Save the variable, because later commands use it.
                (await RunAsync(cluster, command + "\nprintf %s \"$DISTDB_TOKEN\" >token")).ExitCode.Should().Be(0);
                _token = await File.ReadAllTextAsync(Path.Combine(_folder.FullName, "token"));
                _token.Should().NotBeEmpty();
                continue;
            }

            // Run the benchmark for one second only; its exit code is sufficient.
            var (exitCode, output) = await RunAsync(cluster, command.Replace("--duration 60", "--duration 1", StringComparison.Ordinal));
            exitCode.Should().Be(0, $"{command}\n{output}");
        }

        (await RunAsync(cluster, """distdb shell --csv -c "SELECT balance FROM accounts" """)).Output.Should().Contain("90");
        (await RunAsync(cluster, """distdb shell --csv -c "SELECT username FROM users" """))
            .Output.Should()
            .Contain("before")
            .And.NotContain("after", "that was later than the point");
        (await RunAsync(cluster, """distdb shell --csv --database noon -c "SELECT username FROM users" """))
            .Output.Should()
            .Contain("before")
            .And.NotContain("after");
        (await RunAsync(cluster, """distdb shell --csv --database shop -c "SELECT name FROM articles" """))
            .Output.Should()
            .Contain("a lamp");
        (await RunAsync(cluster, """distdb shell --csv -c "SELECT name, age + 1 FROM people" """)).Output.Should().Contain("Ann,42");
        (await RunAsync(cluster, "sqlite3 people.db 'SELECT name, age + 2 FROM people'")).Output.Should().Be("Ann|43\n");
        (await RunAsync(cluster, "sqlite3 turso.db 'PRAGMA auto_vacuum'")).Output.Should().Be("0\n", "Turso 0.8.4 writes only then");
        (await RunAsync(cluster, "curl localhost:8080/metrics -H \"Authorization: Bearer $(cat distdb.token)\""))
            .Output.Should()
            .ContainAll(["process_open_fds", "distdb_database_file_bytes{"], "the dashboard needs them from the token for Prometheus");
        (await RunAsync(cluster, """distdb shell --csv -c "SELECT max(price) FROM prices" """)).Output.Should().Contain("120");
        (await File.ReadAllTextAsync(Path.Combine(_folder.FullName, "report.csv"))).Should().StartWith("users");
    }

    [Fact]
    public async Task The_example_in_Python_works_and_skips_a_dead_node()
    {
        var example = Markdown.CodeBlocks("python", Repository.Read("docs/clients/other.md")).Single();
        var command = $"no_proxy='*' '{Prerequisites.Program("python3")}' - <<'END'\n{example}END";
        await using var cluster = await ProcessCluster.StartAsync(2);
        (await RunAsync(cluster, command)).Should().Be((0, "[['hello']]\n"));

        cluster.Master.Kill();
        var inserts = command.Replace("execute(\"CREATE TABLE", "# ", StringComparison.Ordinal);

        (await RunAsync(cluster, inserts)).Should().Be((0, "[['hello'], ['hello']]\n"));
    }

    [Fact]
    public async Task The_job_for_cron_prints_only_if_there_is_a_problem()
    {
        var page = Repository.Read("docs/monitoring.md");
        var job = Markdown.CodeBlocks("sh", page).Single(block => block.Contains("distdb doctor", StringComparison.Ordinal));
        Markdown.CodeBlocks("text", page).Single().Should().EndWith(job);
        await using var cluster = await ProcessCluster.StartAsync(2);
        await Wait.ForAsync(async () => (await RunAsync(cluster, job)).Should().Be((0, "")));

        cluster[2].Kill();
        await Wait.ForAsync(async () => (await RunAsync(cluster, job)).Output.Should().Contain("Node 2 is DOWN"));

        cluster[1].Kill();
        cluster.Master.Kill();
        (await RunAsync(cluster, job)).Output.Should().NotBeEmpty("a cluster that cannot be reached needs an alert too");
    }

    /// <summary>The lines of code that run a tool or send a request. Other tests use TLS and object storage.</summary>
    private static IEnumerable<string> CommandsOf(string document)
    {
        var isShell = false;
        string? session = null;
        foreach (var line in File.ReadLines(Repository.PathOf(document)))
        {
            if (line.StartsWith("```", StringComparison.Ordinal))
            {
                isShell = line == "```sh";
                if (session is not null)
                {
                    yield return session;
                    session = null;
                }
            }
            else if (isShell && (session is not null || line.StartsWith("id=", StringComparison.Ordinal) || line.EndsWith('[')))
            {
                // The lines after it use the variable, or have the rest of the request.
                session += line + "\n";
            }
            else if (_testedElsewhere.Any(command => line.StartsWith(command, StringComparison.Ordinal)))
            {
                continue;
            }
            else if (isShell && line.StartsWith("curl ", StringComparison.Ordinal) && !line.Contains("--cacert", StringComparison.Ordinal))
            {
                yield return line;
            }
            else if (
                isShell
                && !line.Contains("s3://", StringComparison.Ordinal)
                && _commandStarts.Any(start => line.StartsWith(start, StringComparison.Ordinal))
            )
            {
                yield return line;
            }
        }
    }

    /// <summary>Returns a time between two writes.</summary>
    private async Task<string> NoteTimeAsync(ProcessCluster cluster)
    {
        (await RunAsync(cluster, """distdb shell -c "INSERT INTO users (username) VALUES ('before')" """)).ExitCode.Should().Be(0);
        var time = DateTime.UtcNow;
        await cluster.WaitUntilAsync("the clock shows another millisecond", () =>
            Task.FromResult(DateTime.UtcNow > time.AddMilliseconds(2))
        );
        (await RunAsync(cluster, """distdb shell -c "INSERT INTO users (username) VALUES ('after')" """)).ExitCode.Should().Be(0);
        return time.ToString("yyyy-MM-dd'T'HH:mm:ss.fff'Z'", CultureInfo.InvariantCulture);
    }

    /// <summary>
    /// Runs a command with the test cluster's addresses. An HTTP error makes the command fail, and streams end after a short time.
    /// </summary>
    private Task<(int ExitCode, string Output)> RunAsync(ProcessCluster cluster, string command)
    {
        const string Curl = """
            set -eo pipefail
            curl() {
              local token=()
              [[ -z $DISTDB_TOKEN || "$*" == *Authorization* ]] || token=(-H "Authorization: Bearer $DISTDB_TOKEN")
              command curl --no-progress-meter --fail-with-body --max-time 20 "${token[@]}" "$@" || [[ $? = 28 && $1 = -N ]]
            }

            """;
        for (var i = 0; i < 3; i++)
        {
            command = command.Replace($"localhost:{8080 + i}", $"127.0.0.1:{cluster.BasePort + i}", StringComparison.Ordinal);
        }

        command = command.Replace("curl -N ", "curl -N --max-time 1 ", StringComparison.Ordinal);
        return BashCommand.RunAsync(
            _folder.FullName,
            Curl + command,
            ("DISTDB_URL", cluster.Master.Address.ToString()),
            ("DISTDB_TOKEN", _token)
        );
    }
}
