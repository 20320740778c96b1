extern alias DbUpSqlite;

using System.Data.Common;
using Dapper;
using DbUp;
using DbUpSqlite::DbUp.Sqlite.Helpers;
using DistDb.Data;
using DistDb.Tests.Support;
using EvolveDb;
using FluentMigrator.Runner;
using FluentMigrator.Runner.Processors.SQLite;
using LinqToDB;
using LinqToDB.Data;
using LinqToDB.DataProvider.SQLite;
using Microsoft.Data.Sqlite;
using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.DependencyInjection;
using NHibernate.Cfg;
using NHibernate.Dialect;
using NHibernate.Driver;
using NHibernate.Tool.hbm2ddl;
using OpenIddict.Abstractions;
using Respawn;
using static DbUpSqlite::SqliteExtensions;

namespace DistDb.Tests.System.Data;

/// <summary>
/// Runs each library with Microsoft.Data.Sqlite and with DistDb, and expects the same results. The lines for DistDb are those of
/// docs/clients/dotnet.md. The only server in the connection string is not the master.
/// </summary>
public sealed class LibraryTests(SharedCluster shared) : IClassFixture<SharedCluster>
{
    private static readonly string[] _scripts =
    [
        "CREATE TABLE people (id INTEGER PRIMARY KEY, name TEXT);\nINSERT INTO people VALUES (1, 'ann');",
        "UPDATE people SET name = upper(name);\nCREATE TEMP TABLE old AS SELECT * FROM people;\nDROP TABLE people;\n"
            + "CREATE TABLE people (id INTEGER PRIMARY KEY, name TEXT, age INT);\n"
            + "INSERT INTO people SELECT *, 7 FROM old;\nDROP TABLE old;",
    ];

    [Fact]
    public async Task Linq2db_inserts_copies_and_joins_a_temporary_table()
    {
        using var pair = await OpenAsync("linq");
        pair.Each(connection =>
            {
                var options = new DataOptions().UseConnection(SQLiteTools.GetDataProvider(SQLiteProvider.Microsoft), connection);
                using var db = new DataConnection(options);
                var people = db.CreateTable<Person>();
                var id = db.InsertWithInt32Identity(new Person { Name = "ann", Born = new(2001, 2, 3) });
                var copied = db.BulkCopy(Enumerable.Range(0, 2500).Select(i => new Person { Name = $"p{i}" })).RowsCopied;
                using (var transaction = db.BeginTransaction())
                {
                    using var wanted = db.CreateTempTable("wanted", [new Person { Name = "p7" }, new Person { Name = "p9" }]);
                    people.Where(person => wanted.Any(other => other.Name == person.Name)).Delete();
                    transaction.Commit();
                }

                var columns = db.DataProvider.GetSchemaProvider().GetSchema(db).Tables.Single().Columns.Select(c => c.ColumnName);
                var born = people.Single(person => person.Id == id).Born;
                return $"{id} {copied} {people.Count()} {born:yyyy-MM-dd} {string.Join(',', columns)}";
            })
            .Should()
            .Be(("1 2500 2499 2001-02-03 Id,Name,Born", "1 2500 2499 2001-02-03 Id,Name,Born"));
    }

    [Fact]
    public async Task FluentMigrator_migrates_up_and_down()
    {
        using var pair = await OpenAsync("fluent");
        pair.Each(MigrateFluently).Should().Be(("ann 7, 2 columns", "ann 7, 2 columns"));
    }

    [Theory]
    [InlineData("none")]
    [InlineData("one")]
    [InlineData("each")]
    public async Task DbUp_runs_each_script_once(string transactions)
    {
        using var pair = await OpenAsync($"dbup_{transactions}");
        pair.Each(connection => Upgrade(connection, transactions)).Should().Be(("ANN 7, 2 0", "ANN 7, 2 0"));
    }

    [Fact]
    public async Task Evolve_migrates_and_erases()
    {
        using var pair = await OpenAsync("evolve");
        pair.Each(Evolve).Should().Be(("ANN 7, 2 0", "ANN 7, 2 0"));
    }

    [Fact]
    public async Task Migrations_work_when_the_master_is_not_the_leader()
    {
        await using var cluster = await ProcessCluster.StartAsync();
        while (await cluster.FindLeaderAsync() == cluster.Master)
        {
            cluster.Master.Kill();
            await cluster.FindLeaderAsync();
            await cluster.RestartAsync(cluster.Master);
        }

        await cluster.WithinOneTermAsync(async attempt =>
        {
            using var fluent = await ProviderPair.OpenAsync(cluster, $"fluent{attempt}", cluster.Nodes.Reverse());
            using var dbUp = await ProviderPair.OpenAsync(cluster, $"dbup{attempt}");
            using var evolve = await ProviderPair.OpenAsync(cluster, $"evolve{attempt}");

            MigrateFluently(fluent.Ours).Should().Be("ann 7, 2 columns");
            Upgrade(dbUp.Ours, "one").Should().Be("ANN 7, 2 0");
            Evolve(evolve.Ours).Should().Be("ANN 7, 2 0");
        });
        await cluster.ConvergeAsync();
    }

