using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Query;
using Microsoft.EntityFrameworkCore.Query.Translations;
using Microsoft.EntityFrameworkCore.Query.Translations.Operators;
using Microsoft.EntityFrameworkCore.Query.Translations.Temporal;
using Microsoft.EntityFrameworkCore.TestModels.NullSemanticsModel;
using Microsoft.EntityFrameworkCore.TestUtilities;

namespace DistDb.EfCoreTests;

public sealed class GearsOfWarFixture : GearsOfWarQueryRelationalFixture
{
    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
}

public sealed class GearsOfWar(GearsOfWarFixture fixture) : GearsOfWarQueryRelationalTestBase<GearsOfWarFixture>(fixture);

public sealed class ComplexNavigationsFixture : ComplexNavigationsQueryRelationalFixtureBase
{
    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
}

public sealed class ComplexNavigations(ComplexNavigationsFixture fixture)
    : ComplexNavigationsQueryRelationalTestBase<ComplexNavigationsFixture>(fixture);

public sealed class ComplexNavigationsCollections(ComplexNavigationsFixture fixture)
    : ComplexNavigationsCollectionsQueryRelationalTestBase<ComplexNavigationsFixture>(fixture);

public sealed class JsonFixture : JsonQueryRelationalFixture
{
    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;

    protected override void OnModelCreating(ModelBuilder modelBuilder, DbContext context)
    {
        base.OnModelCreating(modelBuilder, context);
        NestedCollections.Ignore(modelBuilder);
    }
}

public sealed class NullSemanticsFixture : NullSemanticsQueryFixtureBase
{
    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
}

public sealed class NullSemantics(NullSemanticsFixture fixture) : NullSemanticsQueryTestBase<NullSemanticsFixture>(fixture)
{
    protected override NullSemanticsContext CreateContext(bool useRelationalNulls = false) =>
        new(Store.Change(new(Fixture.CreateOptions()), options => options.WithUseRelationalNulls(useRelationalNulls)).Options);
}

public class ManyToManyFixture : ManyToManyQueryRelationalFixture
{
    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
}

public sealed class ManyToMany(ManyToManyFixture fixture) : ManyToManyQueryRelationalTestBase<ManyToManyFixture>(fixture);

public sealed class BasicTypesFixture : BasicTypesQueryFixtureBase, ITestSqlLoggerFactory
{
    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;

    public TestSqlLoggerFactory TestSqlLoggerFactory => (TestSqlLoggerFactory)ListLoggerFactory;
}

public sealed class ByteArrays(BasicTypesFixture fixture) : ByteArrayTranslationsTestBase<BasicTypesFixture>(fixture);

public sealed class Enums(BasicTypesFixture fixture) : EnumTranslationsTestBase<BasicTypesFixture>(fixture);

public sealed class Guids(BasicTypesFixture fixture) : GuidTranslationsTestBase<BasicTypesFixture>(fixture);

public sealed class MathFunctions(BasicTypesFixture fixture) : MathTranslationsTestBase<BasicTypesFixture>(fixture);

public sealed class MiscellaneousFunctions(BasicTypesFixture fixture)
    : MiscellaneousTranslationsRelationalTestBase<BasicTypesFixture>(fixture);

public sealed class Arithmetic(BasicTypesFixture fixture) : ArithmeticOperatorTranslationsTestBase<BasicTypesFixture>(fixture);

public sealed class Bitwise(BasicTypesFixture fixture) : BitwiseOperatorTranslationsTestBase<BasicTypesFixture>(fixture);

public sealed class Comparisons(BasicTypesFixture fixture) : ComparisonOperatorTranslationsTestBase<BasicTypesFixture>(fixture);

public sealed class Logical(BasicTypesFixture fixture) : LogicalOperatorTranslationsTestBase<BasicTypesFixture>(fixture);

public sealed class Strings(BasicTypesFixture fixture) : StringTranslationsRelationalTestBase<BasicTypesFixture>(fixture);

public sealed class DateOnlyFunctions(BasicTypesFixture fixture) : DateOnlyTranslationsTestBase<BasicTypesFixture>(fixture);

public sealed class DateTimeOffsetFunctions(BasicTypesFixture fixture) : DateTimeOffsetTranslationsTestBase<BasicTypesFixture>(fixture);

public sealed class DateTimeFunctions(BasicTypesFixture fixture) : DateTimeTranslationsTestBase<BasicTypesFixture>(fixture);

public sealed class TimeOnlyFunctions(BasicTypesFixture fixture) : TimeOnlyTranslationsTestBase<BasicTypesFixture>(fixture);

public sealed class TimeSpanFunctions(BasicTypesFixture fixture) : TimeSpanTranslationsTestBase<BasicTypesFixture>(fixture);

public sealed class MiscellaneousOperators(BasicTypesFixture fixture)
    : MiscellaneousOperatorTranslationsTestBase<BasicTypesFixture>(fixture);

public sealed class GearsOfWarFromSql(GearsOfWarFixture fixture) : GearsOfWarFromSqlQueryTestBase<GearsOfWarFixture>(fixture);

