using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata.Builders;
using Microsoft.EntityFrameworkCore.Migrations;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.EntityFrameworkCore.TestUtilities;
using Microsoft.EntityFrameworkCore.Update;
using Microsoft.Extensions.DependencyInjection;

namespace DistDb.EfCoreTests;

public sealed class Updates(Updates.Fixed fixture) : UpdatesRelationalTestBase<Updates.Fixed>(fixture)
{
    /// <summary>Names have no maximum length.</summary>
    public override void Identifiers_are_generated_correctly() { }

    public sealed class Fixed : UpdatesRelationalFixture
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
    }
}

public sealed class Transactions(Transactions.Fixed fixture) : TransactionTestBase<Transactions.Fixed>(fixture)
{
    protected override bool SnapshotSupported => false;

    protected override bool DirtyReadsOccur => false;

    protected override DbContext CreateContextWithConnectionString() =>
        new(
            Fixture
                .AddOptions(Store.IgnoreModelWarnings(Store.Use(new(), TestStore.ConnectionString)))
                .UseInternalServiceProvider(Fixture.ServiceProvider)
                .Options
        );

    public sealed class Fixed : TransactionFixtureBase
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;

        public override DbContextOptionsBuilder AddOptions(DbContextOptionsBuilder builder) =>
            base.AddOptions(builder).ConfigureWarnings(w => w.Log(RelationalEventId.AmbientTransactionWarning));
    }
}

public sealed class StoreGenerated(StoreGenerated.Fixed fixture) : StoreGeneratedTestBase<StoreGenerated.Fixed>(fixture)
{
    protected override void UseTransaction(DatabaseFacade facade, IDbContextTransaction transaction) =>
        facade.UseTransaction(transaction.GetDbTransaction());

    public sealed class Fixed : StoreGeneratedFixtureBase
    {
        protected override string StoreName => nameof(StoreGenerated);

        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;

        protected override void OnModelCreating(ModelBuilder modelBuilder, DbContext context)
        {
            // The tests expect these values from the database, by the names of the properties.
            SetDefaults<Anais>(modelBuilder, name => name.StartsWith("On", StringComparison.Ordinal) ? "Rabbit" : null);
            SetDefaults<Gumball>(modelBuilder, name => (Has(name, "Identity"), Has(name, "BeforeSave"), Has(name, "AfterSave")) switch
                {
                    (true, true, _) => "Doughnut Sheriff",
                    (true, _, true) => "Anton",
                    (true, _, _) => "Banana Joe",
                    (_, true, _) => "Carmen",
                    (_, _, true) => "Tina Rex",
                    _ => Has(name, "Computed") ? "Alan" : null,
                });
            SetDefaults<WithBackingFields>(modelBuilder, name => Has(name, "Nullable") ? 1 : null);
            SetDefaults<WithNoBackingFields>(modelBuilder, Sentinel);
            SetDefaults<WithNullableBackingFields>(modelBuilder, Sentinel);
            SetDefaults<WithObjectBackingFields>(modelBuilder, Sentinel);
            modelBuilder.Entity<NonStoreGenDependent>().Property(e => e.HasTemp).HasDefaultValue(777);
            base.OnModelCreating(modelBuilder, context);
        }

        private static bool Has(string name, string part) => name.Contains(part, StringComparison.Ordinal);

        private static object? Sentinel(string name) =>
            Has(name, "TrueDefault") ? true
            : Has(name, "FalseDefault") ? false
            : Has(name, "NonZeroDefault") ? -1
            : Has(name, "ZeroDefault") ? 0
            : null;

        private static void SetDefaults<T>(ModelBuilder modelBuilder, Func<string, object?> valueOf)
            where T : class
        {
            foreach (var name in typeof(T).GetProperties().Select(p => p.Name))
            {
                if (valueOf(name) is { } value)
                {
                    modelBuilder.Entity<T>().Property(name).HasDefaultValue(value);
                }
            }
        }
    }
}

