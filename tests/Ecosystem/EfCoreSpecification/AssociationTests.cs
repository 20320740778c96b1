using Microsoft.EntityFrameworkCore.Query.Associations.ComplexJson;
using Microsoft.EntityFrameworkCore.Query.Associations.ComplexTableSplitting;
using Microsoft.EntityFrameworkCore.Query.Associations.Navigations;
using Microsoft.EntityFrameworkCore.Query.Associations.OwnedJson;
using Microsoft.EntityFrameworkCore.Query.Associations.OwnedNavigations;
using Microsoft.EntityFrameworkCore.Query.Associations.OwnedTableSplitting;
using Microsoft.EntityFrameworkCore.TestUtilities;
using Xunit;

namespace DistDb.EfCoreTests;

public sealed class ComplexJsonFixture : ComplexJsonRelationalFixtureBase
{
    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
}

public sealed class ComplexJsonBulkUpdate(ComplexJsonFixture fixture, ITestOutputHelper output)
    : ComplexJsonBulkUpdateRelationalTestBase<ComplexJsonFixture>(fixture, output);

public sealed class ComplexJsonCollections(ComplexJsonFixture fixture, ITestOutputHelper output)
    : ComplexJsonCollectionRelationalTestBase<ComplexJsonFixture>(fixture, output);

public sealed class ComplexJsonMiscellaneous(ComplexJsonFixture fixture, ITestOutputHelper output)
    : ComplexJsonMiscellaneousRelationalTestBase<ComplexJsonFixture>(fixture, output);

public sealed class ComplexJsonPrimitiveCollections(ComplexJsonFixture fixture, ITestOutputHelper output)
    : ComplexJsonPrimitiveCollectionRelationalTestBase<ComplexJsonFixture>(fixture, output);

public sealed class ComplexJsonProjection(ComplexJsonFixture fixture, ITestOutputHelper output)
    : ComplexJsonProjectionRelationalTestBase<ComplexJsonFixture>(fixture, output);

public sealed class ComplexJsonSetOperations(ComplexJsonFixture fixture, ITestOutputHelper output)
    : ComplexJsonSetOperationsRelationalTestBase<ComplexJsonFixture>(fixture, output);

public sealed class ComplexJsonStructuralEquality(ComplexJsonFixture fixture, ITestOutputHelper output)
    : ComplexJsonStructuralEqualityRelationalTestBase<ComplexJsonFixture>(fixture, output);

public sealed class ComplexTableSplittingFixture : ComplexTableSplittingRelationalFixtureBase
{
    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
}

public sealed class ComplexTableSplittingBulkUpdate(ComplexTableSplittingFixture fixture, ITestOutputHelper output)
    : ComplexTableSplittingBulkUpdateRelationalTestBase<ComplexTableSplittingFixture>(fixture, output);

public sealed class ComplexTableSplittingMiscellaneous(ComplexTableSplittingFixture fixture, ITestOutputHelper output)
    : ComplexTableSplittingMiscellaneousRelationalTestBase<ComplexTableSplittingFixture>(fixture, output);

public sealed class ComplexTableSplittingPrimitiveCollections(ComplexTableSplittingFixture fixture, ITestOutputHelper output)
    : ComplexTableSplittingPrimitiveCollectionRelationalTestBase<ComplexTableSplittingFixture>(fixture, output);

public sealed class ComplexTableSplittingProjection(ComplexTableSplittingFixture fixture, ITestOutputHelper output)
    : ComplexTableSplittingProjectionRelationalTestBase<ComplexTableSplittingFixture>(fixture, output);

public sealed class ComplexTableSplittingStructuralEquality(ComplexTableSplittingFixture fixture, ITestOutputHelper output)
    : ComplexTableSplittingStructuralEqualityRelationalTestBase<ComplexTableSplittingFixture>(fixture, output);

public sealed class NavigationsFixture : NavigationsRelationalFixtureBase
{
    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
}

public sealed class NavigationsCollections(NavigationsFixture fixture, ITestOutputHelper output)
    : NavigationsCollectionRelationalTestBase<NavigationsFixture>(fixture, output);

public sealed class NavigationsInclude(NavigationsFixture fixture, ITestOutputHelper output)
    : NavigationsIncludeRelationalTestBase<NavigationsFixture>(fixture, output);

public sealed class NavigationsMiscellaneous(NavigationsFixture fixture, ITestOutputHelper output)
    : NavigationsMiscellaneousRelationalTestBase<NavigationsFixture>(fixture, output);

