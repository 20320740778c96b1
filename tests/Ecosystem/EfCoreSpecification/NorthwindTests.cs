using System.Data.Common;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.BulkUpdates;
using Microsoft.EntityFrameworkCore.Query;
using Microsoft.EntityFrameworkCore.TestModels.Northwind;
using Microsoft.EntityFrameworkCore.TestUtilities;
using Xunit;

namespace DistDb.EfCoreTests;

public sealed class Northwind(DbContextOptions options) : NorthwindRelationalContext(options);

public sealed class NorthwindFixture : NorthwindQueryRelationalFixture<NoopModelCustomizer>
{
    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;

    protected override Type ContextType => typeof(Northwind);
}

public sealed class NorthwindBulkFixture : NorthwindBulkUpdatesRelationalFixture<NoopModelCustomizer>
{
    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;

    protected override Type ContextType => typeof(Northwind);
}

public sealed class NorthwindWhere(NorthwindFixture fixture) : NorthwindWhereQueryRelationalTestBase<NorthwindFixture>(fixture);

public sealed class NorthwindSelect(NorthwindFixture fixture) : NorthwindSelectQueryRelationalTestBase<NorthwindFixture>(fixture);

public sealed class NorthwindGroupBy(NorthwindFixture fixture) : NorthwindGroupByQueryRelationalTestBase<NorthwindFixture>(fixture);

public sealed class NorthwindInclude(NorthwindFixture fixture) : NorthwindIncludeQueryRelationalTestBase<NorthwindFixture>(fixture);

public sealed class NorthwindJoin(NorthwindFixture fixture) : NorthwindJoinQueryRelationalTestBase<NorthwindFixture>(fixture);

public sealed class NorthwindFunctions(NorthwindFixture fixture) : NorthwindFunctionsQueryRelationalTestBase<NorthwindFixture>(fixture);

public sealed class NorthwindMiscellaneous(NorthwindFixture fixture)
    : NorthwindMiscellaneousQueryRelationalTestBase<NorthwindFixture>(fixture);

public sealed class NorthwindNavigations(NorthwindFixture fixture) : NorthwindNavigationsQueryRelationalTestBase<NorthwindFixture>(fixture);

public sealed class NorthwindSetOperations(NorthwindFixture fixture)
    : NorthwindSetOperationsQueryRelationalTestBase<NorthwindFixture>(fixture);

public sealed class NorthwindSplitInclude(NorthwindFixture fixture) : NorthwindSplitIncludeQueryTestBase<NorthwindFixture>(fixture);

public sealed class NorthwindAggregateOperators(NorthwindFixture fixture)
    : NorthwindAggregateOperatorsQueryRelationalTestBase<NorthwindFixture>(fixture);

public sealed class NorthwindBulkUpdates(NorthwindBulkFixture fixture, ITestOutputHelper output)
    : NorthwindBulkUpdatesRelationalTestBase<NorthwindBulkFixture>(fixture, output);

public sealed class NorthwindAsNoTracking(NorthwindFixture fixture) : NorthwindAsNoTrackingQueryTestBase<NorthwindFixture>(fixture);

public sealed class NorthwindAsTracking(NorthwindFixture fixture) : NorthwindAsTrackingQueryTestBase<NorthwindFixture>(fixture);

public sealed class NorthwindCompiled(NorthwindFixture fixture) : NorthwindCompiledQueryTestBase<NorthwindFixture>(fixture);

public sealed class NorthwindEFPropertyInclude(NorthwindFixture fixture)
    : NorthwindEFPropertyIncludeQueryTestBase<NorthwindFixture>(fixture);

public sealed class NorthwindIncludeNoTracking(NorthwindFixture fixture)
    : NorthwindIncludeNoTrackingQueryTestBase<NorthwindFixture>(fixture);

public sealed class NorthwindKeylessEntities(NorthwindFixture fixture)
    : NorthwindKeylessEntitiesQueryRelationalTestBase<NorthwindFixture>(fixture);

