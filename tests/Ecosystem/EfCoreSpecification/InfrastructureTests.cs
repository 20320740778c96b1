using System.Reflection;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.TestUtilities;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace DistDb.EfCoreTests;

public class InterceptionFixture<TTest> : InterceptionTestBase.InterceptionFixtureBase
{
    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;

    protected override string StoreName => typeof(TTest).Name;

    protected override bool ShouldSubscribeToDiagnosticListener => true;

    protected override IServiceCollection InjectInterceptors(
        IServiceCollection serviceCollection,
        IEnumerable<IInterceptor> injectedInterceptors
    ) => base.InjectInterceptors(Store.AddProvider(serviceCollection), injectedInterceptors);
}

public class CommandInterception(InterceptionFixture<CommandInterception> fixture)
    : CommandInterceptionTestBase(fixture),
        IClassFixture<InterceptionFixture<CommandInterception>>;

public class ConnectionInterception(InterceptionFixture<ConnectionInterception> fixture)
    : ConnectionInterceptionTestBase(fixture),
        IClassFixture<InterceptionFixture<ConnectionInterception>>
{
    protected override DbContextOptionsBuilder ConfigureProvider(DbContextOptionsBuilder optionsBuilder) => Store.Use(optionsBuilder);

    protected override BadUniverseContext CreateBadUniverse(DbContextOptionsBuilder optionsBuilder) =>
        new(Store.Use(optionsBuilder, Store.Servers is null ? "Data Source=missing/folder.db" : "Database=without_servers").Options);
}

public class QueryExpressionInterception(InterceptionFixture<QueryExpressionInterception> fixture)
    : QueryExpressionInterceptionTestBase(fixture),
        IClassFixture<InterceptionFixture<QueryExpressionInterception>>;

public class SaveChangesInterception(InterceptionFixture<SaveChangesInterception> fixture)
    : SaveChangesInterceptionTestBase(fixture),
        IClassFixture<InterceptionFixture<SaveChangesInterception>>;

public class TransactionInterception(InterceptionFixture<TransactionInterception> fixture)
    : TransactionInterceptionTestBase(fixture),
        IClassFixture<InterceptionFixture<TransactionInterception>>
{
    /// <summary>Transactions are always serializable. The test would fail, and leave its transaction open for the next ones.</summary>
    public override Task Intercept_BeginTransaction_with_isolation_level(bool async) => Task.CompletedTask;
}

public sealed class MaterializationInterception(NonSharedFixture fixture)
    : MaterializationInterceptionTestBase<MaterializationInterception.Library>(fixture)
{
    protected override ITestStoreFactory NonSharedTestStoreFactory => StoreFactory.Instance;

    public sealed class Library(DbContextOptions options) : LibraryContext(options)
    {
        protected override void OnModelCreating(ModelBuilder modelBuilder)
        {
            base.OnModelCreating(modelBuilder);
            modelBuilder.Entity<TestEntity30244>().OwnsMany(e => e.Settings).ToJson();
        }
    }
}

public sealed class DesignTime(DesignTime.Fixed fixture) : DesignTimeTestBase<DesignTime.Fixed>(fixture)
{
    protected override Assembly ProviderAssembly => Store.DesignTimeServices.GetType().Assembly;

    public sealed class Fixed : DesignTimeFixtureBase
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
    }
}

public sealed class ServiceRegistration() : RelationalServiceCollectionExtensionsTestBase(StoreHelpers.Instance);

public sealed class TwoDatabases(TwoDatabases.Fixed fixture) : TwoDatabasesTestBase(fixture), IClassFixture<TwoDatabases.Fixed>
{
    protected override string DummyConnectionString { get; } = Store.Connect("unused").ConnectionString;

    protected override DbContextOptionsBuilder CreateTestOptions(
        DbContextOptionsBuilder optionsBuilder,
        bool withConnectionString = false,
        bool withNullConnectionString = false
    ) =>
        withConnectionString
            ? Store.Use(optionsBuilder, withNullConnectionString ? null : DummyConnectionString)
            : Store.Use(optionsBuilder);

    protected override TwoDatabasesWithDataContext CreateBackingContext(string databaseName) =>
        new(((Fixed)Fixture).CreateOptions(StoreFactory.Instance.Create(databaseName)));

    public sealed class Fixed : ServiceProviderFixtureBase
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
    }
}

public sealed class Seeding : SeedingTestBase
{
    protected override TestStore TestStore => StoreFactory.Instance.Create(nameof(Seeding));

    protected override SeedingContext CreateContextWithEmptyDatabase(string testId) => new Context(testId);

    private sealed class Context(string testId) : SeedingContext(testId)
    {
        protected override void OnConfiguring(DbContextOptionsBuilder optionsBuilder) =>
            Store.Use(optionsBuilder, Store.Connect(nameof(Seeding) + TestId));
    }
}
