using System.Runtime.InteropServices;
using Dapper;
using DistDb.Data;
using DistDb.Hosting;
using DistDb.Sqlite;
using DistDb.Tests.Support;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Quartz;

namespace DistDb.Tests.System.Data;

/// <summary>
/// Runs the documentation's C# code. <c>DocumentedCodeCoverageTests</c> compares it with the documents.
/// </summary>
public sealed class DocumentedCodeTests : IClassFixture<SharedCluster>, IDisposable
{
    /// <summary>Static, because an example creates its context without arguments. The tests of a class do not run concurrently.</summary>
    private static Dictionary<string, string> _addresses = [];

    private readonly ProcessCluster _cluster;
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("distdb-examples-");

    public DocumentedCodeTests(SharedCluster shared)
    {
        _cluster = shared.Cluster;
        var (server, embedded) = (_cluster.BasePort, FreePorts.Find(3));
        _addresses = new() { ["//a:8080"] = $"//localhost:{server}", ["//b:8080"] = $"//localhost:{server + 1}" };

        // A replicated name belongs to one file for the rest of the process, and other tests have an app.db too.
        _addresses["app.db"] = "documented.db";
        for (var i = 0; i < 3; i++)
        {
            _addresses[$"//localhost:{8080 + i}"] = $"//localhost:{server + i}";
            _addresses[$"//10.0.0.{i + 1}:7070"] = $"//localhost:{embedded + i}";
        }
    }

    /// <summary>Receives the output of the examples.</summary>
    private StringWriter Console { get; } = new();

    public void Dispose()
    {
        Console.Dispose();
        _folder.Delete(recursive: true);
    }

    [Fact]
    public async Task Example_for_vectors_works()
    {
        await using var connection = new DistDbConnection(Here("Servers=http://localhost:8080,http://localhost:8081;Database=main"));
        await connection.ExecuteAsync("CREATE TABLE articles (id INTEGER PRIMARY KEY, title TEXT, embedding F32_BLOB(3))");
        await connection.ExecuteAsync("CREATE INDEX articles_near ON articles (libsql_vector_idx(embedding))");

        static byte[] Vector(params float[] numbers) => MemoryMarshal.AsBytes(numbers.AsSpan()).ToArray();
        const string Insert = "INSERT INTO articles (title, embedding) VALUES (@title, @embedding)";
        await connection.ExecuteAsync(Insert, new { title = "Cats", embedding = Vector(0.9f, 0.1f, 0) });
        await connection.ExecuteAsync(Insert, new { title = "Taxes", embedding = Vector(0, 0.2f, 0.9f) });

        var titles = await connection.QueryAsync<string>(
            "SELECT title FROM vector_top_k('articles_near', @question, 10) AS near JOIN articles ON articles.rowid = near.id",
            new { question = Vector(0.1f, 0.1f, 1) }
        );

        titles.Should().Equal("Taxes", "Cats");
    }

    [Fact]
    public async Task Examples_for_existing_applications_work()
    {
        DistDbSqlite.Replicate(Here("app.db"), Here("Servers=http://localhost:8080,http://localhost:8081;Database=app"));
        await CreateTableAsync(Here("app.db"));

        DistDbSqlite.Replicate(path =>
            Path.GetFileNameWithoutExtension(path) is var name && name.StartsWith("tenant_", StringComparison.Ordinal)
                ? new DistDbDataSource(Here("Servers=http://localhost:8080,http://localhost:8081") + $";Database={name}")
                : null
        );
        await CreateTableAsync("tenant_7.db");

        foreach (var database in (string[])["app", "tenant_7"])
        {
            await using var connection = new DistDbConnection($"Servers={_cluster[2].Address};Database={database};Consistency=Strong");
            (await connection.ExecuteScalarAsync<string>("SELECT name FROM sqlite_master")).Should().Be("t");
        }

        var builder = WebApplication.CreateBuilder();
        builder.Services.AddDistDb(options => options.Temporary = true);
        await using var app = builder.Build();
        DistDbSqlite.Replicate(Here("app.db"), app.Services.GetRequiredService<DistDbDataSource>());
        await CreateTableAsync(Here("embedded/app.db"));

        async Task CreateTableAsync(string file)
        {
            await using var connection = Sqlite.ReplicatedFile.Open(Path.Combine(_folder.FullName, file));
            await connection.ExecuteAsync("CREATE TABLE t (a)");
        }
    }