public sealed class NorthwindQueryTagging(NorthwindFixture fixture) : NorthwindQueryTaggingQueryTestBase<NorthwindFixture>(fixture);

public sealed class NorthwindSplitIncludeNoTracking(NorthwindFixture fixture)
    : NorthwindSplitIncludeNoTrackingQueryTestBase<NorthwindFixture>(fixture);

public sealed class NorthwindStringInclude(NorthwindFixture fixture) : NorthwindStringIncludeQueryTestBase<NorthwindFixture>(fixture);

public sealed class NorthwindChangeTracking(NorthwindFixture fixture) : NorthwindChangeTrackingQueryTestBase<NorthwindFixture>(fixture)
{
    protected override NorthwindContext CreateNoTrackingContext() =>
        new Northwind(
            new DbContextOptionsBuilder(Fixture.CreateOptions()).UseQueryTrackingBehavior(QueryTrackingBehavior.NoTracking).Options
        );
}

public sealed class NorthwindDbFunctions(NorthwindFixture fixture) : NorthwindDbFunctionsQueryRelationalTestBase<NorthwindFixture>(fixture)
{
    protected override string CaseInsensitiveCollation => "NOCASE";

    protected override string CaseSensitiveCollation => "BINARY";
}

public sealed class NorthwindFiltersFixture : NorthwindQueryRelationalFixture<NorthwindQueryFiltersCustomizer>
{
    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;

    protected override Type ContextType => typeof(Northwind);
}

public sealed class NorthwindQueryFilters(NorthwindFiltersFixture fixture)
    : NorthwindQueryFiltersQueryTestBase<NorthwindFiltersFixture>(fixture);

public sealed class NorthwindSql(NorthwindFixture fixture) : NorthwindSqlQueryTestBase<NorthwindFixture>(fixture)
{
    protected override DbParameter CreateDbParameter(string name, object value) => Store.CreateParameter(name, value);
}

public sealed class NorthwindFromSql(NorthwindFixture fixture) : FromSqlQueryTestBase<NorthwindFixture>(fixture)
{
    protected override DbParameter CreateDbParameter(string name, object value) => Store.CreateParameter(name, value);
}

public sealed class NorthwindUnmappedTypes(NorthwindFixture fixture) : SqlQueryTestBase<NorthwindFixture>(fixture)
{
    protected override DbParameter CreateDbParameter(string name, object value) => Store.CreateParameter(name, value);
}

public sealed class NorthwindNoClientEval(NorthwindFixture fixture) : QueryNoClientEvalTestBase<NorthwindFixture>(fixture);

public sealed class NorthwindWarnings(NorthwindFixture fixture) : WarningsTestBase<NorthwindFixture>(fixture);

public sealed class MappingQuery(MappingQuery.Fixed fixture) : MappingQueryTestBase<MappingQuery.Fixed>(fixture)
{
    public sealed class Fixed : MappingQueryFixtureBase
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;

        protected override string DatabaseSchema => null!;

        protected override string StoreName => nameof(MappingQuery);

        protected override Task SeedAsync(PoolableDbContext context)
        {
            context.AddRange(
                NorthwindData.CreateCustomers().Select(c => new MappedCustomer { CustomerID = c.CustomerID, CompanyName2 = c.CompanyName })
            );
            context.AddRange(NorthwindData.CreateEmployees().Select(e => new MappedEmployee { EmployeeID = e.EmployeeID, City2 = e.City }));
            context.AddRange(
                NorthwindData.CreateOrders().Select(o => new MappedOrder { OrderID = o.OrderID, ShipVia2 = (ShipVia?)o.ShipVia })
            );
            return context.SaveChangesAsync();
        }

        protected override void OnModelCreating(ModelBuilder modelBuilder, DbContext context)
        {
            base.OnModelCreating(modelBuilder, context);
            modelBuilder.Entity<MappedCustomer>().ToTable("Customers").Property(c => c.CompanyName2).HasColumnName("CompanyName");
        }
    }
}
