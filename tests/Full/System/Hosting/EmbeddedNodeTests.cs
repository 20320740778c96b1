using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using System.Net;
using DistDb.Data;
using DistDb.Hosting;
using DistDb.Node.Host;
using DistDb.Node.Machine.Platform;
using DistDb.Node.Machine.Telemetry;
using DistDb.Tests.Support;
using DistDb.Tools;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Data.Sqlite;
using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Testing;

namespace DistDb.Tests.System.Hosting;

/// <summary>Nodes inside applications.</summary>
public sealed class EmbeddedNodeTests : IDisposable
{
    private const int OpenEvent = 110;

    private const string Secret = "a secret that is long enough";
    private const string Token = "a-token-that-is-long-enough";

    private readonly FakeLoggerProvider _log = new();
    private readonly int _basePort = FreePorts.Find(3);
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-hosting-");

    public void Dispose()
    {
        _log.Dispose();
        _folder.Delete(recursive: true);
    }

    [Fact]
    public async Task An_application_uses_its_own_node_without_a_network()
    {
        using var app = await StartAsync(0, 1);
        var source = app.Services.GetRequiredService<DistDbDataSource>();
        await using var connection = await source.OpenConnectionAsync();
        await RunAsync(connection, "CREATE TABLE notes(id INTEGER PRIMARY KEY, text TEXT)");
        await using (var transaction = await connection.BeginTransactionAsync())
        {
            await RunAsync(connection, "INSERT INTO notes(text) VALUES ('one'), ('two')");
            await transaction.CommitAsync();
        }

        (await ReadAsync(connection, "SELECT count(*) FROM notes")).Should().Be(2L);
        var health = await app.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync();
        health.Status.Should().Be(HealthStatus.Healthy);
    }

    [Fact]
    public async Task The_files_of_stopped_applications_are_complete()
    {
        const int Rows = 200;
        using (var first = await StartAsync(0, 2))
        using (var second = await StartAsync(1, 2))
        {
            await using (var connection = await OpenAsync(first))
            {
                await RunAsync(connection, "CREATE TABLE notes(id INTEGER PRIMARY KEY)");
                for (var i = 0; i < Rows; i++)
                {
                    await RunAsync(connection, "INSERT INTO notes DEFAULT VALUES");
                }
            }

            await Task.WhenAll(first.StopAsync(), second.StopAsync());
        }

        _folder.GetFiles("*.db-wal", SearchOption.AllDirectories).Should().BeEmpty();
        foreach (var id in (int[])[0, 1])
        {
            var path = Path.Combine(_folder.FullName, $"node-{id}", "databases", "main.db");
            await using var file = new SqliteConnection($"Data Source={path};Pooling=False");
            await file.OpenAsync();
            await using var count = new SqliteCommand("SELECT count(*) FROM notes", file);
            (await count.ExecuteScalarAsync()).Should().Be(Rows);
        }
    }

    [Fact]
    public async Task No_healthy_transaction_is_lost()
    {
        using var app = await StartAsync(0, 0);

        await Task.WhenAll(Enumerable.Range(0, 4).Select(_ => Task.Run(RepeatAsync)));

        async Task RepeatAsync()
        {
            await using var connection = await OpenAsync(app);
            for (var i = 0; i < TestSize.Of(small: 50, large: 500); i++)
            {
                await using var transaction = await connection.BeginTransactionAsync();
                (await ReadAsync(connection, "SELECT 1")).Should().Be(1L);
                (await ReadAsync(connection, "SELECT 1")).Should().Be(1L);
                await transaction.CommitAsync();
            }
        }
    }

