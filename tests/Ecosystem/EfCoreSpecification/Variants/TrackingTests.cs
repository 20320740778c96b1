using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace DistDb.EfCoreTests.Variants;

public sealed class FieldMappingByField(FieldMappingByField.Variant fixture)
    : FieldMapping(fixture),
        IClassFixture<FieldMappingByField.Variant>
{
    public sealed class Variant : Fixed
    {
        protected override string StoreName => nameof(FieldMappingByField);

        protected override void OnModelCreating(ModelBuilder modelBuilder, DbContext context) =>
            base.OnModelCreating(modelBuilder.UsePropertyAccessMode(PropertyAccessMode.Field), context);
    }
}

public sealed class FieldMappingByFieldDuringConstruction(FieldMappingByFieldDuringConstruction.Variant fixture)
    : FieldMapping(fixture),
        IClassFixture<FieldMappingByFieldDuringConstruction.Variant>
{
    public sealed class Variant : Fixed
    {
        protected override string StoreName => nameof(FieldMappingByFieldDuringConstruction);

        protected override void OnModelCreating(ModelBuilder modelBuilder, DbContext context) =>
            base.OnModelCreating(modelBuilder.UsePropertyAccessMode(PropertyAccessMode.FieldDuringConstruction), context);
    }
}

public sealed class FieldMappingByProperty(FieldMappingByProperty.Variant fixture)
    : FieldMapping(fixture),
        IClassFixture<FieldMappingByProperty.Variant>
{
    public sealed class Variant : Fixed
    {
        protected override string StoreName => nameof(FieldMappingByProperty);

        protected override void OnModelCreating(ModelBuilder modelBuilder, DbContext context) =>
            base.OnModelCreating(modelBuilder.UsePropertyAccessMode(PropertyAccessMode.Property), context);
    }
}

public sealed class FindViaContext(Find.Fixed fixture) : Find(fixture)
{
    protected override TestFinder Finder { get; } = new FindViaContextFinder();
}

public sealed class FindViaNonGenericContext(Find.Fixed fixture) : Find(fixture)
{
    protected override TestFinder Finder { get; } = new FindViaNonGenericContextFinder();
}

public sealed class ManyToManyLoadLazily(ManyToManyLoadLazily.Variant fixture)
    : ManyToManyLoad(fixture),
        IClassFixture<ManyToManyLoadLazily.Variant>
{
    protected override bool ExpectLazyLoading => true;

    public sealed class Variant : Fixed
    {
        protected override string StoreName => nameof(ManyToManyLoadLazily);

        public override DbContextOptionsBuilder AddOptions(DbContextOptionsBuilder builder) =>
            base.AddOptions(builder).UseLazyLoadingProxies();

        protected override IServiceCollection AddServices(IServiceCollection serviceCollection) =>
            base.AddServices(serviceCollection).AddEntityFrameworkProxies();
    }
}

public sealed class ManyToManyLoadWithDisabledNavigations(ManyToManyLoadWithDisabledNavigations.Variant fixture)
    : ManyToManyLoad(fixture),
        IClassFixture<ManyToManyLoadWithDisabledNavigations.Variant>
{
    public sealed class Variant : Fixed
    {
        protected override string StoreName => nameof(ManyToManyLoadWithDisabledNavigations);

        public override DbContextOptionsBuilder AddOptions(DbContextOptionsBuilder builder) =>
            base.AddOptions(builder).UseLazyLoadingProxies();

        protected override IServiceCollection AddServices(IServiceCollection serviceCollection) =>
            base.AddServices(serviceCollection).AddEntityFrameworkProxies();

        protected override void OnModelCreating(ModelBuilder modelBuilder, DbContext context)
        {
            base.OnModelCreating(modelBuilder, context);
            foreach (
                var navigation in modelBuilder
                    .Model.GetEntityTypes()
                    .SelectMany(type => type.GetNavigations().Concat<IMutableNavigationBase>(type.GetSkipNavigations()))
            )
            {
                navigation.SetLazyLoadingEnabled(false);
            }
        }
    }
}
