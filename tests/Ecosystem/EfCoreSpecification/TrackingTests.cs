using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.EntityFrameworkCore.TestUtilities;
using Xunit;

namespace DistDb.EfCoreTests;

public sealed class ComplexTypesTracking(ComplexTypesTracking.Fixed fixture, ITestOutputHelper output)
    : ComplexTypesTrackingRelationalTestBase<ComplexTypesTracking.Fixed>(fixture, output)
{
    public sealed class Fixed : RelationalFixtureBase
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
    }
}

public sealed class CompositeKeyEndToEnd(CompositeKeyEndToEnd.Fixed fixture)
    : CompositeKeyEndToEndTestBase<CompositeKeyEndToEnd.Fixed>(fixture)
{
    public sealed class Fixed : CompositeKeyEndToEndFixtureBase
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
    }
}

public sealed class ConcurrencyDetectorEnabled(ConcurrencyDetectorEnabled.Fixed fixture)
    : ConcurrencyDetectorEnabledRelationalTestBase<ConcurrencyDetectorEnabled.Fixed>(fixture)
{
    public sealed class Fixed : ConcurrencyDetectorFixtureBase, ITestSqlLoggerFactory
    {
        public TestSqlLoggerFactory TestSqlLoggerFactory => (TestSqlLoggerFactory)ListLoggerFactory;

        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
    }
}

public sealed class ConcurrencyDetectorDisabled(ConcurrencyDetectorDisabled.Fixed fixture)
    : ConcurrencyDetectorDisabledRelationalTestBase<ConcurrencyDetectorDisabled.Fixed>(fixture)
{
    public sealed class Fixed : ConcurrencyDetectorFixtureBase, ITestSqlLoggerFactory
    {
        public TestSqlLoggerFactory TestSqlLoggerFactory => (TestSqlLoggerFactory)ListLoggerFactory;

        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;

        protected override string StoreName => nameof(ConcurrencyDetectorDisabled);

        public override DbContextOptionsBuilder AddOptions(DbContextOptionsBuilder builder) =>
            base.AddOptions(builder).EnableThreadSafetyChecks(false);
    }
}

public sealed class DataBinding(OptimisticConcurrency.Fixed fixture) : DataBindingTestBase<OptimisticConcurrency.Fixed>(fixture);

public sealed class Serialization(OptimisticConcurrency.Fixed fixture) : SerializationTestBase<OptimisticConcurrency.Fixed>(fixture);

public class FieldMapping(FieldMapping.Fixed fixture) : FieldMappingTestBase<FieldMapping.Fixed>(fixture)
{
    protected override void UseTransaction(DatabaseFacade facade, IDbContextTransaction transaction) =>
        facade.UseTransaction(transaction.GetDbTransaction());

    public class Fixed : FieldMappingFixtureBase
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
    }
}

public sealed class FieldsOnlyLoad(FieldsOnlyLoad.Fixed fixture) : FieldsOnlyLoadTestBase<FieldsOnlyLoad.Fixed>(fixture)
{
    public sealed class Fixed : FieldsOnlyLoadFixtureBase
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
    }
}

public sealed class Load(Load.Fixed fixture) : LoadTestBase<Load.Fixed>(fixture)
{
    public sealed class Fixed : LoadFixtureBase
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
    }
}

public sealed class NotificationEntities(NotificationEntities.Fixed fixture)
    : NotificationEntitiesTestBase<NotificationEntities.Fixed>(fixture)
{
    public sealed class Fixed : NotificationEntitiesFixtureBase
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
    }
}

public sealed class OverzealousInitialization(OverzealousInitialization.Fixed fixture)
    : OverzealousInitializationTestBase<OverzealousInitialization.Fixed>(fixture)
{
    public sealed class Fixed : OverzealousInitializationFixtureBase
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
    }
}

public class Find(Find.Fixed fixture) : FindTestBase<Find.Fixed>(fixture)
{
    protected override TestFinder Finder { get; } = new FindViaSetFinder();

    public sealed class Fixed : FindFixtureBase
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;

        protected override void OnModelCreating(ModelBuilder modelBuilder, DbContext context)
        {
            base.OnModelCreating(modelBuilder, context);
            SqliteModel.GenerateOwnedKeys(modelBuilder);
        }
    }
}

public sealed class LazyLoadProxy(LazyLoadProxy.Fixed fixture) : LazyLoadProxyRelationalTestBase<LazyLoadProxy.Fixed>(fixture)
{
    public sealed class Fixed : LoadRelationalFixtureBase
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
    }
}

public class ManyToManyLoad(ManyToManyLoad.Fixed fixture) : ManyToManyLoadTestBase<ManyToManyLoad.Fixed>(fixture)
{
    public class Fixed : ManyToManyLoadFixtureBase
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;

        protected override void OnModelCreating(ModelBuilder modelBuilder, DbContext context)
        {
            base.OnModelCreating(modelBuilder, context);
            SqliteModel.GeneratePayloads(modelBuilder);
        }
    }
}

public sealed class ManyToManyFieldsLoad(ManyToManyFieldsLoad.Fixed fixture)
    : ManyToManyFieldsLoadTestBase<ManyToManyFieldsLoad.Fixed>(fixture)
{
    public sealed class Fixed : ManyToManyFieldsLoadFixtureBase
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
    }
}

public sealed class ManyToManyTracking(ManyToManyTracking.Fixed fixture)
    : ManyToManyTrackingRelationalTestBase<ManyToManyTracking.Fixed>(fixture)
{
    public sealed class Fixed : ManyToManyTrackingRelationalFixture
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;

        protected override void OnModelCreating(ModelBuilder modelBuilder, DbContext context)
        {
            base.OnModelCreating(modelBuilder, context);
            SqliteModel.GeneratePayloads(modelBuilder);
        }
    }
}

public sealed class PropertyValues(PropertyValues.Fixed fixture) : PropertyValuesRelationalTestBase<PropertyValues.Fixed>(fixture)
{
    public sealed class Fixed : PropertyValuesRelationalFixture
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
    }
}

public sealed class WithConstructors(WithConstructors.Fixed fixture) : WithConstructorsTestBase<WithConstructors.Fixed>(fixture)
{
    protected override void UseTransaction(DatabaseFacade facade, IDbContextTransaction transaction) =>
        facade.UseTransaction(transaction.GetDbTransaction());

    public sealed class Fixed : WithConstructorsFixtureBase
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
    }
}

public sealed class MonsterFixup(MonsterFixup.Fixed fixture) : MonsterFixupTestBase<MonsterFixup.Fixed>(fixture)
{
    public sealed class Fixed : MonsterFixupChangedOnlyFixtureBase
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;

        protected override void OnModelCreating<TMessage, TProduct, TProductPhoto, TProductReview, TComputerDetail, TDimensions>(
            ModelBuilder builder
        )
        {
            base.OnModelCreating<TMessage, TProduct, TProductPhoto, TProductReview, TComputerDetail, TDimensions>(builder);

            // SQLite generates only keys with one column.
            builder.Entity<TMessage>().HasKey("MessageId");
            builder.Entity<TProductPhoto>().HasKey("PhotoId");
            builder.Entity<TProductReview>().HasKey("ReviewId");
        }
    }
}