    [Fact]
    public async Task A_single_node_opens_no_port_until_it_gets_an_address()
    {
        // Two nodes could not listen on the same default port.
        using (var other = await StartAsync(0, 0, options: o => o.DataFolder = Path.Combine(_folder.FullName, "other")))
        using (var alone = await StartAsync(0, 0))
        {
            await using var connection = await OpenAsync(alone);
            await RunAsync(connection, "CREATE TABLE notes AS SELECT 'kept' AS text");
            await alone.StopAsync();
        }

        LoggedEvents().Should().NotContain(OpenEvent);
        using var app = await StartAsync(0, 1);
        LoggedEvents().Contains(OpenEvent).Should().Be(!HostSystem.Current.IdentifiesClients);
        await using var local = await OpenAsync(app);
        (await ReadAsync(local, "SELECT text FROM notes")).Should().Be("kept");
        await using var waiter = ProcessCluster.CreateEmpty();
        await waiter.WaitUntilAsync("the cluster has recorded the address", async () =>
            (await RunToolAsync("members", "--csv")).Output.Contains($"http://127.0.0.1:{_basePort}", StringComparison.Ordinal)
        );
    }

    [Fact]
    public void Limits_without_a_property_are_set_by_their_options()
    {
        var settings = Create("--request-memory", "268435456");
        settings.Http.RequestMemoryBytes.Should().Be(268_435_456);
        Create("--timeout", "7s").Database.BusyTimeout.Should().Be(TimeSpan.FromSeconds(7));
        Create("--log-tail-bytes", "3000000").Replication.Log.TailBytesMax.Should().Be(3_000_000);

        this.Invoking(_ => Create("--request-memory", "20000000")).Should().Throw<ArgumentException>().WithMessage("*twice --max-body*");
        this.Invoking(_ => Create("--timeout", "7")).Should().Throw<ArgumentException>().WithMessage("--timeout is \"7\"*");
        this.Invoking(_ => Create("--port", "1")).Should().Throw<ArgumentException>().WithMessage("Settings contains \"--port\"*");

        NodeSettings Create(string option, string value) =>
            SettingsFactory.Create(new() { DataFolder = _folder.FullName, Settings = { [option] = value } });
    }

    [Fact]
    public void A_network_address_needs_TLS_or_an_explicit_option()
    {
        var options = new DistDbOptions
        {
            Nodes = ["http://192.0.2.1:7070"],
            ClusterSecret = Secret,
            DataFolder = _folder.FullName,
        };

        options.Invoking(SettingsFactory.Create).Should().Throw<ArgumentException>().WithMessage("*CertificateFile*AllowHttp*");
    }

    [Fact]
    public async Task The_cluster_secret_creates_the_first_token_of_a_node_that_other_machines_can_reach()
    {
        // The node is configured for all addresses, but its socket is bound to loopback.
        var settings = SettingsFactory.Create(
            new()
            {
                Nodes = [$"http://localhost:{_basePort}"],
                Listen = "0.0.0.0",
                AllowHttp = true,
                ClusterSecret = Secret,
                DataFolder = _folder.FullName,
            }
        );
        await using var app = WebServer.Build(settings, builder =>
        {
            builder.Services.AddSingleton(new LogLevels(settings.LogLevel));
            builder.Services.AddSingleton<NodeInstruments>();
            builder.Services.PostConfigure<SocketTransportOptions>(sockets =>
            {
                var bind = sockets.CreateBoundListenSocket;
                sockets.CreateBoundListenSocket = _ => bind(new IPEndPoint(IPAddress.Loopback, _basePort));
            });
        });
        await app.StartAsync();
        var (secret, token) = (Path.Combine(_folder.FullName, "secret"), Path.Combine(_folder.FullName, "token"));
        await using var waiter = ProcessCluster.CreateEmpty();
        using var http = new HttpClient();
        await waiter.WaitUntilAsync("the node rejects a client without the secret", async () =>
        {
            using var response = await http.PostAsync(new Uri($"http://127.0.0.1:{_basePort}/tokens/init"), null);
            return response.StatusCode == HttpStatusCode.Unauthorized;
        });
        await File.WriteAllTextAsync(secret, "another secret that is long enough");
        (await RunToolAsync("token", "init", "--cluster-secret-file", secret)).Error.Should().Contain("requires the cluster secret");

        await File.WriteAllTextAsync(secret, Secret);
        var (output, error) = await RunToolAsync("token", "init", "--cluster-secret-file", secret);
        output.Should().NotBeEmpty(error);
        await File.WriteAllTextAsync(token, output);

        (await RunToolAsync("token", "list", "--csv", "--token-file", token)).Output.Should().Contain("admin");
        await app.StopAsync();
    }

