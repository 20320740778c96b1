using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Migrations;
using Microsoft.EntityFrameworkCore.ModelBuilding;
using Microsoft.EntityFrameworkCore.Scaffolding;
using Microsoft.EntityFrameworkCore.TestUtilities;
using Xunit;

namespace DistDb.EfCoreTests.Models;

public sealed class ModelBuilding : RelationalModelBuilderTest
{
    public sealed class Fixed : RelationalModelBuilderFixture
    {
        public override TestHelpers TestHelpers => StoreHelpers.Instance;
    }

    public sealed class NonRelationshipModel(Fixed fixture) : RelationalNonRelationshipTestBase(fixture), IClassFixture<Fixed>
    {
        protected override TestModelBuilder CreateModelBuilder(Action<ModelConfigurationBuilder>? configure = null) =>
            new GenericTestModelBuilder(Fixture, configure);
    }

    public sealed class ComplexTypeModel(Fixed fixture) : RelationalComplexTypeTestBase(fixture), IClassFixture<Fixed>
    {
        protected override TestModelBuilder CreateModelBuilder(Action<ModelConfigurationBuilder>? configure = null) =>
            new GenericTestModelBuilder(Fixture, configure);
    }

    public sealed class ComplexCollectionModel(Fixed fixture) : RelationalComplexCollectionTestBase(fixture), IClassFixture<Fixed>
    {
        protected override TestModelBuilder CreateModelBuilder(Action<ModelConfigurationBuilder>? configure = null) =>
            new GenericTestModelBuilder(Fixture, configure);
    }

    public sealed class InheritanceModel(Fixed fixture) : RelationalInheritanceTestBase(fixture), IClassFixture<Fixed>
    {
        protected override TestModelBuilder CreateModelBuilder(Action<ModelConfigurationBuilder>? configure = null) =>
            new GenericTestModelBuilder(Fixture, configure);
    }

    public sealed class OneToManyModel(Fixed fixture) : RelationalOneToManyTestBase(fixture), IClassFixture<Fixed>
    {
        protected override TestModelBuilder CreateModelBuilder(Action<ModelConfigurationBuilder>? configure = null) =>
            new GenericTestModelBuilder(Fixture, configure);
    }

    public sealed class ManyToOneModel(Fixed fixture) : RelationalManyToOneTestBase(fixture), IClassFixture<Fixed>
    {
        protected override TestModelBuilder CreateModelBuilder(Action<ModelConfigurationBuilder>? configure = null) =>
            new GenericTestModelBuilder(Fixture, configure);
    }

    public sealed class OneToOneModel(Fixed fixture) : RelationalOneToOneTestBase(fixture), IClassFixture<Fixed>
    {
        protected override TestModelBuilder CreateModelBuilder(Action<ModelConfigurationBuilder>? configure = null) =>
            new GenericTestModelBuilder(Fixture, configure);
    }

    public sealed class ManyToManyModel(Fixed fixture) : RelationalManyToManyTestBase(fixture), IClassFixture<Fixed>
    {
        protected override TestModelBuilder CreateModelBuilder(Action<ModelConfigurationBuilder>? configure = null) =>
            new GenericTestModelBuilder(Fixture, configure);
    }

    public sealed class OwnedTypesModel(Fixed fixture) : RelationalOwnedTypesTestBase(fixture), IClassFixture<Fixed>
    {
        protected override TestModelBuilder CreateModelBuilder(Action<ModelConfigurationBuilder>? configure = null) =>
            new GenericTestModelBuilder(Fixture, configure);
    }
}

public sealed class ModelBuilding101 : ModelBuilding101RelationalTestBase
{
    protected override DbContextOptionsBuilder ConfigureContext(DbContextOptionsBuilder optionsBuilder) => Store.Use(optionsBuilder);
}

public sealed class BadDataJsonDeserialization : BadDataJsonDeserializationTestBase
{
    protected override void OnConfiguring(DbContextOptionsBuilder optionsBuilder) => base.OnConfiguring(Store.Use(optionsBuilder));
}

public sealed class MigrationsSql() : MigrationsSqlGeneratorTestBase(StoreHelpers.Instance)
{
    protected override string GetGeometryCollectionStoreType() => "GEOMETRYCOLLECTION";
}

public sealed class CompiledModel(NonSharedFixture fixture) : CompiledModelRelationalTestBase(fixture)
{
    protected override TestHelpers TestHelpers => StoreHelpers.Instance;

    protected override ITestStoreFactory NonSharedTestStoreFactory => StoreFactory.Instance;

    /// <summary>Without a path, the generated code is compiled and used, but not compared with stored files.</summary>
    protected override BuildSource AddReferences(BuildSource build, string filePath = "")
    {
        build.References.Add(BuildReference.ByName("Microsoft.EntityFrameworkCore.Sqlite"));
        return base.AddReferences(build, filePath: "");
    }
}
