using Microsoft.EntityFrameworkCore.BulkUpdates.Inheritance;
using Microsoft.EntityFrameworkCore.Query;
using Microsoft.EntityFrameworkCore.Query.Inheritance;
using Microsoft.EntityFrameworkCore.TestUtilities;
using Xunit;

namespace DistDb.EfCoreTests;

public sealed class TPHFixture : TPHInheritanceQueryFixture
{
    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
}

public sealed class TPHInheritance(TPHFixture fixture, ITestOutputHelper output) : TPHInheritanceQueryTestBase<TPHFixture>(fixture, output);

public sealed class TPHComplexColumns(TPHFixture fixture, ITestOutputHelper output)
    : TPHInheritanceTableSplittingQueryRelationalTestBase<TPHFixture>(fixture, output);

public sealed class TPHJsonFixture : TPHInheritanceJsonQueryRelationalFixtureBase
{
    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
}

public sealed class TPHComplexJson(TPHJsonFixture fixture, ITestOutputHelper output)
    : TPHInheritanceJsonQueryRelationalTestBase<TPHJsonFixture>(fixture, output);

public sealed class TPHBulkFixture : TPHInheritanceBulkUpdatesFixture
{
    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
}

public sealed class TPHBulkUpdates(TPHBulkFixture fixture, ITestOutputHelper output)
    : TPHInheritanceBulkUpdatesTestBase<TPHBulkFixture>(fixture, output);

public sealed class TPTFixture : TPTInheritanceQueryFixture
{
    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
}

public sealed class TPTInheritance(TPTFixture fixture, ITestOutputHelper output) : TPTInheritanceQueryTestBase<TPTFixture>(fixture, output);

public sealed class TPTComplexColumns(TPTFixture fixture, ITestOutputHelper output)
    : TPTInheritanceTableSplittingQueryRelationalTestBase<TPTFixture>(fixture, output);

public sealed class TPTJsonFixture : TPTInheritanceJsonQueryRelationalFixtureBase
{
    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
}

public sealed class TPTComplexJson(TPTJsonFixture fixture, ITestOutputHelper output)
    : TPTInheritanceJsonQueryRelationalTestBase<TPTJsonFixture>(fixture, output);

public sealed class TPTBulkFixture : TPTInheritanceBulkUpdatesFixture
{
    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
}

public sealed class TPTBulkUpdates(TPTBulkFixture fixture, ITestOutputHelper output)
    : TPTInheritanceBulkUpdatesTestBase<TPTBulkFixture>(fixture, output);

public sealed class TPCFixture : TPCInheritanceQueryFixture
{
    // SQLite cannot generate keys that are unique across tables.
    public override bool UseGeneratedKeys => false;

    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
}

public sealed class TPCInheritance(TPCFixture fixture, ITestOutputHelper output) : TPCInheritanceQueryTestBase<TPCFixture>(fixture, output);

public sealed class TPCComplexColumns(TPCFixture fixture, ITestOutputHelper output)
    : TPCInheritanceTableSplittingQueryRelationalTestBase<TPCFixture>(fixture, output);

public sealed class TPCJsonFixture : TPCInheritanceJsonQueryRelationalFixtureBase
{
    public override bool UseGeneratedKeys => false;

    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
}

public sealed class TPCComplexJson(TPCJsonFixture fixture, ITestOutputHelper output)
    : TPCInheritanceJsonQueryRelationalTestBase<TPCJsonFixture>(fixture, output);

public sealed class TPCBulkFixture : TPCInheritanceBulkUpdatesFixture
{
    // SQLite cannot generate keys that are unique across tables.
    public override bool UseGeneratedKeys => false;

    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
}

public sealed class TPCBulkUpdates(TPCBulkFixture fixture, ITestOutputHelper output)
    : TPCInheritanceBulkUpdatesTestBase<TPCBulkFixture>(fixture, output);

public sealed class TPHFiltersFixture : TPHInheritanceQueryFixture
{
    public override bool EnableFilters => true;

    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
}

public sealed class TPHFilters(TPHFiltersFixture fixture) : FiltersInheritanceQueryTestBase<TPHFiltersFixture>(fixture);

public sealed class TPHFiltersBulkFixture : TPHInheritanceBulkUpdatesFixture
{
    public override bool EnableFilters => true;

    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;

    protected override string StoreName => nameof(TPHFiltersBulkUpdates);
}

public sealed class TPHFiltersBulkUpdates(TPHFiltersBulkFixture fixture, ITestOutputHelper output)
    : FiltersInheritanceBulkUpdatesRelationalTestBase<TPHFiltersBulkFixture>(fixture, output)
{
    protected override void ClearLog() => Fixture.TestSqlLoggerFactory.Clear();
}