    [Fact]
    public async Task Applications_use_https_and_an_initial_token()
    {
        using var authority = new TestAuthority();
        authority.Issue();
        using var first = await StartAsync(0, 2, options: Secure);
        using var second = await StartAsync(1, 2, options: Secure);
        await using var connection = await OpenAsync(second);
        await RunAsync(connection, "CREATE TABLE notes AS SELECT 'replicated' AS text");
        var token = Path.Combine(_folder.FullName, "token");
        await File.WriteAllTextAsync(token, Token);
        string[] query = ["shell", "-c", "SELECT text FROM notes", "--url", $"https://127.0.0.1:{_basePort}", "--ca", authority.CaPath];

        await using var waiter = ProcessCluster.CreateEmpty();
        await waiter.WaitUntilAsync("the token is accepted", async () =>
            (await RunToolAsync([.. query, "--token-file", token])).Output.Contains("replicated", StringComparison.Ordinal)
        );
        (await RunToolAsync(query)).Error.Should().Contain("requires a token");
        LoggedEvents().Should().NotContain(OpenEvent);

        void Secure(DistDbOptions options)
        {
            options.Nodes = [$"https://localhost:{_basePort}", $"https://localhost:{_basePort + 1}"];
            (options.CertificateFile, options.KeyFile, options.CaFile) = authority.Files;
            options.InitialToken = Token;
        }
    }

    [Fact]
    public async Task Applications_form_a_cluster_and_continue_when_one_stops()
    {
        IHost[] apps = await Task.WhenAll(Enumerable.Range(0, 3).Select(i => Task.Run(() => StartAsync(i, 3))));
        await using (var any = await OpenAsync(apps[2]))
        {
            await RunAsync(any, "CREATE TABLE notes(id INTEGER PRIMARY KEY, text TEXT)");
        }

        await using (var first = await OpenAsync(apps[0]))
        {
            await RunAsync(first, "INSERT INTO notes(text) VALUES ('from 0')");
        }

        await apps[0].StopAsync();
        apps[0].Dispose();
        await using var second = await OpenAsync(apps[1]);
        await RunAsync(second, "INSERT INTO notes(text) VALUES ('from 1')");
        await using var third = await OpenAsync(apps[2]);
        third.Consistency = DistDbConsistency.Strong;
        (await ReadAsync(third, "SELECT group_concat(text) FROM notes")).Should().Be("from 0,from 1");
        apps[1].Dispose();
        apps[2].Dispose();
    }

    [Fact]
    public async Task New_nodes_join_an_existing_cluster_but_never_form_another_one_beside_it()
    {
        using (var alone = await StartAsync(0, 1))
        {
            await using var connection = await OpenAsync(alone);
            await RunAsync(connection, "CREATE TABLE notes(id INTEGER PRIMARY KEY)");
            await alone.StopAsync();
        }

        using var first = await StartAsync(0, 3);
        using var second = await StartAsync(1, 3);
        using var third = await StartAsync(2, 3, options: o => o.Join = [$"http://localhost:{_basePort}"]);
        foreach (var joined in new[] { second, third })
        {
            await using var there = await OpenAsync(joined);
            there.Consistency = DistDbConsistency.Strong;
            (await ReadAsync(there, "SELECT count(*) FROM notes")).Should().Be(0L);
        }
    }

