using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.EntityFrameworkCore.TestUtilities;
using Xunit;

namespace DistDb.EfCoreTests.Variants;

/// <summary>Entities report their changes, and the context does not search for them.</summary>
public abstract class NotifyingGraphFixture(ChangeTrackingStrategy strategy) : GraphUpdates.Fixed
{
    public override bool AutoDetectChanges => false;

    protected override string StoreName => $"{nameof(GraphUpdates)}{(int)strategy}";

    public override PoolableDbContext CreateContext()
    {
        var created = base.CreateContext();
        created.ChangeTracker.AutoDetectChangesEnabled = false;
        return created;
    }

    protected override void OnModelCreating(ModelBuilder modelBuilder, DbContext context) =>
        base.OnModelCreating(modelBuilder.HasChangeTrackingStrategy(strategy), context);
}

public sealed class GraphUpdatesChanged(GraphUpdatesChanged.Variant fixture)
    : GraphUpdates(fixture),
        IClassFixture<GraphUpdatesChanged.Variant>
{
    public sealed class Variant() : NotifyingGraphFixture(ChangeTrackingStrategy.ChangedNotifications);
}

public sealed class GraphUpdatesChanging(GraphUpdatesChanging.Variant fixture)
    : GraphUpdates(fixture),
        IClassFixture<GraphUpdatesChanging.Variant>
{
    public sealed class Variant() : NotifyingGraphFixture(ChangeTrackingStrategy.ChangingAndChangedNotifications);
}

public sealed class GraphUpdatesWithOriginals(GraphUpdatesWithOriginals.Variant fixture)
    : GraphUpdates(fixture),
        IClassFixture<GraphUpdatesWithOriginals.Variant>
{
    public sealed class Variant() : NotifyingGraphFixture(ChangeTrackingStrategy.ChangingAndChangedNotificationsWithOriginalValues);
}

public sealed class ProxyGraphUpdatesTracking(ProxyGraphUpdatesTracking.Variant fixture)
    : ProxyGraphUpdates(fixture),
        IClassFixture<ProxyGraphUpdatesTracking.Variant>
{
    protected override bool DoesLazyLoading => false;

    protected override bool DoesChangeTracking => true;

    public sealed class Variant : Fixed
    {
        protected override string StoreName => nameof(ProxyGraphUpdatesTracking);

        public override DbContextOptionsBuilder AddOptions(DbContextOptionsBuilder builder) =>
            base.AddOptions(builder).UseLazyLoadingProxies(false).UseChangeTrackingProxies();
    }
}

public sealed class ProxyGraphUpdatesTrackingAndLoading(ProxyGraphUpdatesTrackingAndLoading.Variant fixture)
    : ProxyGraphUpdates(fixture),
        IClassFixture<ProxyGraphUpdatesTrackingAndLoading.Variant>
{
    protected override bool DoesChangeTracking => true;

    public sealed class Variant : Fixed
    {
        protected override string StoreName => nameof(ProxyGraphUpdatesTrackingAndLoading);

        public override DbContextOptionsBuilder AddOptions(DbContextOptionsBuilder builder) =>
            base.AddOptions(builder).UseChangeTrackingProxies();
    }
}

public sealed class StoreValueGenerationWithoutReturning(StoreValueGenerationWithoutReturning.Variant fixture)
    : StoreValueGeneration(fixture),
        IClassFixture<StoreValueGenerationWithoutReturning.Variant>
{
    /// <summary>Generated values are read with a second statement.</summary>
    protected override bool ShouldCreateImplicitTransaction(
        EntityState firstOperationType,
        EntityState? secondOperationType,
        GeneratedValues generatedValues,
        bool withSameEntityType
    ) =>
        base.ShouldCreateImplicitTransaction(firstOperationType, secondOperationType, generatedValues, withSameEntityType)
        || (
            Store.Servers is null
            && generatedValues != GeneratedValues.None
            && firstOperationType is EntityState.Modified or EntityState.Added
        );

    public sealed class Variant : Fixed
    {
        protected override string StoreName => nameof(StoreValueGenerationWithoutReturning);

        protected override void OnModelCreating(ModelBuilder modelBuilder, DbContext context)
        {
            base.OnModelCreating(modelBuilder, context);
            foreach (var type in modelBuilder.Model.GetEntityTypes())
            {
                type.UseSqlReturningClause(false);
            }
        }
    }
}

public sealed class OptimisticConcurrencyULong(OptimisticConcurrencyULong.Fixed fixture)
    : OptimisticConcurrencyRelationalTestBase<OptimisticConcurrencyULong.Fixed, ulong?>(fixture)
{
    protected override void UseTransaction(DatabaseFacade facade, IDbContextTransaction transaction) =>
        facade.UseTransaction(transaction.GetDbTransaction());

    public sealed class Fixed : F1RelationalFixture<ulong?>
    {
        public override TestHelpers TestHelpers => StoreHelpers.Instance;

        protected override string StoreName => nameof(OptimisticConcurrencyULong);

        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
    }
}