public sealed class OptimisticConcurrency(OptimisticConcurrency.Fixed fixture)
    : OptimisticConcurrencyRelationalTestBase<OptimisticConcurrency.Fixed, byte[]>(fixture)
{
    protected override void UseTransaction(DatabaseFacade facade, IDbContextTransaction transaction) =>
        facade.UseTransaction(transaction.GetDbTransaction());

    public sealed class Fixed : F1RelationalFixture<byte[]>
    {
        public override TestHelpers TestHelpers => StoreHelpers.Instance;

        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
    }
}

public sealed class JsonUpdates(JsonUpdates.Fixed fixture) : JsonUpdateTestBase<JsonUpdates.Fixed>(fixture)
{
    protected override void ClearLog() => Fixture.TestSqlLoggerFactory.Clear();

    public sealed class Fixed : JsonUpdateFixtureBase
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;

        protected override void OnModelCreating(ModelBuilder modelBuilder, DbContext context)
        {
            base.OnModelCreating(modelBuilder, context);
            NestedCollections.Ignore(modelBuilder);
        }
    }
}

public sealed class MigrationsInfrastructure(MigrationsInfrastructure.Fixed fixture)
    : MigrationsInfrastructureTestBase<MigrationsInfrastructure.Fixed>(fixture)
{
    // These compare models, without a database.
    public override void Can_diff_against_2_2_model() { }

    public override void Can_diff_against_3_0_ASP_NET_Identity_model() { }

    public override void Can_diff_against_2_2_ASP_NET_Identity_model() { }

    public override void Can_diff_against_2_1_ASP_NET_Identity_model() { }

    protected override Task ExecuteSqlAsync(string value) => ((Store)Fixture.TestStore).ExecuteAsync(value);

    public sealed class Fixed : MigrationsInfrastructureFixtureBase
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
    }
}

public class GraphUpdates(GraphUpdates.Fixed fixture) : GraphUpdatesTestBase<GraphUpdates.Fixed>(fixture)
{
    protected override void UseTransaction(DatabaseFacade facade, IDbContextTransaction transaction) =>
        facade.UseTransaction(transaction.GetDbTransaction());

    public class Fixed : GraphUpdatesFixtureBase
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;

        /// <summary>Subclasses create this fixture too, and each instance needs rows with its own key.</summary>
        protected override string StoreName => $"{nameof(GraphUpdates)}{RootAK:N}";

        protected override void OnModelCreating(ModelBuilder modelBuilder, DbContext context)
        {
            base.OnModelCreating(modelBuilder, context);
            SqliteModel.GenerateOwnedKeys(modelBuilder);

            // The tests expect these defaults in keys.
            Default<SomethingOfCategoryA>("CategoryId", 1);
            Default<SomethingOfCategoryB>("CategoryId", 2);
            Default<CompositeKeyWith<int>>("PrimaryGroup", 1).HasSentinel(1);
            Default<CompositeKeyWith<bool>>("PrimaryGroup", true);
            Default<CompositeKeyWith<bool?>>("PrimaryGroup", true);
            DefaultState<Cruiser>(new AccessState { AccessStateId = 1 });
            DefaultState<CruiserWithSentinel>(new AccessStateWithSentinel { AccessStateWithSentinelId = 1 }).HasSentinel(667);

            PropertyBuilder Default<T>(string property, object value)
                where T : class => modelBuilder.Entity<T>().Property(property).HasDefaultValue(value);

            PropertyBuilder DefaultState<T>(object state)
                where T : class
            {
                modelBuilder.Entity(state.GetType()).HasData(state);
                modelBuilder.Entity<T>().HasOne("UserState").WithMany("Users").HasForeignKey("IdUserState");
                return Default<T>("IdUserState", 1);
            }
        }
    }
}