    [Fact]
    public async Task An_application_needs_no_token_and_can_change_the_schema_in_every_cluster()
    {
        await using var cluster = await ProcessCluster.StartAsync(nodeCount: 1);
        (await cluster.Master.PostAsync("/tokens/init", "")).IsOk.Should().BeTrue();
        using var app = await StartAsync(2, 3, options: o =>
        {
            o.Nodes = [.. cluster.Nodes.Select(node => node.Address.ToString()), $"http://localhost:{_basePort}"];
            o.Join = [cluster.Master.Address.ToString()];
            o.DataFolder = cluster.Folder;
        });

        await using var connection = await OpenAsync(app);
        await RunAsync(connection, "CREATE TABLE notes(id INTEGER PRIMARY KEY)");
        await RunAsync(connection, "INSERT INTO notes DEFAULT VALUES");
        await using (var transaction = await connection.BeginTransactionAsync(new DistDbTransactionOptions { Schema = true }))
        {
            await RunAsync(connection, "ALTER TABLE notes ADD text TEXT DEFAULT 'new'");
            await transaction.CommitAsync();
        }

        (await ReadAsync(connection, "SELECT text FROM notes")).Should().Be("new");
    }

    [Fact]
    public async Task The_cluster_does_not_depend_on_an_application_that_is_a_read_replica()
    {
        using var voter = await StartAsync(0, 1);
        await using var connection = await OpenAsync(voter);
        await RunAsync(connection, "CREATE TABLE notes(id INTEGER PRIMARY KEY)");
        using (var replica = await StartAsync(1, 2, options: o => (o.Join, o.ReadReplica) = ([$"http://localhost:{_basePort}"], true)))
        {
            await using var there = await OpenAsync(replica);
            await RunAsync(there, "INSERT INTO notes DEFAULT VALUES");
            (await ReadAsync(there, "SELECT count(*) FROM notes")).Should().Be(1L);
            await replica.StopAsync();
        }

        await RunAsync(connection, "INSERT INTO notes DEFAULT VALUES");
        (await ReadAsync(connection, "SELECT count(*) FROM notes")).Should().Be(2L);
    }

    [Fact]
    public async Task Entity_Framework_uses_the_node_of_the_application()
    {
        using var app = await StartAsync(0, 1, services => services.AddDbContext<NotesContext>(options => options.UseDistDb()));
        using var scope = app.Services.CreateScope();
        var context = scope.ServiceProvider.GetRequiredService<NotesContext>();
        await context.Database.EnsureCreatedAsync();
        context.Notes.Add(new() { Text = "kept" });
        await context.SaveChangesAsync();
        context.ChangeTracker.Clear();
        (await context.Notes.SingleAsync()).Text.Should().Be("kept");
    }

    [Fact]
    public async Task A_failed_node_is_unhealthy_and_the_application_continues()
    {
        using var app = await StartAsync(0, 1);
        await using var connection = await OpenAsync(app);
        await RunAsync(connection, "CREATE TABLE notes(content BLOB)");
        using var fault = DiskFault.Arm(Path.Combine(_folder.FullName, "node-0", "databases", "main.db"), FaultyCall.Write, suffix: "-wal");
        await using var write = connection.CreateCommand();

        // Larger than SQLite's cache. A small row would be written only after the response.
        write.CommandText = "INSERT INTO notes VALUES (zeroblob(12000000))";
        write.CommandTimeout = 2;
        await write.Awaiting(w => w.ExecuteNonQueryAsync()).Should().ThrowAsync<DistDbException>();

        app.Services.GetRequiredService<DistDbNode>().HasFailed.Should().BeTrue();
        var health = await app.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync();
        health.Status.Should().Be(HealthStatus.Unhealthy);
        write.CommandText = "SELECT count(*) FROM notes";
        await write
            .Awaiting(w => w.ExecuteScalarAsync())
            .Should()
            .ThrowAsync<DistDbException>("its data is no longer current")
            .WithMessage("*has failed*");
        app.Services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping.IsCancellationRequested.Should().BeFalse();
    }