public sealed class ManyToManyNoTracking(ManyToManyFixture fixture)
    : ManyToManyNoTrackingQueryRelationalTestBase<ManyToManyFixture>(fixture);

public sealed class ComplexNavigationsCollectionsSplit(ComplexNavigationsFixture fixture)
    : ComplexNavigationsCollectionsSplitQueryRelationalTestBase<ComplexNavigationsFixture>(fixture);

public sealed class SharedTypeFixture : ComplexNavigationsSharedTypeQueryRelationalFixtureBase
{
    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
}

public sealed class ComplexNavigationsSharedType(SharedTypeFixture fixture)
    : ComplexNavigationsSharedTypeQueryRelationalTestBase<SharedTypeFixture>(fixture);

public sealed class ComplexNavigationsCollectionsSharedType(SharedTypeFixture fixture)
    : ComplexNavigationsCollectionsSharedTypeQueryRelationalTestBase<SharedTypeFixture>(fixture);

public sealed class ComplexNavigationsCollectionsSplitSharedType(SharedTypeFixture fixture)
    : ComplexNavigationsCollectionsSplitSharedTypeQueryRelationalTestBase<SharedTypeFixture>(fixture);

public sealed class CompositeKeysFixture : CompositeKeysQueryRelationalFixtureBase
{
    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
}

public sealed class CompositeKeys(CompositeKeysFixture fixture) : CompositeKeysQueryRelationalTestBase<CompositeKeysFixture>(fixture);

public sealed class CompositeKeysSplit(CompositeKeysFixture fixture)
    : CompositeKeysSplitQueryRelationalTestBase<CompositeKeysFixture>(fixture);

public sealed class OptionalDependentFixture : OptionalDependentQueryFixtureBase
{
    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
}

public sealed class OptionalDependent(OptionalDependentFixture fixture) : OptionalDependentQueryTestBase<OptionalDependentFixture>(fixture);

public sealed class ComplexTypesFixture : ComplexTypeQueryRelationalFixtureBase
{
    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
}

public sealed class ComplexTypes(ComplexTypesFixture fixture) : ComplexTypeQueryRelationalTestBase<ComplexTypesFixture>(fixture);

public sealed class Ef6GroupBy(Ef6GroupBy.Fixed fixture) : Ef6GroupByTestBase<Ef6GroupBy.Fixed>(fixture)
{
    public sealed class Fixed : Ef6GroupByFixtureBase, ITestSqlLoggerFactory
    {
        public TestSqlLoggerFactory TestSqlLoggerFactory => (TestSqlLoggerFactory)ListLoggerFactory;

        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
    }
}

public sealed class FunkyData(FunkyData.Fixed fixture) : FunkyDataQueryTestBase<FunkyData.Fixed>(fixture)
{
    public sealed class Fixed : FunkyDataQueryFixtureBase, ITestSqlLoggerFactory
    {
        public TestSqlLoggerFactory TestSqlLoggerFactory => (TestSqlLoggerFactory)ListLoggerFactory;

        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
    }
}

public sealed class IncludeOneToOne(IncludeOneToOne.Fixed fixture) : IncludeOneToOneTestBase<IncludeOneToOne.Fixed>(fixture)
{
    public sealed class Fixed : OneToOneQueryFixtureBase
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
    }
}

public sealed class NullKeys(NullKeys.Fixed fixture) : NullKeysTestBase<NullKeys.Fixed>(fixture)
{
    public sealed class Fixed : NullKeysFixtureBase
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
    }
}

public sealed class OwnedTypes(OwnedTypes.Fixed fixture) : OwnedQueryRelationalTestBase<OwnedTypes.Fixed>(fixture)
{
    public sealed class Fixed : RelationalOwnedQueryFixture
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
    }
}

public sealed class PrimitiveCollections(PrimitiveCollections.Fixed fixture)
    : PrimitiveCollectionsQueryRelationalTestBase<PrimitiveCollections.Fixed>(fixture)
{
    protected override DbContextOptionsBuilder SetParameterizedCollectionMode(
        DbContextOptionsBuilder optionsBuilder,
        ParameterTranslationMode parameterizedCollectionMode
    ) => Store.Change(optionsBuilder, options => options.WithUseParameterizedCollectionMode(parameterizedCollectionMode));

    public sealed class Fixed : PrimitiveCollectionsQueryFixtureBase, ITestSqlLoggerFactory
    {
        public TestSqlLoggerFactory TestSqlLoggerFactory => (TestSqlLoggerFactory)ListLoggerFactory;

        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
    }
}

public sealed class QueryFilterFuncletization(QueryFilterFuncletization.Fixed fixture)
    : QueryFilterFuncletizationTestBase<QueryFilterFuncletization.Fixed>(fixture)
{
    public sealed class Fixed : QueryFilterFuncletizationRelationalFixture
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
    }
}

public sealed class JsonFunctions(JsonFunctions.Fixed fixture) : JsonTranslationsRelationalTestBase<JsonFunctions.Fixed>(fixture)
{
    public sealed class Fixed : JsonTranslationsQueryFixtureBase
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;

        protected override string RemoveJsonProperty(string column, string property) => $"json_remove({column}, '$.{property}')";
    }
}
