using DistDb.EfCoreTests;
using Microsoft.EntityFrameworkCore.TestUtilities;

// The generated migrations name this class as a type argument of their context, but import only the namespace of that context.
#pragma warning disable IDE0130
namespace Microsoft.EntityFrameworkCore;

public sealed class RuntimeMigrationsFixture : RuntimeMigrationTestBase<RuntimeMigrationsFixture>.RuntimeMigrationFixtureBase
{
    protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;
}