    [Fact]
    public async Task Metrics_belong_to_the_meter_factory_of_the_application()
    {
        using var app = await StartAsync(0, 1);
        var factory = app.Services.GetRequiredService<IMeterFactory>();
        var measured = new ConcurrentBag<string>();
        using var listener = new MeterListener();
        listener.InstrumentPublished = (instrument, _) =>
        {
            if (instrument.Meter.Scope == factory && instrument.Meter.Name == "DistDb")
            {
                listener.EnableMeasurementEvents(instrument);
            }
        };
        listener.SetMeasurementEventCallback<long>((instrument, _, _, _) => measured.Add(instrument.Name));
        listener.Start();

        await using var connection = await OpenAsync(app);
        await RunAsync(connection, "CREATE TABLE notes(id INTEGER PRIMARY KEY)");

        // Exporters also collect while the application shuts down.
        await app.StopAsync();
        await app.Services.GetRequiredService<DistDbNode>().DisposeAsync();
        listener.RecordObservableInstruments();

        measured.Should().Contain(["distdb.log.appended.entries", "distdb.raft.term"]);
    }

    [Fact]
    public async Task Invalid_options_are_explained()
    {
        var start = () => StartAsync(1, 1);
        await start.Should().ThrowAsync<ArgumentException>().WithMessage("NodeId is 1, but Nodes contains 1 addresses.*");
        start = () => StartAsync(0, 1, options: o => o.RequestTimeout = Timeout.InfiniteTimeSpan);
        await start.Should().ThrowAsync<ArgumentException>().WithMessage("RequestTimeout is *");
        start = () => StartAsync(0, 0, options: o => o.Listen = "127.0.0.1");
        await start.Should().ThrowAsync<ArgumentException>().WithMessage("Nodes is empty*");
        start = () => StartAsync(0, 1, options: o => o.InitialToken = "short");
        await start.Should().ThrowAsync<ArgumentException>().WithMessage("The token in InitialToken is invalid*");
        start = () => StartAsync(0, 1, options: o => o.Nodes = [$"https://localhost:{_basePort}"]);
        await start.Should().ThrowAsync<ArgumentException>().WithMessage("*set CertificateFile and KeyFile.");
        start = () => StartAsync(0, 1, options: o => (o.CertificateFile, o.KeyFile) = ("node.pem", "node.key"));
        await start.Should().ThrowAsync<ArgumentException>().WithMessage("*it must use https.");
    }

    [Fact]
    public async Task The_database_can_be_used_before_the_application_starts()
    {
        using (var migrator = Build(0, 1, services => services.AddDbContext<NotesContext>(o => o.UseDistDb())))
        {
            using var scope = migrator.Services.CreateScope();
            scope.ServiceProvider.GetRequiredService<NotesContext>().Database.EnsureCreated().Should().BeTrue();
        }

        using var app = Build(0, 1);
        await using var connection = await OpenAsync(app);
        await RunAsync(connection, "INSERT INTO notes(text) VALUES ('early')");
        await app.StartAsync();

        (await ReadAsync(connection, "SELECT text FROM notes")).Should().Be("early");
    }

    [Fact]
    public async Task An_application_can_send_large_requests_and_cancel_queries()
    {
        using var app = await StartAsync(0, 1);
        await using var connection = await OpenAsync(app);
        await RunAsync(connection, "CREATE TABLE notes(text TEXT)");
        await using var command = connection.CreateCommand();

        // Each character takes six bytes in JSON, so the body exceeds the limit for other clients.
        command.CommandText = "INSERT INTO notes VALUES (@text)";
        command.Parameters.AddWithValue("@text", new string('\u0001', 3 << 20));
        (await command.ExecuteNonQueryAsync()).Should().Be(1);

        // Queries in a transaction use the in-memory connection too.
        await using (command.Transaction = await connection.BeginTransactionAsync(DistDbTransactionMode.ReadOnly))
        {
            command.CommandText = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 1e9) SELECT count(*) FROM n";
            using var timeout = new CancellationTokenSource(100);
            await command.Awaiting(c => c.ExecuteScalarAsync(timeout.Token)).Should().ThrowAsync<OperationCanceledException>();
        }

