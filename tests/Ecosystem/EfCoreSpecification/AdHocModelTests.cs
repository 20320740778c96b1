using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.BulkUpdates;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Query;
using Microsoft.EntityFrameworkCore.TestModels.TransportationModel;
using Microsoft.EntityFrameworkCore.TestUtilities;
using Microsoft.EntityFrameworkCore.Update;
using Xunit;

namespace DistDb.EfCoreTests;

public sealed class NonSharedModelBulkUpdates(NonSharedFixture fixture) : NonSharedModelBulkUpdatesRelationalTestBase(fixture)
{
    protected override ITestStoreFactory NonSharedTestStoreFactory => StoreFactory.Instance;
}

public sealed class NonSharedModelUpdates(NonSharedFixture fixture) : NonSharedModelUpdatesTestBase(fixture)
{
    protected override ITestStoreFactory NonSharedTestStoreFactory => StoreFactory.Instance;
}

public sealed class AdHocAdvancedMappings(NonSharedFixture fixture) : AdHocAdvancedMappingsQueryRelationalTestBase(fixture)
{
    protected override ITestStoreFactory NonSharedTestStoreFactory => StoreFactory.Instance;
}

public sealed class AdHocNavigations(NonSharedFixture fixture) : AdHocNavigationsQueryRelationalTestBase(fixture)
{
    protected override ITestStoreFactory NonSharedTestStoreFactory => StoreFactory.Instance;
}

public sealed class AdHocQueryFilters(NonSharedFixture fixture) : AdHocQueryFiltersQueryRelationalTestBase(fixture)
{
    protected override ITestStoreFactory NonSharedTestStoreFactory => StoreFactory.Instance;
}

public sealed class EntitySplitting(NonSharedFixture fixture, ITestOutputHelper output) : EntitySplittingTestBase(fixture, output)
{
    protected override ITestStoreFactory NonSharedTestStoreFactory => StoreFactory.Instance;
}

public sealed class EntitySplittingQuery(NonSharedFixture fixture) : EntitySplittingQueryTestBase(fixture)
{
    protected override ITestStoreFactory NonSharedTestStoreFactory => StoreFactory.Instance;
}

public sealed class Operators(NonSharedFixture fixture) : OperatorsQueryTestBase(fixture)
{
    protected override ITestStoreFactory NonSharedTestStoreFactory => StoreFactory.Instance;
}

public sealed class OwnedEntity(NonSharedFixture fixture) : OwnedEntityQueryRelationalTestBase(fixture)
{
    protected override ITestStoreFactory NonSharedTestStoreFactory => StoreFactory.Instance;
}

public sealed class SharedType(NonSharedFixture fixture) : SharedTypeQueryRelationalTestBase(fixture)
{
    protected override ITestStoreFactory NonSharedTestStoreFactory => StoreFactory.Instance;
}

public sealed class ToSqlQuery(NonSharedFixture fixture) : ToSqlQueryTestBase(fixture)
{
    protected override ITestStoreFactory NonSharedTestStoreFactory => StoreFactory.Instance;
}

public sealed class TPTTableSplitting(NonSharedFixture fixture, ITestOutputHelper output) : TPTTableSplittingTestBase(fixture, output)
{
    protected override ITestStoreFactory NonSharedTestStoreFactory => StoreFactory.Instance;
}

public sealed class TableSplitting(NonSharedFixture fixture, ITestOutputHelper output) : TableSplittingTestBase(fixture, output)
{
    protected override ITestStoreFactory NonSharedTestStoreFactory => StoreFactory.Instance;

    protected override void OnModelCreating(ModelBuilder modelBuilder)
    {
        base.OnModelCreating(modelBuilder);
        modelBuilder.Entity<Engine>().Property(e => e.Computed).HasComputedColumnSql("1");
    }
}

public sealed class AdHocMiscellaneous(NonSharedFixture fixture) : AdHocMiscellaneousQueryRelationalTestBase(fixture)
{
    protected override ITestStoreFactory NonSharedTestStoreFactory => StoreFactory.Instance;

    protected override DbContextOptionsBuilder SetParameterizedCollectionMode(
        DbContextOptionsBuilder optionsBuilder,
        ParameterTranslationMode parameterizedCollectionMode
    ) => Store.Change(optionsBuilder, options => options.WithUseParameterizedCollectionMode(parameterizedCollectionMode));

    protected override Task Seed2951(Context2951 context) =>
        context.Database.ExecuteSqlRawAsync("CREATE TABLE ZeroKey AS SELECT NULL AS Id");

    /// <summary>The tests expect a status with two requests, one with none, and one with a single request.</summary>
    protected override Task Seed30915(Context30915 context) =>
        context.Database.ExecuteSqlRawAsync(
            """
            INSERT INTO Statuses (PickupStatusId, Name) VALUES (1, 'Active'), (2, 'NoRequests'), (3, 'Busy');
            INSERT INTO Requests (PickupStatusId, Priority) VALUES (1, 5), (1, NULL), (3, 7);
            """
        );
}

public sealed class AdHocQuerySplitting(NonSharedFixture fixture) : AdHocQuerySplittingQueryTestBase(fixture)
{
    protected override ITestStoreFactory NonSharedTestStoreFactory => StoreFactory.Instance;

    protected override DbContextOptionsBuilder SetQuerySplittingBehavior(
        DbContextOptionsBuilder optionsBuilder,
        QuerySplittingBehavior splittingBehavior
    ) => Store.Change(optionsBuilder, options => options.WithUseQuerySplittingBehavior(splittingBehavior));

    protected override DbContextOptionsBuilder ClearQuerySplittingBehavior(DbContextOptionsBuilder optionsBuilder) =>
        Store.Change(optionsBuilder, options =>
            RelationalOptionsExtension.Extract(Store.Use(new()).Options).WithConnection(options.Connection)
        );
}
