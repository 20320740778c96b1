using System.Data.Common;
using System.Reflection;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Migrations;
using Microsoft.EntityFrameworkCore.Scaffolding;
using Microsoft.EntityFrameworkCore.TestUtilities;
using Microsoft.Extensions.DependencyInjection;

namespace DistDb.EfCoreTests;

/// <summary>Each test changes a table with a migration, and reads the result like <c>dotnet ef dbcontext scaffold</c>.</summary>
public sealed class Migrations(Migrations.Fixed fixture) : MigrationsTestBase<Migrations.Fixed>(fixture)
{
    protected override string NonDefaultCollation => "NOCASE";

    // SQLite has no schemas and comments, and its catalog contains the following only as SQL.
    protected override bool AssertSchemaNames => false;

    protected override bool AssertComments => false;

    protected override bool AssertComputedColumns => false;

    protected override bool AssertIndexFilters => false;

    protected override bool AssertConstraintNames => false;

    public override Task Add_required_primitive_collection_with_custom_default_value_sql_to_existing_table() =>
        Add_required_primitive_collection_with_custom_default_value_sql_to_existing_table_core("'[3, 2, 1]'");

    public override Task Add_required_primitve_collection_with_custom_default_value_sql_to_existing_table() =>
        Add_required_primitve_collection_with_custom_default_value_sql_to_existing_table_core("'[3, 2, 1]'");

    public sealed class Fixed : MigrationsFixtureBase
    {
        public override RelationalTestHelpers TestHelpers => StoreHelpers.Instance;

        protected override string StoreName => nameof(Migrations);

        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;

        protected override IServiceCollection AddServices(IServiceCollection serviceCollection)
        {
            var designTime = new ServiceCollection();
            Store.DesignTimeServices.ConfigureDesignTimeServices(designTime);
            return base.AddServices(serviceCollection)
                .AddScoped(
                    typeof(IDatabaseModelFactory),
                    designTime.First(s => s.ServiceType == typeof(IDatabaseModelFactory)).ImplementationType!
                );
        }
    }
}

/// <summary>Each test creates, compiles and applies migrations in the running process.</summary>
public sealed class RuntimeMigrations(RuntimeMigrationsFixture fixture) : RuntimeMigrationTestBase<RuntimeMigrationsFixture>(fixture)
{
    protected override Assembly ProviderAssembly => Store.DesignTimeServices.GetType().Assembly;

    protected override List<string> GetTableNames(DbConnection connection)
    {
        using var command = connection.CreateCommand();
        command.CommandText = "SELECT name FROM sqlite_schema WHERE type = 'table' AND name NOT GLOB 'sqlite_*' AND name NOT GLOB '__EF*'";
        using var reader = command.ExecuteReader();
        return [.. reader.Cast<DbDataRecord>().Select(row => row.GetString(0))];
    }
}