    [Fact]
    public async Task NHibernate_saves_queries_and_updates_the_schema()
    {
        using var pair = await OpenAsync("hibernate");
        pair.Each(connection =>
            {
                var configuration = Configure(connection, "");
                new SchemaExport(configuration).Create(useStdOut: false, execute: true);
                using var factory = configuration.BuildSessionFactory();
                using var session = factory.OpenSession();
                using (var transaction = session.BeginTransaction())
                {
                    session.Save(new Person { Name = "ann" });
                    session.Save(new Person { Name = "bob" });
                    transaction.Commit();
                }

                session.Clear();
                return string.Join(
                    ',',
                    session.Query<Person>().OrderBy(p => p.Id).Skip(1).Take(5).ToList().Select(p => $"{p.Id} {p.Name}")
                );
            })
            .Should()
            .Be(("2 bob", "2 bob"));

        // Microsoft.Data.Sqlite does not have the collections for this.
        var changed = Configure(pair.Ours, "<property name='Born' index='by_birth'/>");
        new SchemaValidator(changed).Invoking(validator => validator.Validate()).Should().Throw<NHibernate.SchemaValidationException>();
        var update = new SchemaUpdate(changed);
        update.Execute(useStdOut: false, doUpdate: true);
        update.Exceptions.Should().BeEmpty();
        new SchemaValidator(changed).Validate();
        update.Execute(sql => Assert.Fail($"Nothing is left to do, but: {sql}"), doUpdate: false);
        update.Exceptions.Should().BeEmpty();

        static Configuration Configure(DbConnection connection, string more)
        {
            var (configuration, connectionString) = (new Configuration(), connection.ConnectionString);
            configuration.DataBaseIntegration(db =>
            {
                db.Driver<DistDbDriver>();
                db.Dialect<SQLiteDialect>();
                db.ConnectionString = connectionString;
            });
            if (connection is SqliteConnection)
            {
                configuration.DataBaseIntegration(db =>
                {
                    db.Driver<SqliteDriver>();
                    db.KeywordsAutoImport = Hbm2DDLKeyWords.None;
                });
            }

            return configuration.AddXml(
                $"""
                <hibernate-mapping xmlns='urn:nhibernate-mapping-2.2' default-lazy='false'>
                  <class name='{typeof(Person).AssemblyQualifiedName}' table='people'>
                    <id name='Id'><generator class='identity'/></id><property name='Name' length='20' index='by_name'/>{more}
                  </class>
                </hibernate-mapping>
                """
            );
        }
    }

    [Fact]
    public async Task Respawn_empties_tables_and_resets_their_ids()
    {
        using var pair = await OpenAsync("respawn");
        foreach (var connection in pair.Both)
        {
            await connection.ExecuteAsync(
                "CREATE TABLE parent (id INTEGER PRIMARY KEY AUTOINCREMENT); CREATE TABLE child (parent REFERENCES parent); "
                    + "INSERT INTO parent VALUES (5); INSERT INTO child VALUES (5)"
            );

            var respawner = await Respawner.CreateAsync(connection, new() { DbAdapter = DbAdapter.Sqlite, WithReseed = true });
            await respawner.ResetAsync(connection);

            connection.ExecuteScalar<int>("SELECT count(*) FROM child").Should().Be(0);
            connection.ExecuteScalar<int>("INSERT INTO parent DEFAULT VALUES RETURNING id").Should().Be(1);
        }
    }

    [Fact]
    [Trait("Suite", "large")]
    public async Task OpenIddict_stores_redeems_and_prunes_tokens()
    {
        using var pair = await OpenAsync("openiddict");
        foreach (var connection in pair.Both)
        {
            var (services, connectionString) = (new ServiceCollection(), connection.ConnectionString);
            services.AddLogging();
            if (connection is SqliteConnection)
            {
                services.AddDbContext<DbContext>(options => options.UseSqlite(connectionString).UseOpenIddict());
            }
            else
            {
                services.AddDbContext<DbContext>(options => options.UseDistDb(connectionString).UseOpenIddict());
            }

            services.AddOpenIddict().AddCore(core => core.UseEntityFrameworkCore().UseDbContext<DbContext>());
            await using var provider = services.BuildServiceProvider();
            await using var scope = provider.CreateAsyncScope();
            await scope.ServiceProvider.GetRequiredService<DbContext>().Database.EnsureCreatedAsync();
            var applications = scope.ServiceProvider.GetRequiredService<IOpenIddictApplicationManager>();
            var tokens = scope.ServiceProvider.GetRequiredService<IOpenIddictTokenManager>();

            var application = await applications.CreateAsync(new OpenIddictApplicationDescriptor { ClientId = "shop" });
            var token = await tokens.CreateAsync(
                new OpenIddictTokenDescriptor
                {
                    ApplicationId = await applications.GetIdAsync(application),
                    CreationDate = DateTimeOffset.UnixEpoch,
                    Type = OpenIddictConstants.TokenTypeIdentifiers.RefreshToken,
                    Status = OpenIddictConstants.Statuses.Valid,
                }
            );

            (await tokens.TryRedeemAsync(token)).Should().BeTrue();
            (await tokens.PruneAsync(DateTimeOffset.UtcNow)).Should().Be(1);
            (await applications.FindByClientIdAsync("shop")).Should().NotBeNull();
        }
    }

