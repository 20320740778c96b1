using DistDb.Tests.Support;
using DistDb.Tools;

namespace DistDb.Tests.System.Sqlite;

/// <summary><c>distdb run</c> with real processes. The suite applications runs other people's programs with it.</summary>
public sealed class RunToolTests(SharedCluster shared) : IClassFixture<SharedCluster>, IDisposable
{
    private const string Seed = "CREATE TABLE t (a); INSERT INTO t VALUES (1)";
    private const string Count = "INSERT INTO t VALUES (1); SELECT count(*) FROM t";

    private static readonly string _application = $"dotnet '{typeof(Program).Assembly.Location}' application";

    private readonly string _folder = Directory.CreateTempSubdirectory("distdb-run-test-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Fact]
    public async Task Documented_commands_lead_from_a_file_to_the_cluster_and_back()
    {
        ReplicatedFile.Run($"{_folder}/app.db", Seed);
        var blocks = Markdown
            .CodeBlocks("sh", Repository.Read("docs/clients/existing-applications.md"))
            .Where(block => block.Contains("App.dll"))
            .ToList();

        blocks.Should().HaveCount(3);
        foreach (var (index, block) in blocks.Index())
        {
            var local = shared.Cluster.Nodes.Aggregate(block, (text, node) =>
                text.Replace($"localhost:808{node.Id}", node.Address.Authority)
            );
            var output = await RunAsync(ExitCode.Success, local.Replace("dotnet App.dll", $"{_application} app.db '{Count}'"));
            output.Should().Contain($"app.db: {index + 2}");
            output.Contains("is not a backup").Should().Be(index < 2);
        }
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Documented_commands_give_a_database_its_foreign_keys_back()
    {
        const string Tables = "CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE c (p REFERENCES p ON DELETE CASCADE)";
        const string Rows = "PRAGMA foreign_keys = OFF; INSERT INTO p VALUES (1); INSERT INTO c VALUES (1)";
        const string Delete = "'DELETE FROM p; SELECT count(*) FROM c'";
        var run = $"distdb run --file ./a.db --database keyless -- {_application} a.db";
        (await shared.Cluster.Master.ExecAsync("CREATE DATABASE keyless WITH foreign_keys = off")).IsOk.Should().BeTrue();
        var refusal = await RunAsync(ExitCode.Failure, $"{run} '{Tables}; {Rows}' a.db {Delete}");
        refusal.Should().Contain("A database without foreign keys");
        var block = Markdown
            .CodeBlocks("sh", Repository.Read("docs/clients/existing-applications.md"))
            .Single(block => block.Contains("app-copy.db"));

        await RunAsync(ExitCode.Success, block.Replace("localhost:8080", shared.Cluster[1].Address.Authority).Replace(" app", " keyless"));

        (await RunAsync(ExitCode.Success, $"{run} {Delete}")).Should().Contain("a.db: 0");
    }

    [Fact]
    public async Task Instances_that_start_at_once_import_once_and_a_start_without_the_hook_fails()
    {
        ReplicatedFile.Run($"{_folder}/a.db", Seed);
        File.Copy($"{_folder}/a.db", $"{_folder}/b.db");

        var outputs = await Task.WhenAll(
            "aab".Select(name =>
                RunAsync(ExitCode.Success, $"distdb run --file {name}.db --database once -- {_application} {name}.db '{Count}'")
            )
        );

        outputs.Should().ContainSingle(output => output.Contains("Imported")).And.Contain(output => output.Contains(".db: 4"));
        (await RunAsync(ExitCode.Failure, $"{_application} a.db '{Count}'")).Should().Contain("file is not a database");
        await RunAsync(ExitCode.Success, $"distdb run --file ./new.db --database once -- {_application}; grep marker new.db");
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Several_files_work_with_tokens_and_TLS_and_without_the_given_node()
    {
        using var authority = new TestAuthority();
        authority.Issue("127.0.0.1");
        await using var cluster = ProcessCluster.Create(
            2,
            _ => [.. authority.Options, "--slow-elections"],
            _ => new Dictionary<string, string> { ["DISTDB_TOKEN"] = GuardedCluster.Admin },
            authority.Trust
        );
        cluster.StartAll();
        await cluster.WaitUntilReadyAsync();
        cluster.Master.Authenticate(GuardedCluster.Admin);
        ReplicatedFile.Run($"{_folder}/a.db", Seed);
        var run =
            $"distdb run --url {cluster.Master.Address} --ca '{authority.CaPath}' --file a.db --database a --file b.db --database b --";
        await File.WriteAllTextAsync($"{_folder}/.env", $"DISTDB_TOKEN={GuardedCluster.Admin}");
        (await RunAsync(ExitCode.Success, $"{run} {_application} a.db '{Count}' b.db '{Seed}'")).Should().Contain("with the role admin");
        var created = await cluster.Master.PostAsync("/tokens", """{"name":"app","role":"write","databases":["a","b"]}""");
        var token = created.Json.GetProperty("token").GetString();
        foreach (var node in cluster.Nodes)
        {
            node.Authenticate(token);
            await cluster.WaitUntilAsync("the token is valid, but not for other databases", async () =>
                (await node.GetAsync("/backup/main")).Code == "forbidden"
            );
        }

        var running = RunAsync(
            ExitCode.Success,
            $"""
            DISTDB_TOKEN={token} {run} bash -c 'touch started; while [[ -e started ]]; do sleep 0.1; done; "$@"' - \
              {_application} b.db '{Count}' a.db "VACUUM INTO 'copy.db'" copy.db '{Count}'
            """
        );
        await cluster.WaitUntilAsync("the program has started", () => running.IsCompleted || File.Exists($"{_folder}/started"));
        cluster.Master.Kill();
        File.Delete($"{_folder}/started");

        (await running).Should().Contain("b.db: 2").And.Contain("copy.db: 3").And.Contain("copy.db is a local file, and NOT replicated");
        (await running).Should().NotContain("with the role admin");
    }

    [Fact]
    public async Task File_that_is_written_locally_is_reported()
    {
        var script = $"distdb run --file a.db --database a -- {_application} :memory: \"ATTACH 'a.db' AS a; CREATE TABLE a.t (b)\"";

        (await RunAsync(ExitCode.Failure, script)).Should().Contain("a.db was modified locally");
    }

    [Fact]
    public async Task Misspelt_file_is_reported_unless_the_check_is_turned_off()
    {
        var run = "distdb run --file ./misspelt.db --database misspelt";

        (await RunAsync(ExitCode.Failure, $"{run} -- {_application} a.db '{Seed}'"))
            .Should()
            .Contain("a.db is a local file")
            .And.Contain("misspelt.db. Correct --file");

        await RunAsync(ExitCode.Success, $"{run} -- {_application} a.db '{Count}' misspelt.db '{Seed}'");
        await RunAsync(ExitCode.Success, $"{run} --grace 0 -- {_application} a.db '{Count}'");
    }

    [Theory]
    [InlineData("true", "has not loaded DistDb")]
    [InlineData($"APP b.db \"{Seed}\"", "but not a.db")]
    [InlineData("APP :memory: \"ATTACH 'a.db' AS a; CREATE TABLE a.t (b)\"", "a.db was modified locally")]
    public async Task Program_that_does_not_replicate_is_ended(string command, string problem)
    {
        await File.WriteAllTextAsync($"{_folder}/server.sh", $"{command.Replace("APP", _application)}; timeout 120 tail -f /dev/null");

        var output = await RunAsync(ExitCode.Failure, "distdb run --file a.db --database a --grace 5 -- bash server.sh");

        output.Should().Contain("The program was stopped").And.Contain(problem);
    }

    [Fact]
    public async Task Name_keeps_its_path_at_a_start_that_begins_with_another_file()
    {
        var run = $"distdb run --file a.db --database named -- {_application}";

        var output = await RunAsync(
            ExitCode.Success,
            $"mkdir export; {run} a.db '{Seed}'; {run} export/a.db 'DROP TABLE IF EXISTS t' a.db '{Count}'"
        );

        output.Should().Contain("a.db: 2");
    }

    [Theory]
    [InlineData("TERM")]
    [InlineData("HUP")]
    [InlineData("USR1")]
    public Task Signal_reaches_the_program_and_its_exit_code_is_passed_on(string signal) =>
        RunAsync(
            42,
            "env --default-signal distdb run --file a.db --database a -- "
                + $"bash -c 'trap \"exit 42\" {signal}; kill -{signal} $PPID; for i in $(seq 600); do sleep 0.1; done'"
        );

    [Fact]
    public async Task Program_without_the_hook_is_reported_and_gets_only_its_own_arguments_and_variables()
    {
        await File.WriteAllTextAsync($"{_folder}/.env", "SECRET=of-the-cluster");

        var output = await RunAsync(
            ExitCode.Failure,
            """distdb run --file a.db --database a -- sh -c 'echo "[$SECRET$*]"' - --help @x '' -- --url"""
        );

        output.Should().Contain("[--help @x  -- --url]").And.Contain("has not loaded DistDb, so its files are NOT replicated");
    }

    [Fact]
    public async Task Program_gets_no_secret_of_the_cluster_and_keeps_its_own_configuration()
    {
        var output = await RunAsync(
            ExitCode.Failure,
            """
            export DISTDB_CLUSTER_SECRET=hidden DISTDB_BACKUP_KEY_FILE=hidden DISTDB_TO_TOKEN=hidden DISTDB__CLUSTER_SECRET=own
            distdb run --file a.db --database a -- env
            """
        );

        output.Should().NotContain("=hidden").And.Contain("DISTDB__CLUSTER_SECRET=own").And.NotContain("role admin");
    }

    [Fact]
    public async Task No_other_user_can_replace_the_hook()
    {
        // The shell prints the permissions of the hook, and of its folders up to the test's.
        const string Show = """
            distdb run --file a.db --database a -- sh -c 'f=$DOTNET_STARTUP_HOOKS; echo "in $f"
              while [ "$f" != "$PWD" ] && [ "$f" != / ]; do stat -c %a "$f"; f=$(dirname "$f"); done' || true
            """;

        (await RunAsync(ExitCode.Success, $"umask 0; export XDG_DATA_HOME=$PWD/new; {Show}"))
            .Should()
            .Contain($"in {_folder}/new/distdb/hook/")
            .And.Contain("644\n700\n700\n700\n700\n");
        (await RunAsync(ExitCode.Success, $"umask 0; chmod 777 new/distdb; export XDG_DATA_HOME=$PWD/new; {Show}"))
            .Should()
            .NotContain($"in {_folder}/")
            .And.Contain("644\n700\n");
        (await RunAsync(ExitCode.Success, "umask 0; stat -c %a $(distdb run --extract image/hook) image/hook image"))
            .Should()
            .Contain("644\n755\n755");
        (await RunAsync(ExitCode.Failure, "mkdir -m 777 open; distdb run --extract open")).Should().Contain("is writable by all users");
    }

    /// <summary>SQLite3MC.PCLRaw.provider 2.4.0 encrypts the file if the program runs alone.</summary>
    [Fact]
    public async Task File_of_another_provider_is_never_written_as_plain_text()
    {
        var encrypt = $"{_application} --sqlite3mc secrets.db \"PRAGMA key = 'k'; {Seed}\"";
        await RunAsync(ExitCode.Success, $"{encrypt}; test -s secrets.db; if grep -q SQLite secrets.db; then exit 1; fi; rm secrets.db");

        var output = await RunAsync(ExitCode.Failure, $"distdb run --file a.db --database a -- {encrypt}");

        output.Should().Contain("\"secrets.db\" was not opened, because the application has loaded SQLite3MC.PCLRaw.provider");
        File.Exists($"{_folder}/secrets.db").Should().BeFalse();
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Plugin_that_can_be_unloaded_uses_the_cluster()
    {
        var output = await RunAsync(
            ExitCode.Success,
            $"distdb run --file ./a.db --database plugin -- {_application} --plugin a.db '{Seed}; {Count}'; grep marker a.db"
        );

        output.Should().Contain("a.db: 2");
    }

    [Fact]
    public async Task Local_time_is_refused_outside_of_UTC_unless_a_keyword_accepts_UTC()
    {
        const string Run = "distdb run --file a.db --database zoned";
        const string Default = "CREATE TABLE d (a DEFAULT (datetime(0, 'unixepoch', 'localtime')))";
        const string Insert = "INSERT INTO d DEFAULT VALUES RETURNING a";
        await RunAsync(ExitCode.Success, $"TZ=UTC {Run} -- {_application} --now a.db");

        (await RunAsync(ExitCode.Failure, $"TZ=America/New_York {Run} -- {_application} --now a.db"))
            .Should()
            .Contain("The statement converts between UTC and local time");
        (
            await RunAsync(
                ExitCode.Success,
                $"TZ=Europe/London {Run} --keywords 'Accept UTC=true' -- {_application} a.db \"{Default}; {Insert}\""
            )
        )
            .Should()
            .Contain("a.db: 1970-01-01 00:00:00");
        (await RunAsync(ExitCode.Failure, $"TZ=Europe/London {Run} -- {_application} a.db '{Insert}'"))
            .Should()
            .Contain("The statement converts between UTC and local time");
        (await RunAsync(ExitCode.Failure, $"TZ=Asia/Tokyo distdb shell --database zoned -c 'BEGIN; {Insert}; COMMIT'"))
            .Should()
            .Contain("The statement converts between UTC and local time");
        (await RunAsync(ExitCode.Success, "TZ=Asia/Tokyo distdb shell --database zoned --csv -c 'SELECT count(*) AS n FROM d'"))
            .Should()
            .Match("n*1*");
    }

    [Theory]
    [InlineData("--file a.db --database a", "Specify either a program")]
    [InlineData("--file a.db -- true", "its own --database")]
    [InlineData("--file a.db --file b.db --database a --database A -- true", "its own --database")]
    [InlineData("--file a.db --database a/b -- true", "not a valid database name")]
    [InlineData("--fiel a.db --database a -- true", "\"--fiel\" is unknown")]
    [InlineData("--file a.db --database a -- no-such-program", "was not found")]
    [InlineData("--file a.db --database a --keywords Token=x -- true", "a separate option")]
    public async Task Wrong_usage_starts_nothing(string arguments, string message) =>
        (await RunAsync(ExitCode.WrongUsage, $"distdb run {arguments}")).Should().Contain(message);

    private async Task<string> RunAsync(int expected, string script)
    {
        var (exitCode, output) = await BashCommand.RunAsync(
            _folder,
            $"set -e; {script}",
            ("DISTDB_URL", $"{shared.Cluster[1].Address}"),
            ("XDG_DATA_HOME", _folder)
        );
        exitCode.Should().Be(expected, "{0}", output);
        return output;
    }
}