public sealed class TPTFiltersFixture : TPTInheritanceQueryFixture
{
    public override bool EnableFilters => true;

    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
}

public sealed class TPTFilters(TPTFiltersFixture fixture) : TPTFiltersInheritanceQueryTestBase<TPTFiltersFixture>(fixture);

public sealed class TPTFiltersBulkFixture : TPTInheritanceBulkUpdatesFixture
{
    public override bool EnableFilters => true;

    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;

    protected override string StoreName => nameof(TPTFiltersBulkUpdates);
}

public sealed class TPTFiltersBulkUpdates(TPTFiltersBulkFixture fixture, ITestOutputHelper output)
    : TPTFiltersInheritanceBulkUpdatesTestBase<TPTFiltersBulkFixture>(fixture, output)
{
    protected override void ClearLog() => Fixture.TestSqlLoggerFactory.Clear();
}

public sealed class TPTGearsOfWarFixture : TPTGearsOfWarQueryRelationalFixture
{
    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
}

public sealed class TPTGearsOfWar(TPTGearsOfWarFixture fixture) : TPTGearsOfWarQueryRelationalTestBase<TPTGearsOfWarFixture>(fixture);

public sealed class TPTManyToManyFixture : TPTManyToManyQueryRelationalFixture
{
    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
}

public sealed class TPTManyToMany(TPTManyToManyFixture fixture) : TPTManyToManyQueryRelationalTestBase<TPTManyToManyFixture>(fixture);

public sealed class TPTManyToManyNoTracking(TPTManyToManyFixture fixture)
    : TPTManyToManyNoTrackingQueryRelationalTestBase<TPTManyToManyFixture>(fixture);

public sealed class TPCFiltersFixture : TPCInheritanceQueryFixture
{
    public override bool EnableFilters => true;

    public override bool UseGeneratedKeys => false;

    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
}

public sealed class TPCFilters(TPCFiltersFixture fixture) : TPCFiltersInheritanceQueryTestBase<TPCFiltersFixture>(fixture);

public sealed class TPCFiltersBulkFixture : TPCInheritanceBulkUpdatesFixture
{
    public override bool EnableFilters => true;

    public override bool UseGeneratedKeys => false;

    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;

    protected override string StoreName => nameof(TPCFiltersBulkUpdates);
}

public sealed class TPCFiltersBulkUpdates(TPCFiltersBulkFixture fixture, ITestOutputHelper output)
    : TPCFiltersInheritanceBulkUpdatesTestBase<TPCFiltersBulkFixture>(fixture, output)
{
    protected override void ClearLog() => Fixture.TestSqlLoggerFactory.Clear();
}

public sealed class TPCGearsOfWarFixture : TPCGearsOfWarQueryRelationalFixture
{
    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
}

public sealed class TPCGearsOfWar(TPCGearsOfWarFixture fixture) : TPCGearsOfWarQueryRelationalTestBase<TPCGearsOfWarFixture>(fixture);

public sealed class TPCManyToManyFixture : TPCManyToManyQueryRelationalFixture
{
    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
}

public sealed class TPCManyToMany(TPCManyToManyFixture fixture) : TPCManyToManyQueryRelationalTestBase<TPCManyToManyFixture>(fixture);

public sealed class TPCManyToManyNoTracking(TPCManyToManyFixture fixture)
    : TPCManyToManyNoTrackingQueryRelationalTestBase<TPCManyToManyFixture>(fixture);

public sealed class IncompleteMappingFixture : TPHInheritanceQueryFixture
{
    public override bool IsDiscriminatorMappingComplete => false;

    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;

    protected override string StoreName => nameof(IncompleteMapping);
}

public sealed class IncompleteMapping(IncompleteMappingFixture fixture, ITestOutputHelper output)
    : TPHInheritanceQueryTestBase<IncompleteMappingFixture>(fixture, output);

public sealed class InheritanceRelationshipsFixture : InheritanceRelationshipsQueryRelationalFixture
{
    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
}

public sealed class InheritanceRelationships(InheritanceRelationshipsFixture fixture)
    : InheritanceRelationshipsQueryRelationalTestBase<InheritanceRelationshipsFixture>(fixture);

public sealed class TPTRelationshipsFixture : TPTRelationshipsQueryRelationalFixture
{
    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
}

public sealed class TPTRelationships(TPTRelationshipsFixture fixture) : TPTRelationshipsQueryTestBase<TPTRelationshipsFixture>(fixture);
