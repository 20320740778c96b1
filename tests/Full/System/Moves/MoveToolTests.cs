using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using Dapper;
using DistDb.Data;
using DistDb.Tests.Support;
using DistDb.Tests.System.Backups;
using DistDb.Tools;
using static DistDb.Tests.System.Moves.ClusterPair;

namespace DistDb.Tests.System.Moves;

/// <summary><c>distdb move</c> between two clusters of real processes, and the clients of the moved database.</summary>
public sealed class MoveToolTests(ClusterPair pair) : IClassFixture<ClusterPair>
{
    public static TheoryData<string> Steps => ["fence", "download", "upload", "commit", "activate", "delete"];

    /// <summary>The small form has only the step after which neither cluster accepts writes, and the move cannot be undone.</summary>
    public static TheoryData<string> CrashSteps => TestSize.Of<TheoryData<string>>(small: ["commit"], large: Steps);

    private ProcessCluster Source => pair.Source;

    private ProcessCluster Target => pair.Target;

    [Fact]
    public async Task Provider_follows_there_and_back_under_load_without_an_error()
    {
        await using var load = new Load(ConnectionString("busy", await pair.CreateAsync("busy")));
        foreach (var (from, to) in ((ProcessCluster, ProcessCluster)[])[(Source, Target), (Target, Source), (Source, Target)])
        {
            await load.ProgressAsync();
            await MoveAsync("busy", from, to);
        }

        await load.RequireExactlyOnceAsync(Target, "busy");
    }

    [Theory]
    [MemberData(nameof(CrashSteps))]
    public async Task Same_command_completes_the_move_after_the_tool_and_both_masters_were_killed(string step)
    {
        var database = $"killed_{step}";
        await using var load = new Load(ConnectionString(database, await pair.CreateAsync(database)), hasTransactions: false);
        await load.ProgressAsync();
        var tool = new TaskCompletionSource<Process>();
        await using (var proxy = new StepProxy(pair, step, KillAsync))
        {
            using var process = Process.Start(DistDbProcess.Executable, ArgumentsOf(database, Source, Target, proxy.Addresses));
            tool.SetResult(process);
            await process.WaitForExitAsync();
            proxy.HasInterrupted.Should().BeTrue();
        }

        Source.Master.Kill();
        Target.Master.Kill();
        await Task.WhenAll(Source.RestartAsync(Source.Master), Target.RestartAsync(Target.Master));
        (await AcceptsWritesAsync(Source, database)).Should().BeFalse();
        (await AcceptsWritesAsync(Target, database)).Should().Be(step is "activate" or "delete");

        await MoveAsync(database, Source, Target);

        await RequireStateAsync(database, isMoved: true);
        await load.RequireExactlyOnceAsync(Target, database);

        async Task<bool> KillAsync()
        {
            var process = await tool.Task;
            process.Kill();
            await process.WaitForExitAsync();
            return false;
        }
    }

    [Theory]
    [MemberData(nameof(Steps))]
    public async Task Move_is_completed_or_undone_after_a_lost_response(string step)
    {
        var database = $"lost_{step}";
        await pair.CreateAsync(database);
        await using var proxy = new StepProxy(pair, step, () => Task.FromResult(false));

        var (exitCode, output) = await RunAsync(ArgumentsOf(database, Source, Target, proxy.Addresses));

        proxy.HasInterrupted.Should().BeTrue();
        var isMoved = step is not ("fence" or "upload");
        exitCode.Should().Be(isMoved ? ExitCode.Success : ExitCode.Failure, output);
        output.Should().Contain(isMoved ? "has moved" : "was undone");
        await RequireStateAsync(database, isMoved);
    }

    [Theory]
    [Trait("Suite", "large")]
    [MemberData(nameof(Steps))]
    public async Task Second_run_overtakes_the_first_at_any_step(string step)
    {
        var database = $"twice_{step}";
        await using var load = new Load(ConnectionString(database, await pair.CreateAsync(database)));
        await using var proxy = new StepProxy(pair, step, async () =>
        {
            await MoveAsync(database, Source, Target);
            await load.ProgressAsync();
            return true;
        });

        var (exitCode, output) = await RunAsync(ArgumentsOf(database, Source, Target, proxy.Addresses));

        exitCode.Should().Be(ExitCode.Success, output);
        await RequireStateAsync(database, isMoved: true);
        await load.RequireExactlyOnceAsync(Target, database);
    }