    [Fact]
    public async Task Package_example_works()
    {
        (await _cluster.Master.ExecAsync("DROP TABLE IF EXISTS notes")).IsOk.Should().BeTrue();

        await using var connection = new DistDbConnection(
            Here("Servers=http://localhost:8080,http://localhost:8081,http://localhost:8082;Database=main")
        );
        await connection.OpenAsync();

        await using var command = connection.CreateCommand();
        command.CommandText =
            "CREATE TABLE IF NOT EXISTS notes (id INTEGER PRIMARY KEY, text TEXT); INSERT INTO notes (text) VALUES (@text)";
        command.Parameters.AddWithValue("@text", "hello");
        await command.ExecuteNonQueryAsync();

        command.CommandText = "SELECT id, text FROM notes";
        await using var reader = await command.ExecuteReaderAsync();
        while (await reader.ReadAsync())
        {
            Console.WriteLine($"{reader.GetInt64(0)} {reader.GetString(1)}");
        }

        Console.ToString().Should().Be("1 hello\n");
    }

    [Fact]
    public async Task Bulk_copy_example_works()
    {
        await using var connection = new DistDbConnection(Here("Servers=http://localhost:8080"));
        await connection.OpenAsync();
        await connection.ExecuteAsync("DROP TABLE IF EXISTS notes; CREATE TABLE notes (id INTEGER PRIMARY KEY, text TEXT)");
        await using var reader = await connection.ExecuteReaderAsync(
            "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 12000) SELECT 'hello' AS text FROM n"
        );

        using var copy = new DistDbBulkCopy(connection) { DestinationTableName = "notes", NotifyAfter = 10_000 };
        copy.DistDbRowsCopied += (_, progress) => Console.WriteLine($"{progress.RowsCopied} rows");
        await copy.WriteToServerAsync(reader);

        Console.ToString().Should().Be("12000 rows\n");
        (await connection.ExecuteScalarAsync<int>("SELECT count(*) FROM notes WHERE text = 'hello'")).Should().Be(12_000);
    }

    [Fact]
    public async Task Dapper_example_works()
    {
        (await _cluster.Master.ExecAsync("DROP TABLE IF EXISTS notes")).IsOk.Should().BeTrue();

        await using var connection = new DistDbConnection(Here("Servers=http://localhost:8080,http://localhost:8081"));
        await connection.ExecuteAsync("CREATE TABLE IF NOT EXISTS notes (id INTEGER PRIMARY KEY, text TEXT)");
        await connection.ExecuteAsync("INSERT INTO notes (text) VALUES (@text)", new { text = "hello" });
        foreach (var text in await connection.QueryAsync<string>("SELECT text FROM notes"))
        {
            Console.WriteLine(text);
        }

        Console.ToString().Should().Be("hello\n");
    }

    [Fact]
    public async Task Quartz_example_works()
    {
        var builder = CreateBuilder();
        builder.Services.AddQuartz(quartz =>
            quartz.UsePersistentStore(store =>
            {
                store.UseSqlite(DistDbProviderFactory.Instance, Here("Servers=http://localhost:8080,http://localhost:8081"));
                store.ProvisionSchema();
            })
        );

        await using var app = builder.Build();
        var scheduler = await app.Services.GetRequiredService<ISchedulerFactory>().GetScheduler();
        await scheduler.ScheduleJob(JobBuilder.Create<IdleJob>().WithIdentity("idle").Build(), TriggerBuilder.Create().Build());
        await scheduler.Shutdown();
        (await _cluster.Master.StrongQueryAsync("SELECT job_name FROM qrtz_job_details")).Rows.Should().Be("""[["idle"]]""");
    }