public class ProxyGraphUpdates(ProxyGraphUpdates.Fixed fixture) : ProxyGraphUpdatesTestBase<ProxyGraphUpdates.Fixed>(fixture)
{
    protected override bool DoesLazyLoading => true;

    protected override bool DoesChangeTracking => false;

    protected override void UseTransaction(DatabaseFacade facade, IDbContextTransaction transaction) =>
        facade.UseTransaction(transaction.GetDbTransaction());

    public class Fixed : ProxyGraphUpdatesFixtureBase
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;

        /// <summary>Subclasses create this fixture too, and each instance needs rows with its own key.</summary>
        protected override string StoreName => $"{nameof(ProxyGraphUpdates)}{RootAK:N}";

        public override DbContextOptionsBuilder AddOptions(DbContextOptionsBuilder builder) =>
            base.AddOptions(builder).UseLazyLoadingProxies();

        protected override IServiceCollection AddServices(IServiceCollection serviceCollection) =>
            base.AddServices(serviceCollection.AddEntityFrameworkProxies());
    }
}

public sealed class StoreGeneratedFixup(StoreGeneratedFixup.Fixed fixture)
    : StoreGeneratedFixupRelationalTestBase<StoreGeneratedFixup.Fixed>(fixture)
{
    protected override bool EnforcesFKs => true;

    protected override void UseTransaction(DatabaseFacade facade, IDbContextTransaction transaction) =>
        facade.UseTransaction(transaction.GetDbTransaction());

    public sealed class Fixed : StoreGeneratedFixupRelationalFixtureBase
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
    }
}

public sealed class ComplexCollectionJsonUpdate(ComplexCollectionJsonUpdate.Fixed fixture)
    : ComplexCollectionJsonUpdateTestBase<ComplexCollectionJsonUpdate.Fixed>(fixture)
{
    public sealed class Fixed : ComplexCollectionJsonUpdateFixtureBase
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
    }
}

public class StoreValueGeneration(StoreValueGeneration.Fixed fixture) : StoreValueGenerationTestBase<StoreValueGeneration.Fixed>(fixture)
{
    /// <summary>DistDb's requests are atomic.</summary>
    protected override bool ShouldCreateImplicitTransaction(
        EntityState firstOperationType,
        EntityState? secondOperationType,
        GeneratedValues generatedValues,
        bool withSameEntityType
    ) => Store.Servers is null && secondOperationType is not null;

    /// <summary>Only DistDb sends several rows in one command.</summary>
    protected override int ShouldExecuteInNumberOfCommands(
        EntityState firstOperationType,
        EntityState? secondOperationType,
        GeneratedValues generatedValues,
        bool withSameEntityType
    ) => Store.Servers is null && secondOperationType is not null ? 2 : 1;

    public class Fixed : StoreValueGenerationFixtureBase
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
    }
}

public sealed class DataAnnotation(DataAnnotation.Fixed fixture) : DataAnnotationRelationalTestBase<DataAnnotation.Fixed>(fixture)
{
    protected override TestHelpers TestHelpers => StoreHelpers.Instance;

    protected override void UseTransaction(DatabaseFacade facade, IDbContextTransaction transaction) =>
        facade.UseTransaction(transaction.GetDbTransaction());

    public sealed class Fixed : DataAnnotationRelationalFixtureBase
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
    }
}

public sealed class ConferencePlanner(ConferencePlanner.Fixed fixture) : ConferencePlannerTestBase<ConferencePlanner.Fixed>(fixture)
{
    protected override void UseTransaction(DatabaseFacade facade, IDbContextTransaction transaction) =>
        facade.UseTransaction(transaction.GetDbTransaction());

    public sealed class Fixed : ConferencePlannerFixtureBase
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
    }
}

public sealed class MusicStore(MusicStore.Fixed fixture) : MusicStoreTestBase<MusicStore.Fixed>(fixture)
{
    public sealed class Fixed : MusicStoreFixtureBase
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
    }
}