    [Theory]
    [InlineData("upload", Traits = ["Suite", "large"])]
    [InlineData("commit")]
    public async Task Only_one_of_two_targets_gets_the_database(string step)
    {
        var database = $"rival_{step}";
        (await SendAsync(Source, "main", $"CREATE DATABASE {database}")).IsOk.Should().BeTrue();
        await using var third = await ProcessCluster.StartAsync(0);
        await File.WriteAllTextAsync(TokenFileOf(third), "this-cluster-needs-no-token-0123456789");
        var rival = (ExitCode: -1, Output: "");
        await using var proxy = new StepProxy(pair, step, async () =>
        {
            rival = await RunAsync(ArgumentsOf(database, Source, third));
            return true;
        });

        var first = await RunAsync(ArgumentsOf(database, Source, Target, proxy.Addresses));

        var (winner, loser) = step == "commit" ? (Target, third) : (third, Target);
        (first.ExitCode == 0, rival.ExitCode == 0).Should().Be((winner == Target, winner == third), first.Output + rival.Output);
        (await SendAsync(winner, database, "CREATE TABLE t (a)")).IsOk.Should().BeTrue();
        (await SendAsync(loser, database, "SELECT 1")).Code.Should().Be("no_such_database");
        (await SendAsync(Source, database, "SELECT 1")).Json.GetProperty("address").GetString().Should().Be(AddressOf(winner));
    }

    [Fact]
    public async Task Freeze_is_lifted_by_cancel_and_if_the_target_is_down()
    {
        await pair.CreateAsync("stuck");
        var freeze = $$"""{"step":"fence","other_cluster":"{{Guid.NewGuid()}}","address":"http://127.0.0.1:2"}""";
        (await Source.Master.PostAsync("/moves/stuck", freeze)).IsOk.Should().BeTrue();
        (await SendAsync(Source, "stuck", "INSERT INTO t VALUES (1)")).Should().Match<Answer>(a => a.Code == "moving" && a.Status == 503);
        (await SendAsync(Source, "stuck", "SELECT * FROM t")).IsOk.Should().BeTrue();

        (await RunAsync([.. ArgumentsOf("stuck", Source, Target), "--cancel"])).Output.Should().Contain("stuck stays in this cluster.");
        await RequireStateAsync("stuck", isMoved: false);

        (await Source.Master.PostAsync("/moves/stuck", freeze)).IsOk.Should().BeTrue();
        (await RunAsync(ArgumentsOf("stuck", Source, Target, (AddressOf(Source), "http://127.0.0.1:2"))))
            .ExitCode.Should()
            .Be(ExitCode.Unreachable);
        await RequireStateAsync("stuck", isMoved: false);
    }

    [Fact]
    public async Task Two_runs_can_cancel_a_move_at_once()
    {
        await pair.CreateAsync("cancelled");
        string[] cancel = [.. ArgumentsOf("cancelled", Source, Target), "--cancel"];
        (int ExitCode, string Output)[] cancels = [];
        await using var proxy = new StepProxy(pair, "upload", async () =>
        {
            cancels = await Task.WhenAll(RunAsync(cancel), RunAsync(cancel));
            return true;
        });

        var (exitCode, output) = await RunAsync(ArgumentsOf("cancelled", Source, Target, proxy.Addresses));

        cancels.Should().HaveCount(2).And.OnlyContain(run => run.ExitCode == 0 && run.Output.Contains("cancelled stays in this cluster."));
        exitCode.Should().Be(ExitCode.Failure);
        output.Should().Contain("was undone");
        await RequireStateAsync("cancelled", isMoved: false);
    }

    [Fact]
    public async Task Move_is_not_reported_as_undone_while_the_database_is_frozen()
    {
        await pair.CreateAsync("frozen");
        await using var proxy = new StepProxy(pair, "upload", async () =>
        {
            await RunAsync([.. ArgumentsOf("frozen", Source, Target), "--cancel"]);
            var freeze = $$"""{"step":"fence","other_cluster":"{{Guid.NewGuid()}}","address":"http://127.0.0.1:2"}""";
            return (await Source.Master.PostAsync("/moves/frozen", freeze)).IsOk;
        });

        var (exitCode, output) = await RunAsync(ArgumentsOf("frozen", Source, Target, proxy.Addresses));

        exitCode.Should().Be(ExitCode.Failure);
        output.Should().Contain("is unfinished").And.NotContain("undone");
        (await AcceptsWritesAsync(Source, "frozen")).Should().BeFalse();
    }