    [Fact]
    public async Task Entity_Framework_examples_work()
    {
        await using var shop = new Shop();
        await shop.Database.EnsureCreatedAsync();
        shop.Articles.Add(new Article { Name = "Tea", Price = 4.20m });
        await shop.SaveChangesAsync();
        foreach (var article in await shop.Articles.OrderBy(a => a.Name).ToListAsync())
        {
            Console.WriteLine($"{article.Id} {article.Name} {article.Price}");
        }

        Console.ToString().Should().StartWith("1 Tea 4.2");
        await Injected.RunClientExamplesAsync(CreateBuilder);
    }

    [Fact]
    public async Task Examples_with_a_node_in_the_application_work()
    {
        // Each instance has its own folder, as on different machines, so they share only what the example sets.
        var apps = Enumerable.Range(0, 3).Select(id => Injected.BuildInstance(CreateBuilder(id))).ToList();
        try
        {
            await Task.WhenAll(apps.Select(app => Task.Run(() => app.StartAsync())));
            await using var scope = apps[1].Services.CreateAsyncScope();
            (await scope.ServiceProvider.GetRequiredService<Injected.Shop>().Database.EnsureCreatedAsync()).Should().BeTrue();
            (await scope.ServiceProvider.GetRequiredService<Injected.Reports>().Database.EnsureCreatedAsync()).Should().BeTrue();
            await using var connection = await apps[2].Services.GetRequiredService<DistDbDataSource>().OpenConnectionAsync();
            await connection.ExecuteAsync("CREATE TABLE notes AS SELECT 'hello' AS text");

            using var http = new HttpClient();
            (await http.GetStringAsync(new Uri($"{apps[2].Urls.Single()}/notes"))).Should().Be("""["hello"]""");
        }
        finally
        {
            await Task.WhenAll(apps.Select(app => app.DisposeAsync().AsTask()));
        }
    }

    [Fact]
    public async Task Examples_with_a_temporary_node_work()
    {
        await using var node = await DistDbNode.StartTemporaryAsync();
        await using var connection = await node.CreateDataSource("main").OpenConnectionAsync();
        (await connection.ExecuteAsync("CREATE TABLE notes(text); INSERT INTO notes VALUES ('hello')")).Should().Be(1);

        var builder = CreateBuilder();
        var services = builder.Services;
        services.AddDistDb(options => options.Temporary = true);
        await using var app = builder.Build();
        var path = Path.Combine(_folder.FullName, "backup.db");
        await app.Services.GetRequiredService<DistDbNode>().BackUpAsync(path);
        _folder.GetFileSystemInfos().Select(file => file.Name).Should().Equal("backup.db");
    }

    [Fact]
    public async Task Offline_example_works()
    {
        (await _cluster.Master.ExecAsync("CREATE TABLE sales (id TEXT PRIMARY KEY, article TEXT)")).IsOk.Should().BeTrue();
        await _cluster.ConvergeAsync();

        await using var source = new DistDbDataSource(Here("Servers=http://localhost:8081;Offline=true"));
        source.Outbox.ConflictFound += (_, write) => Console.WriteLine($"{write.Sql} was rejected: {write.ConflictMessage}");

        await using var connection = await source.OpenConnectionAsync();
        await connection.ExecuteAsync("INSERT INTO sales VALUES (@id, @article)", new { id = Guid.NewGuid(), article = "tea" });
        var waiting = await source.Outbox.GetWritesAsync();

        waiting.Should().HaveCountLessThan(2);
        (await connection.QuerySingleAsync<string>("SELECT article FROM sales")).Should().Be("tea");
    }

    /// <summary>Replaces the addresses of an example with those of the test.</summary>
    private static string Here(string text) =>
        _addresses.Aggregate(text, (result, address) => result.Replace(address.Key, address.Value, StringComparison.Ordinal));

    private WebApplicationBuilder CreateBuilder() => CreateBuilder(0);

    private WebApplicationBuilder CreateBuilder(int id)
    {
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        builder.Services.AddRoutingCore();
        builder.Services.Configure<DistDbOptions>(options => options.DataFolder = Path.Combine(_folder.FullName, $"{id}"));
        builder.Configuration.AddInMemoryCollection([
            new("NodeId", $"{id}"),
            new("ClusterSecret", "a secret that is long enough"),
            new("ConnectionStrings:shop", Here("Servers=http://localhost:8080;Database=shop")),
        ]);
        return builder;
    }