        (await ReadAsync(connection, "SELECT length(text) FROM notes")).Should().Be(3L << 20);
        await app.StopAsync();
        _log.Collector.GetSnapshot().Should().NotContain(record => record.Level >= LogLevel.Error);
    }

    /// <summary>Kestrel then aborts the connection without a reason (findings/kestrel-aborts-with-null-reason.sh).</summary>
    [Fact]
    public async Task Cancelling_a_statement_of_a_transaction_ends_it_on_the_node()
    {
        using var app = await StartAsync(0, 1);
        await using var connection = await OpenAsync(app);
        await RunAsync(connection, "CREATE TABLE t(a)");
        await using (await connection.BeginTransactionAsync())
        {
            await RunAsync(connection, "INSERT INTO t VALUES (1)");
            await using var command = connection.CreateCommand();
            command.CommandText = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n";
            command.CommandTimeout = 3600;
            using var timeout = new CancellationTokenSource(500);
            await command.Awaiting(c => c.ExecuteScalarAsync(timeout.Token)).Should().ThrowAsync<OperationCanceledException>();
        }

        await RunAsync(connection, "INSERT INTO t VALUES (2)");

        (await ReadAsync(connection, "SELECT sum(a) FROM t")).Should().Be(2L);
    }

    [Fact]
    public async Task The_node_can_be_added_twice()
    {
        using var app = await StartAsync(0, 1, services => services.AddDistDb());

        (await app.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync()).Entries.Keys.Should().Equal("distdb");
    }

    private static async Task<DistDbConnection> OpenAsync(IHost app) =>
        await app.Services.GetRequiredService<DistDbDataSource>().OpenConnectionAsync();

    private static async Task RunAsync(DistDbConnection connection, string sql)
    {
        await using var command = connection.CreateCommand();
        command.CommandText = sql;
        await command.ExecuteNonQueryAsync();
    }

    private static async Task<object?> ReadAsync(DistDbConnection connection, string sql)
    {
        await using var command = connection.CreateCommand();
        command.CommandText = sql;
        return await command.ExecuteScalarAsync();
    }

    private async Task<(string Output, string Error)> RunToolAsync(params string[] arguments)
    {
        using var output = new StringWriter();
        using var error = new StringWriter();
        await ToolRunner.InvokeAsync(
            DistDb.Program.CreateRoot(),
            arguments.Contains("--url") ? arguments : [.. arguments, "--url", $"http://127.0.0.1:{_basePort}"],
            new() { Output = output, Error = error }
        );
        return (output.ToString(), error.ToString());
    }

    private async Task<IHost> StartAsync(
        int id,
        int count,
        Action<IServiceCollection>? services = null,
        Action<DistDbOptions>? options = null
    )
    {
        var app = Build(id, count, services, options);
        await app.StartAsync();
        return app;
    }

    private IHost Build(int id, int count, Action<IServiceCollection>? services = null, Action<DistDbOptions>? options = null)
    {
        var builder = Host.CreateEmptyApplicationBuilder(new());
        builder.Logging.AddProvider(_log);
        builder.Services.AddDistDb(o =>
        {
            o.NodeId = id;
            o.Nodes = [.. Enumerable.Range(0, count).Select(i => $"http://localhost:{_basePort + i}")];
            o.DataFolder = _folder.FullName;
            options?.Invoke(o);
        });
        services?.Invoke(builder.Services);
        return builder.Build();
    }

    private IEnumerable<int> LoggedEvents() => _log.Collector.GetSnapshot().Select(record => record.Id.Id);

    private sealed class NotesContext(DbContextOptions<NotesContext> options) : DbContext(options)
    {
        public DbSet<Note> Notes => Set<Note>();
    }

    private sealed class Note
    {
        public int Id { get; set; }

        public string Text { get; set; } = "";
    }
}