    [Fact]
    public async Task Database_is_taken_back_only_on_demand_if_its_target_was_started_empty_after_the_commit()
    {
        (await SendAsync(Source, "main", "CREATE DATABASE orphan")).IsOk.Should().BeTrue();
        (await SendAsync(Source, "orphan", "CREATE TABLE t (a)")).IsOk.Should().BeTrue();
        var freeze = $$"""{"step":"fence","other_cluster":"{{Guid.NewGuid()}}","address":"{{AddressOf(Target)}}"}""";
        (await Source.Master.PostAsync("/moves/orphan", freeze)).IsOk.Should().BeTrue();
        string[] here = ["--url", AddressOf(Source), "--token-file", TokenFileOf(Source)];
        string[] move = ArgumentsOf("orphan", Source, Target);
        (await RunAsync(["status", .. here])).Output.Should().Contain("\"orphan\" is being moved");
        (await Source.Master.GetAsync("/metrics")).Text.Should().MatchRegex(@"(?m)^distdb_problem\{.*""move_unfinished"".*\} 1");
        await RequireFailureAsync([.. move, "--take-back", "--force"], "has not moved away");
        var id = (await Source.Master.GetAsync("/moves/orphan")).Json.GetProperty("id").GetRawText();
        (await Source.Master.PostAsync("/moves/orphan", $$"""{"step":"commit","id":{{id}}}""")).IsOk.Should().BeTrue();

        await RequireFailureAsync(["doctor", .. here], "--take-back");
        await RequireFailureAsync(move, "use --take-back");
        await RequireFailureAsync([.. move, "--cancel"], "use --take-back");
        await RequireFailureAsync([.. move, "--take-back"], "add --force");

        // Like a target that was recovered, and so has another id. The forwarding address is enough to find it.
        (await SendAsync(Target, "main", "CREATE DATABASE orphan")).IsOk.Should().BeTrue();
        string[] force = ["move", "orphan", "--take-back", "--force", .. here];
        await RequireFailureAsync([.. force, "--to-token-file", TokenFileOf(Target)], "The target still has");
        await RequireFailureAsync(force, "The target requires its own admin token");
        (await RunAsync(move)).Output.Should().Contain("recovered target").And.NotContain("--take-back");
        (await SendAsync(Target, "main", "DROP DATABASE orphan")).IsOk.Should().BeTrue();
        (await AcceptsWritesAsync(Source, "orphan")).Should().BeFalse();

        (await RunAsync([.. move, "--take-back", "--force"])).ExitCode.Should().Be(ExitCode.Success);

        await RequireStateAsync("orphan", isMoved: false);
        (await RunAsync(["doctor", .. here])).Output.Should().NotContain("\"orphan\"");
    }

    [Fact]
    public async Task Database_that_its_target_has_is_not_taken_back()
    {
        await pair.CreateAsync("wanted");
        string[] takeBack = [.. ArgumentsOf("wanted", Source, Target), "--take-back", "--force"];
        var output = "";
        await using var proxy = new StepProxy(pair, "commit", async () =>
        {
            (_, output) = await RunAsync(takeBack);
            return true;
        });

        (await RunAsync(ArgumentsOf("wanted", Source, Target, proxy.Addresses))).ExitCode.Should().Be(ExitCode.Success);

        output.Should().Contain("The target still has");
        await RequireFailureAsync(takeBack, "is complete");
        await RequireStateAsync("wanted", isMoved: true);
    }