    private static string MigrateFluently(DbConnection connection)
    {
        var (services, connectionString) = (new ServiceCollection(), connection.ConnectionString);
        services.AddFluentMigratorCore().ConfigureRunner(runner => runner.AddSQLite().WithGlobalConnectionString(connectionString));
        if (connection is DistDbConnection)
        {
            services.AddScoped<SQLiteDbFactory, DistDbFactory>();
        }

        services.ConfigureRunner(runner => runner.ScanIn(typeof(CreatePeople).Assembly).For.Migrations());
        using var provider = services.BuildServiceProvider();
        using var scope = provider.CreateScope();
        var migrator = scope.ServiceProvider.GetRequiredService<IMigrationRunner>();
        migrator.MigrateUp();
        migrator.MigrateUp();
        var person = ReadPerson(connection);
        migrator.MigrateDown(1);
        return $"{person}, {connection.ExecuteScalar("SELECT count(*) FROM pragma_table_info('people')")} columns";
    }

    private static string Upgrade(DbConnection connection, string transactions)
    {
        var builder = DeployChanges.To.SqliteDatabase(new SharedConnection(connection));
        builder.WithScript("1", _scripts[0]).WithScript("2", _scripts[1]).LogToNowhere();
        var upgrader = (
            transactions switch
            {
                "one" => builder.WithTransaction(),
                "each" => builder.WithTransactionPerScript(),
                _ => builder,
            }
        ).Build();
        var (first, second) = (upgrader.PerformUpgrade(), upgrader.PerformUpgrade());
        (first.Error ?? second.Error).Should().BeNull();
        return $"{ReadPerson(connection)}, {first.Scripts.Count()} {second.Scripts.Count()}";
    }

    private static string Evolve(DbConnection connection)
    {
        var scripts = Directory.CreateTempSubdirectory("distdb-evolve-");
        try
        {
            var folder = scripts.FullName;
            File.WriteAllText(Path.Combine(folder, "V1__create.sql"), _scripts[0]);
            File.WriteAllText(Path.Combine(folder, "V2__rebuild.sql"), _scripts[1]);

            var evolve = new Evolve(connection) { Locations = [folder] };
            evolve.Migrate();

            var done = $"{ReadPerson(connection)}, {evolve.NbMigration}";
            evolve.Erase();
            return $"{done} {connection.ExecuteScalar("SELECT count(*) FROM sqlite_master WHERE name = 'people'")}";
        }
        finally
        {
            scripts.Delete(recursive: true);
        }
    }

    private static string? ReadPerson(DbConnection connection) => connection.ExecuteScalar<string>("SELECT name || ' ' || age FROM people");

    private Task<ProviderPair> OpenAsync(string database) => ProviderPair.OpenAsync(shared.Cluster, database, [shared.Cluster[2]]);

    public sealed class Person
    {
        [LinqToDB.Mapping.PrimaryKey, LinqToDB.Mapping.Identity]
        public int Id { get; set; }

        public string? Name { get; set; }

        public DateTime? Born { get; set; }
    }

    [FluentMigrator.Migration(1)]
    public sealed class CreatePeople : FluentMigrator.AutoReversingMigration
    {
        public override void Up()
        {
            Create.Table("people").WithColumn("id").AsInt32().PrimaryKey().Identity().WithColumn("name").AsString(20).Indexed();
            Insert.IntoTable("people").Row(new { name = "ann" });
        }
    }

    /// <summary>Reads the schema and writes a row before it changes the schema.</summary>
    [FluentMigrator.Migration(2)]
    public sealed class AddAge : FluentMigrator.Migration
    {
        public override void Up()
        {
            Update.Table("people").Set(new { name = "ann" }).AllRows();
            if (!Schema.Table("people").Column("age").Exists())
            {
                Alter.Table("people").AddColumn("age").AsInt32().WithDefaultValue(7);
            }
        }

        public override void Down() => Delete.Column("age").FromTable("people");
    }

    internal sealed class DistDbFactory(IServiceProvider services) : SQLiteDbFactory(services)
    {
        protected override DbProviderFactory CreateFactory() => DistDbProviderFactory.Instance;
    }

    internal sealed class DistDbDriver() : ReflectionBasedDriver("DistDb.Data", "DistDb.Data.DistDbConnection", "DistDb.Data.DistDbCommand")
    {
        public override bool UseNamedPrefixInSql => true;
        public override bool UseNamedPrefixInParameter => true;
        public override string NamedPrefix => "@";
    }

    private sealed class SqliteDriver()
        : ReflectionBasedDriver("Microsoft.Data.Sqlite", typeof(SqliteConnection).FullName, typeof(SqliteCommand).FullName)
    {
        public override bool UseNamedPrefixInSql => true;
        public override bool UseNamedPrefixInParameter => true;
        public override string NamedPrefix => "@";
    }
}
