using Dapper;
using DistDb.Hosting;
using DistDb.Tests.Support;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using static DistDb.Tests.System.Hosting.ApplicationFolder;

namespace DistDb.Tests.System.Hosting;

/// <summary>The ways to start a node inside an application.</summary>
public sealed class EmbeddedStartTests : IDisposable
{
    private readonly ApplicationFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Fact]
    [Trait("Suite", "large")]
    public async Task The_start_of_the_node_does_not_count_for_the_timeout_of_a_connection()
    {
        using var app = _folder.Build(services: services => services.AddLogging(log => log.AddProvider(new SlowStart())));
        await using var connection = Connect(app);

        await connection.OpenAsync();

        app.Services.GetRequiredService<DistDbNode>().IsReady.Should().BeTrue();
    }

    [Fact]
    public async Task Another_process_of_the_application_uses_the_running_node()
    {
        using var running = _folder.Build();
        await running.StartAsync();
        await using var own = Connect(running);
        await own.ExecuteAsync("CREATE TABLE notes AS SELECT 'own' AS text");

        // Like dotnet ef, which builds the application, but does not start it.
        using (var tool = _folder.Build(options => options.IsDesignTime = true))
        {
            await using var other = Connect(tool);
            await other.OpenAsync();
            await using (var transaction = await other.BeginTransactionAsync())
            {
                await other.ExecuteAsync("ALTER TABLE notes ADD content", transaction: transaction);
                await other.ExecuteAsync("INSERT INTO notes VALUES ('other', @content)", new { content = new byte[1 << 20] }, transaction);
                await transaction.CommitAsync();
            }

            (await other.QueryAsync<string>("SELECT text FROM notes")).Should().Equal("own", "other");
            await tool.Services.GetRequiredService<DistDbNode>().BackUpAsync(_folder.PathOf("backup.db"));
            await tool.Awaiting(t => t.StartAsync()).Should().ThrowAsync<IOException>().WithMessage("Another process already runs node 0*");
        }

        (await own.QueryAsync<string>("SELECT text FROM notes")).Should().Equal("own", "other");
        (await SqliteProgram.RunAsync(_folder.PathOf("backup.db"), "SELECT count(*) FROM notes")).Should().Be("2\n");
    }

    [Fact]
    public async Task A_second_instance_cannot_migrate_the_database_of_the_first()
    {
        using var first = _folder.Build();
        await first.StartAsync();
        using var second = _folder.Build();
        await using var connection = Connect(second);

        await connection
            .Awaiting(c => c.OpenAsync())
            .Should()
            .ThrowAsync<IOException>()
            .WithMessage("Another process already runs node 0*");
    }

    [Theory]
    [InlineData("lasting", "The application has used SQLite before AddDistDb, *Nothing was changed; call AddDistDb first*files: 0*")]
    [InlineData("temporary", "started*")]
    public async Task A_node_with_lasting_data_does_not_start_after_the_application_has_used_SQLite(string kind, string expected)
    {
        using var process = DistDbProcess.StartProgram(
            _folder.PathOf(""),
            new Dictionary<string, string>(),
            Environment.ProcessPath!,
            ["sqlite-first", kind]
        );

        (await process.WaitForExitAsync(TimeSpan.FromMinutes(1))).Should().Be(0, process.Errors);
        process.Output.Should().Match(expected);
    }

    /// <summary>Runs in a process of its own, in which nothing has used SQLite yet.</summary>
    internal static async Task<int> StartAfterSqliteAsync(bool isTemporary)
    {
        await using var own = new Microsoft.Data.Sqlite.SqliteConnection("Data Source=:memory:");
        await own.OpenAsync();
        using var folder = new ApplicationFolder();
        using var app = folder.Build(options => options.Temporary = isTemporary);
        var failure = await Record.ExceptionAsync(() => app.StartAsync());
        Console.WriteLine($"{failure?.Message ?? "started"} files: {Directory.GetFileSystemEntries(folder.PathOf("")).Length}");
        return 0;
    }

    [Fact]
    public async Task A_container_that_is_disposed_synchronously_stops_its_node()
    {
        var services = new ServiceCollection().AddLogging().AddDistDb(options => options.Temporary = true).BuildServiceProvider();
        var node = services.GetRequiredService<DistDbNode>();
        await node.StartAsync(CancellationToken.None);
        await node.Awaiting(n => n.BackUpAsync(_folder.PathOf("backup.db"), "..")).Should().ThrowAsync<ArgumentException>();

        services.Dispose();

        node.Running.Should().BeNull();
    }

    [Fact]
    public async Task Temporary_nodes_are_separate_and_leave_nothing()
    {
        string file;
        await using (var first = await DistDbNode.StartTemporaryAsync())
        await using (var second = await DistDbNode.StartTemporaryAsync())
        {
            await using var one = first.CreateDataSource("main").CreateConnection();
            await using var two = second.CreateDataSource("main").CreateConnection();
            await one.ExecuteAsync("CREATE TABLE notes(text)");
            await two.ExecuteAsync("CREATE TABLE notes(text)");
            file = first.Running!.TransferFolder.Path;
            Directory.Exists(Path.GetDirectoryName(file)).Should().BeTrue();
        }

        Directory.Exists(Path.GetFullPath("../..", file)).Should().BeFalse();
    }

    [Fact]
    public async Task A_temporary_node_ignores_the_cluster_and_the_files_of_its_application()
    {
        using var app = _folder.Build(
            o => (o.Nodes, o.NodeId, o.BackupTo) = (["http://127.0.0.1:1", "http://127.0.0.1:2"], 1, _folder.PathOf("backups")),
            services => services.AddDistDb(options => options.Temporary = true)
        );
        await app.StartAsync();
        await using var connection = Connect(app);

        await connection.ExecuteAsync("CREATE TABLE notes(text)");

        Directory.GetFileSystemEntries(_folder.PathOf("")).Should().BeEmpty();
    }

    [Fact]
    public async Task Only_abandoned_temporary_folders_are_deleted()
    {
        var (abandoned, recent, used) = (Create("abandoned"), Create("recent"), Create("used"));
        using var app = _folder.Build(o => o.DataFolder = used);
        await app.StartAsync();
        Directory.SetLastWriteTimeUtc(abandoned, DateTime.UtcNow.AddHours(-1));
        Directory.SetLastWriteTimeUtc(used, DateTime.UtcNow.AddHours(-1));

        TemporaryFolder.DeleteAbandoned(_folder.PathOf(""));

        Directory.GetDirectories(_folder.PathOf("")).Should().BeEquivalentTo(recent, used);

        string Create(string name)
        {
            var node = Directory.CreateDirectory(_folder.PathOf($"distdb-temporary-{name}/node-0"));
            File.WriteAllText(Path.Combine(node.FullName, "node.lock"), "");
            return node.Parent!.FullName;
        }
    }

    [Fact]
    public async Task The_node_loads_extensions()
    {
        await TestExtension.CompileAsync(_folder.PathOf("extensions"));
        await using var node = await DistDbNode.StartTemporaryAsync(options => options.Extensions = _folder.PathOf("extensions"));
        await using var connection = node.CreateDataSource("main").CreateConnection();

        await connection.ExecuteAsync("CREATE TABLE numbers AS SELECT steady() AS n");

        (await connection.QuerySingleAsync<long>("SELECT n FROM numbers")).Should().Be(42);
    }

    /// <summary>Delays the start of a node, which creates this logger first, beyond the 15 s of a connection and their grace.</summary>
    private sealed class SlowStart : ILoggerProvider
    {
        public ILogger CreateLogger(string categoryName)
        {
            Thread.Sleep(categoryName == typeof(DistDbNode).FullName ? TimeSpan.FromSeconds(17) : TimeSpan.Zero);
            return NullLogger.Instance;
        }

        public void Dispose() { }
    }
}