    [Fact]
    public async Task Impossible_moves_change_nothing()
    {
        await pair.CreateAsync("both");
        (await SendAsync(Target, "main", "CREATE DATABASE both")).IsOk.Should().BeTrue();
        await pair.CreateAsync("clash");
        (await Target.Master.PostAsync("/tokens", """{"name":"clash","role":"read"}""")).IsOk.Should().BeTrue();

        foreach (
            var (database, to, expected) in ((string, ProcessCluster, string)[])
                [
                    ("both", Target, "The target already has a database"),
                    ("both", Source, "the same cluster"),
                    ("clash", Target, "The token \"clash\" already exists"),
                    ("nowhere", Target, "does not exist"),
                    ("main", Target, "cannot be moved"),
                ]
        )
        {
            var (exitCode, output) = await RunAsync(ArgumentsOf(database, Source, to));
            exitCode.Should().Be(ExitCode.Failure, output);
            output.Should().Contain(expected);
        }

        (await AcceptsWritesAsync(Source, "both")).Should().BeTrue();
        await RequireStateAsync("clash", isMoved: false);
    }

    [Fact]
    public async Task Provider_finds_a_database_that_has_moved_back_and_was_forgotten_at_the_target()
    {
        await using var connection = new DistDbConnection(ConnectionString("back", await pair.CreateAsync("back")));
        await MoveAsync("back", Source, Target);
        await connection.ExecuteAsync("INSERT INTO t VALUES (1)");
        await MoveAsync("back", Target, Source);
        (await RunAsync("move", "back", "--forget", "--url", AddressOf(Target), "--token-file", TokenFileOf(Target)))
            .ExitCode.Should()
            .Be(0);

        await connection.Awaiting(c => c.ExecuteAsync("DELETE FROM t")).Should().ThrowAsync<DistDbException>();

        (await connection.ExecuteAsync("DELETE FROM t")).Should().Be(1);
    }

    [Fact]
    public async Task Provider_creates_and_drops_databases_at_the_source_although_its_own_has_left()
    {
        await pair.CreateAsync("parent");
        await MoveAsync("parent", Source, Target);
        await using var connection = new DistDbConnection(ConnectionString("parent", await File.ReadAllTextAsync(TokenFileOf(Source))));

        await connection.ExecuteAsync("CREATE DATABASE child");
        (await SendAsync(Source, "child", "SELECT 1")).IsOk.Should().BeTrue();
        await connection.ExecuteAsync("DROP DATABASE child");
    }

