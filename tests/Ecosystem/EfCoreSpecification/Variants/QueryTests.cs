using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Query;

namespace DistDb.EfCoreTests.Variants;

public sealed class ManyToManySplitFixture : ManyToManyFixture
{
    public override DbContextOptionsBuilder AddOptions(DbContextOptionsBuilder builder) =>
        Store.Change(base.AddOptions(builder), options => options.WithUseQuerySplittingBehavior(QuerySplittingBehavior.SplitQuery));
}

public sealed class ManyToManySplit(ManyToManySplitFixture fixture) : ManyToManyQueryRelationalTestBase<ManyToManySplitFixture>(fixture);

public sealed class ManyToManyNoTrackingSplit(ManyToManySplitFixture fixture)
    : ManyToManyNoTrackingQueryRelationalTestBase<ManyToManySplitFixture>(fixture);