public sealed class NavigationsPrimitiveCollections(NavigationsFixture fixture, ITestOutputHelper output)
    : NavigationsPrimitiveCollectionRelationalTestBase<NavigationsFixture>(fixture, output);

public sealed class NavigationsProjection(NavigationsFixture fixture, ITestOutputHelper output)
    : NavigationsProjectionRelationalTestBase<NavigationsFixture>(fixture, output);

public sealed class NavigationsSetOperations(NavigationsFixture fixture, ITestOutputHelper output)
    : NavigationsSetOperationsRelationalTestBase<NavigationsFixture>(fixture, output);

public sealed class NavigationsStructuralEquality(NavigationsFixture fixture, ITestOutputHelper output)
    : NavigationsStructuralEqualityRelationalTestBase<NavigationsFixture>(fixture, output);

public sealed class OwnedJsonFixture : OwnedJsonRelationalFixtureBase
{
    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
}

public sealed class OwnedJsonBulkUpdate(OwnedJsonFixture fixture, ITestOutputHelper output)
    : OwnedJsonBulkUpdateRelationalTestBase<OwnedJsonFixture>(fixture, output);

public sealed class OwnedJsonCollections(OwnedJsonFixture fixture, ITestOutputHelper output)
    : OwnedJsonCollectionRelationalTestBase<OwnedJsonFixture>(fixture, output);

public sealed class OwnedJsonMiscellaneous(OwnedJsonFixture fixture, ITestOutputHelper output)
    : OwnedJsonMiscellaneousRelationalTestBase<OwnedJsonFixture>(fixture, output);

public sealed class OwnedJsonPrimitiveCollections(OwnedJsonFixture fixture, ITestOutputHelper output)
    : OwnedJsonPrimitiveCollectionRelationalTestBase<OwnedJsonFixture>(fixture, output);

public sealed class OwnedJsonProjection(OwnedJsonFixture fixture, ITestOutputHelper output)
    : OwnedJsonProjectionRelationalTestBase<OwnedJsonFixture>(fixture, output);

public sealed class OwnedJsonStructuralEquality(OwnedJsonFixture fixture, ITestOutputHelper output)
    : OwnedJsonStructuralEqualityRelationalTestBase<OwnedJsonFixture>(fixture, output);

public sealed class OwnedNavigationsFixture : OwnedNavigationsRelationalFixtureBase
{
    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
}

public sealed class OwnedNavigationsCollections(OwnedNavigationsFixture fixture, ITestOutputHelper output)
    : OwnedNavigationsCollectionRelationalTestBase<OwnedNavigationsFixture>(fixture, output);

public sealed class OwnedNavigationsMiscellaneous(OwnedNavigationsFixture fixture, ITestOutputHelper output)
    : OwnedNavigationsMiscellaneousRelationalTestBase<OwnedNavigationsFixture>(fixture, output);

public sealed class OwnedNavigationsPrimitiveCollections(OwnedNavigationsFixture fixture, ITestOutputHelper output)
    : OwnedNavigationsPrimitiveCollectionRelationalTestBase<OwnedNavigationsFixture>(fixture, output);

public sealed class OwnedNavigationsSetOperations(OwnedNavigationsFixture fixture, ITestOutputHelper output)
    : OwnedNavigationsSetOperationsRelationalTestBase<OwnedNavigationsFixture>(fixture, output);

public sealed class OwnedNavigationsStructuralEquality(OwnedNavigationsFixture fixture, ITestOutputHelper output)
    : OwnedNavigationsStructuralEqualityRelationalTestBase<OwnedNavigationsFixture>(fixture, output);

public sealed class OwnedTableSplittingFixture : OwnedTableSplittingRelationalFixtureBase
{
    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
}

public sealed class OwnedTableSplittingMiscellaneous(OwnedTableSplittingFixture fixture, ITestOutputHelper output)
    : OwnedTableSplittingMiscellaneousRelationalTestBase<OwnedTableSplittingFixture>(fixture, output);

public sealed class OwnedTableSplittingPrimitiveCollections(OwnedTableSplittingFixture fixture, ITestOutputHelper output)
    : OwnedTableSplittingPrimitiveCollectionRelationalTestBase<OwnedTableSplittingFixture>(fixture, output);

public sealed class OwnedTableSplittingStructuralEquality(OwnedTableSplittingFixture fixture, ITestOutputHelper output)
    : OwnedTableSplittingStructuralEqualityRelationalTestBase<OwnedTableSplittingFixture>(fixture, output);