    internal sealed class Shop : DbContext
    {
        public DbSet<Article> Articles => Set<Article>();

        protected override void OnConfiguring(DbContextOptionsBuilder options) =>
            options.UseDistDb(Here("Servers=http://localhost:8080,http://localhost:8081;Database=shop"));
    }

    internal sealed class Article
    {
        public int Id { get; set; }
        public required string Name { get; set; }
        public decimal Price { get; set; }
    }

    /// <summary>The examples whose contexts get their options from the application's services.</summary>
    private static class Injected
    {
        public static async Task RunClientExamplesAsync(Func<WebApplicationBuilder> createBuilder)
        {
            var connectionString = Here("Servers=http://localhost:8080;Database=shop");
            Action<WebApplicationBuilder>[] examples =
            [
                builder =>
                {
                    builder.Services.AddDbContext<Shop>(options =>
                        options.UseDistDb(Here("Servers=http://a:8080,http://b:8080;Database=shop"))
                    );
                },
                builder =>
                {
                    builder.Services.AddDbContext<Shop>(options => options.UseDistDb(builder.Configuration.GetConnectionString("shop")!));
                },
                builder =>
                    builder.Services.AddDbContext<Shop>(options =>
                    {
                        options.UseDistDb(connectionString, distDb => distDb.CommandTimeout(10).MigrationsAssembly("Shop.Migrations"));
                    }),
            ];
            foreach (var example in examples)
            {
                var builder = createBuilder();
                example(builder);
                await using var app = builder.Build();
                await using var scope = app.Services.CreateAsyncScope();
                var context = scope.ServiceProvider.GetRequiredService<Shop>();
                await context
                    .Database.CreateExecutionStrategy()
                    .ExecuteAsync(async () =>
                    {
                        context.ChangeTracker.Clear();
                        await using var transaction = await context.Database.BeginTransactionAsync();
                        await transaction.CommitAsync();
                    });
                (await context.Articles.SingleAsync()).Name.Should().Be("Tea");
            }
        }

        public static WebApplication BuildInstance(WebApplicationBuilder builder)
        {
            builder.Services.AddDbContext<Reports>(
                (services, options) =>
                    options.UseDistDb(services.GetRequiredService<DistDbNode>().CreateDataSource("reports").CreateConnection())
            );
            builder.Services.AddDistDb(options =>
            {
                options.Nodes = [Here("http://10.0.0.1:7070"), Here("http://10.0.0.2:7070"), Here("http://10.0.0.3:7070")];
                options.NodeId = builder.Configuration.GetValue<int>("NodeId");
                options.ClusterSecret = builder.Configuration["ClusterSecret"];
            });
            builder.Services.AddDistDb(options =>
            {
                options.Nodes = [Here("http://10.0.0.1:7070"), Here("http://10.0.0.2:7070"), Here("http://10.0.0.3:7070")];
                options.NodeId = builder.Configuration.GetValue<int>("NodeId");
                options.ClusterSecret = builder.Configuration["ClusterSecret"];
                options.AllowHttp = true;
            });
            builder.Services.AddDbContext<Shop>(options => options.UseDistDb());

            var app = builder.Build();
            app.MapGet("/notes", async (DistDbDataSource database) =>
            {
                await using var connection = await database.OpenConnectionAsync();
                return await connection.QueryAsync<string>("SELECT text FROM notes");
            });
            return app;
        }

        public sealed class Shop(DbContextOptions<Shop> options) : DbContext(options)
        {
            public DbSet<Article> Articles => Set<Article>();
        }

        public sealed class Reports(DbContextOptions<Reports> options) : DbContext(options)
        {
            public DbSet<Article> Articles => Set<Article>();
        }
    }

    private sealed class IdleJob : IJob
    {
        public ValueTask Execute(IJobExecutionContext context, CancellationToken cancellationToken) => ValueTask.CompletedTask;
    }
}