    [Fact]
    public async Task Clients_that_do_not_follow_get_the_address_until_it_is_forgotten()
    {
        var token = await pair.CreateAsync("told");
        using var http = new HttpClient
        {
            BaseAddress = Source[1].Address,
            DefaultRequestHeaders = { Authorization = new("Bearer", token) },
        };
        using var feed = new StreamReader(await http.GetStreamAsync("/changes?database=told"));
        await using var following = new DistDbConnection(ConnectionString("told", token));
        await following.OpenAsync();
        await using var reading = following.BeginTransaction(new DistDbTransactionOptions { Mode = DistDbTransactionMode.ReadOnly });
        await following.QueryAsync("SELECT * FROM t", transaction: reading);

        await MoveAsync("told", Source, Target);

        (await feed.ReadToEndAsync()).Should().Contain("event: moved").And.Contain($"\"address\":\"{AddressOf(Target)}\"");
        using var again = await http.GetAsync("/changes?database=told");
        again.StatusCode.Should().Be(HttpStatusCode.MisdirectedRequest, "{0}", await again.Content.ReadAsStringAsync());
        (await Source.Master.GetAsync("/backup/told")).Code.Should().Be("moved");
        (await Source.Master.PostAsync("/transactions", """{"database":"told"}""")).Code.Should().Be("moved");
        (await Source.Master.PostAsync("""{"command":"exec","database":"told","query":"DELETE FROM t","wait":false}"""))
            .Code.Should()
            .Be("moved");
        (await SendAsync(Source, "main", "CREATE DATABASE copied TEMPLATE told")).Code.Should().Be("no_such_database");
        (await SendAsync(Source, "main", "CREATE DATABASE told TEMPLATE main")).Code.Should().Be("conflict");
        var listed = (await Source.Master.GetAsync("/databases")).Json;
        listed.GetProperty("databases").GetRawText().Should().NotContain("told");
        listed.GetProperty("moved").GetRawText().Should().Contain("\"told\"");
        (await following.Awaiting(c => c.QueryAsync("SELECT * FROM t", transaction: reading)).Should().ThrowAsync<DistDbException>())
            .Which.Should()
            .Match<DistDbException>(e => e.Code == "transaction_lost" && e.IsTransient);
        foreach (var trusted in (string[])["", "http://127.0.0.1:2"])
        {
            await using var connection = new DistDbConnection(
                $"Servers={AddressOf(Source)};Database=told;Token={token};Trusted Servers={trusted}"
            );
            var error = (
                await connection.Awaiting(c => c.ExecuteAsync("INSERT INTO t VALUES (1)")).Should().ThrowAsync<DistDbException>()
            ).Which;
            (error.Code, error.MovedTo, error.Outcome, error.IsTransient)
                .Should()
                .Be(("moved", AddressOf(Target), DistDbOutcome.NotDone, false));
            error.Message.Should().Contain("Trusted Servers");
        }

        (await RunAsync("move", "told", "--forget", "--url", AddressOf(Source), "--token-file", TokenFileOf(Source)))
            .ExitCode.Should()
            .Be(0);
        (await SendAsync(Source, "told", "SELECT 1")).Code.Should().Be("no_such_database");
        (await SendAsync(Target, "told", "SELECT count(*) FROM t")).Rows.Should().Be("[[0]]");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Write_whose_response_is_lost_before_the_move_is_applied_once(bool isTransaction)
    {
        var database = $"unknown_{isTransaction}".ToLowerInvariant();
        var text = ConnectionString(database, await pair.CreateAsync(database));
        var settings = ParsedConnectionString.Of(text);
        var cluster = new DistDb.Data.Cluster(
            settings.Servers,
            new(HttpClients.Of(ca: null), settings.Token, settings.Servers),
            settings.TrustedServers
        );
        var lossy = new LosingTransport(cluster.Network, () => MoveAsync(database, Source, Target));
        cluster.Transport = lossy;
        await using var source = new DistDbDataSource(text, cluster);
        await using var connection = await source.OpenConnectionAsync();

        await using (var transaction = isTransaction ? await connection.BeginTransactionAsync() : null)
        {
            (await connection.ExecuteScalarAsync<long>("INSERT INTO t VALUES ('once') RETURNING rowid", transaction: transaction))
                .Should()
                .Be(1);
            await (transaction?.CommitAsync() ?? Task.CompletedTask);
        }

        lossy.HasLost.Should().BeTrue();
        (await connection.QueryAsync<string>("SELECT a FROM t")).Should().Equal("once");
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Odd_content_arrives_unchanged()
    {
        var scripts = OddContent.Scripts.Where(script => !script.Key.EndsWith("of an extension", StringComparison.Ordinal));
        foreach (var (number, (name, steps)) in scripts.Index())
        {
            var database = $"odd_{number}";
            (await SendAsync(Source, "main", $"CREATE DATABASE {database}")).IsOk.Should().BeTrue();
            foreach (var step in steps.Append("PRAGMA user_version = 7"))
            {
                await OddContent.RunAsync(Source.Master, database, step);
            }

            var content = await OddContent.ReadAsync(Source.Master, database);

            await MoveAsync(database, Source, Target);

            (await OddContent.ReadAsync(Target.Master, database)).Should().Equal(content, name);
        }
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task Archive_of_the_target_restores_the_database_from_a_backup_before_its_arrival()
    {
        var archive = Path.Combine(Source.Folder, "archive");
        await using var target = await ProcessCluster.StartAsync(0, "--archive", archive, "--archive-every", "1s");
        await File.WriteAllTextAsync(TokenFileOf(target), "this-cluster-needs-no-token-0123456789");
        var (backup, url) = (Path.Combine(target.Folder, "before.tar"), AddressOf(target));
        await RequireSuccessAsync("backup", "--to", backup, "--url", url);
        (await SendAsync(Source, "main", "CREATE DATABASE archived")).IsOk.Should().BeTrue();
        const string Create = """{"command":"exec","database":"archived","id":"first","query":"CREATE TABLE t AS SELECT 1 AS a"}""";
        (await Source.Master.PostAsync(Create)).IsOk.Should().BeTrue();
        await MoveAsync("archived", Source, target);
        (await SendAsync(target, "archived", "CREATE INDEX i ON t (a)")).IsOk.Should().BeTrue();
        var last = await target.Master.PostAsync(
            """{"command":"exec","database":"archived","id":"next","query":"INSERT INTO t VALUES (2)"}"""
        );
        await target.WaitUntilArchivedAsync(last.Index);
        (await SendAsync(target, "main", "DROP DATABASE archived")).IsOk.Should().BeTrue();

        await RequireSuccessAsync("restore", "archived", "--from", backup, "--archive", archive, "--at", $"{last.Index}", "--url", url);

        (await SendAsync(target, "archived", "SELECT a FROM t")).Rows.Should().Be("[[1],[2]]");

        static async Task RequireSuccessAsync(params string[] arguments)
        {
            var (exitCode, output) = await RunAsync(arguments);
            exitCode.Should().Be(ExitCode.Success, output);
        }
    }

    [Fact]
    public async Task Documented_command_and_proxy_work()
    {
        var nginx = Prerequisites.Program("nginx");
        var (moved, kept) = (await pair.CreateAsync("shop_7"), await pair.CreateAsync("shop_70"));
        var (folder, port) = (Directory.CreateDirectory(Path.Combine(Source.Folder, "nginx")).FullName, FreePorts.Find(1));
        var document = Repository
            .Read("docs/tenants.md")
            .Split("\n## Move a database")[1]
            .Replace("listen 8080", $"listen 127.0.0.1:{port}");
        foreach (var node in (int[])[1, 2])
        {
            document = document
                .Replace($"10.0.0.{node}:8080", Source[node].Address.Authority)
                .Replace($"10.0.1.{node}:8080", Target[node].Address.Authority);
        }

        var (exitCode, output) = await BashCommand.RunAsync(
            folder,
            document.Split('\n').Single(line => line.StartsWith("distdb move ", StringComparison.Ordinal)),
            ("DISTDB_URL", AddressOf(Source)),
            ("DISTDB_TOKEN_FILE", TokenFileOf(Source)),
            ("DISTDB_TO_TOKEN", await File.ReadAllTextAsync(TokenFileOf(Target)))
        );
        exitCode.Should().Be(0, output);

        await File.WriteAllTextAsync(
            Path.Combine(folder, "nginx.conf"),
            $$"""
            daemon off; master_process off; pid nginx.pid; events {}
            http {
              access_log off; client_body_temp_path body; proxy_temp_path proxy;
              fastcgi_temp_path fastcgi; uwsgi_temp_path uwsgi; scgi_temp_path scgi;
              {{Markdown.CodeBlocks("nginx", document).Single()}}
            }
            """
        );
        using var proxy = Process.Start(nginx, ["-p", folder, "-c", "nginx.conf", "-e", "error.log"]);
        try
        {
            await Wait.UntilAsync("nginx listens", () => File.Exists(Path.Combine(folder, "nginx.pid")));
            Uri entrance = new($"http://127.0.0.1:{port}");
            (await InsertAsync(entrance, "shop_7", moved)).Should().Contain("\"affected_row_count\":1");
            (await InsertAsync(entrance, "shop_70", kept)).Should().Contain("\"affected_row_count\":1");
            (await InsertAsync(Source.Master.Address, "shop_7", moved)).Should().Contain("\"code\":\"moved\",\"address\":\"http://");
            (await SendAsync(Target, "shop_7", "SELECT count(*) FROM t")).Rows.Should().Be("[[1]]");
        }
        finally
        {
            proxy.Kill();
            await proxy.WaitForExitAsync();
        }

        static async Task<string> InsertAsync(Uri server, string database, string token)
        {
            using var http = new HttpClient { BaseAddress = server, DefaultRequestHeaders = { Authorization = new("Bearer", token) } };
            using var body = new StringContent("""{"requests":[{"type":"execute","stmt":{"sql":"INSERT INTO t VALUES (1)"}}]}""");
            using var response = await http.PostAsync($"/db/{database}/v2/pipeline", body);
            return await response.Content.ReadAsStringAsync();
        }
    }

    private static async Task RequireFailureAsync(string[] arguments, string expected)
    {
        var (exitCode, output) = await RunAsync(arguments);
        exitCode.Should().Be(ExitCode.Failure, output);
        output.Should().Contain(expected);
    }

    private static async Task<bool> AcceptsWritesAsync(ProcessCluster cluster, string database)
    {
        var answer = await SendAsync(cluster, database, "DELETE FROM t WHERE 0");
        answer.Code.Should().BeOneOf(null, "moving", "moved", "no_such_database");
        return answer.IsOk;
    }

    private string ConnectionString(string database, string token) =>
        $"Servers={AddressOf(Source)};Trusted Servers={AddressOf(Target)};Database={database};Token={token};Command Timeout=300";

    /// <summary>Requires that one cluster serves a database, and that the other has no file of it.</summary>
    private async Task RequireStateAsync(string database, bool isMoved)
    {
        var (owner, other) = isMoved ? (Target, Source) : (Source, Target);
        (await AcceptsWritesAsync(owner, database)).Should().BeTrue();
        (await SendAsync(other, database, "DELETE FROM t WHERE 0")).Code.Should().Be(isMoved ? "moved" : "no_such_database");
        await other.WaitUntilAsync("its files are deleted", () => !other.Nodes.Any(node => File.Exists(node.PathOf(database))));
    }

    /// <summary>Loses the answer to the first write or commit, and does something before the provider learns of that.</summary>
    private sealed class LosingTransport(DistDb.Data.Calls.ICallTransport inner, Func<Task> meanwhile) : DistDb.Data.Calls.ICallTransport
    {
        private DistDb.Data.Calls.Call? _lost;

        public bool HasLost => _lost is not null;

        public async Task<DistDb.Data.Calls.Answer> CallAsync(Uri server, DistDb.Data.Calls.Call call, CancellationToken cancellation)
        {
            // The transaction's node would remember its commit.
            if (call.Kind == DistDb.Data.Calls.CallKind.Commit && HasLost)
            {
                throw NodeFailure.Unreachable(server, "it is down", mayBeDone: false);
            }

            var answer = await inner.CallAsync(server, call, cancellation);
            if (call.Id is null || HasLost)
            {
                return answer;
            }

            _lost = call;
            await meanwhile();
            throw NodeFailure.Unreachable(server, "the answer was lost", mayBeDone: true);
        }
    }

    /// <summary>Clients of the provider that insert different values, and read each at once. Any error fails the test.</summary>
    private sealed class Load : IAsyncDisposable
    {
        private readonly ConcurrentQueue<string> _acknowledged = [];
        private readonly CancellationTokenSource _abort = new();
        private readonly Task[] _clients;
        private volatile bool _isOver;

        /// <param name="connectionString">The database.</param>
        /// <param name="hasTransactions">False if nodes are killed, which ends their transactions with an error.</param>
        public Load(string connectionString, bool hasTransactions = true) =>
            _clients = [.. Enumerable.Range(0, 4).Select(n => Task.Run(() => RunAsync(connectionString, n, hasTransactions && n < 2)))];

        /// <summary>Waits for further writes.</summary>
        public async Task ProgressAsync()
        {
            var count = _acknowledged.Count + 20;
            await Wait.UntilAsync("the clients write", () => _acknowledged.Count >= count || _clients.Any(client => client.IsCompleted));
            await Task.WhenAll(_clients.Where(client => client.IsCompleted));
        }

        public async Task RequireExactlyOnceAsync(ProcessCluster owner, string database)
        {
            await ProgressAsync();
            _isOver = true;
            await Task.WhenAll(_clients);
            var rows = (await SendAsync(owner, database, "SELECT a FROM t")).Json.GetProperty("rows").EnumerateArray();
            rows.Select(row => row[0].GetString()).Order().Should().Equal(_acknowledged.Order());
        }

        public async ValueTask DisposeAsync()
        {
            await _abort.CancelAsync();
            await Task.WhenAll(_clients).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            _abort.Dispose();
        }

        private async Task RunAsync(string connectionString, int client, bool inTransaction)
        {
            await using var connection = new DistDbConnection(connectionString);
            await connection.OpenAsync();
            for (var n = 0; !_isOver; n++)
            {
                var row = new { a = $"{client}-{n}" };
                await using (var transaction = inTransaction ? await connection.BeginTransactionAsync() : null)
                {
                    await connection.ExecuteAsync(new("INSERT INTO t VALUES (@a)", row, transaction, cancellationToken: _abort.Token));
                    await (transaction?.CommitAsync() ?? Task.CompletedTask);
                }

                _acknowledged.Enqueue(row.a);
                (await connection.ExecuteScalarAsync<long>("SELECT count(*) FROM t WHERE a = @a", row)).Should().Be(1);
            }
        }
    }
}
