using Microsoft.CodeAnalysis;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Query;
using Microsoft.EntityFrameworkCore.TestUtilities;
using Xunit;

namespace DistDb.EfCoreTests;

/// <summary>Compiles the generated code of queries with the assemblies of the providers.</summary>
internal sealed class QueryCompilation : PrecompiledQueryTestHelpers
{
    protected override IEnumerable<MetadataReference> BuildProviderMetadataReferences() =>
        new[] { typeof(SqliteDbContextOptionsBuilderExtensions), typeof(Store) }.Select(type =>
            MetadataReference.CreateFromFile(type.Assembly.Location)
        );
}

public sealed class PrecompiledQuery(PrecompiledQuery.Fixed fixture, ITestOutputHelper output)
    : PrecompiledQueryRelationalTestBase(fixture, output),
        IClassFixture<PrecompiledQuery.Fixed>
{
    public sealed class Fixed : PrecompiledQueryRelationalFixture
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;

        public override PrecompiledQueryTestHelpers PrecompiledQueryTestHelpers { get; } = new QueryCompilation();
    }
}

public sealed class PrecompiledSqlPregeneration(PrecompiledSqlPregeneration.Fixed fixture, ITestOutputHelper output)
    : PrecompiledSqlPregenerationQueryRelationalTestBase(fixture, output),
        IClassFixture<PrecompiledSqlPregeneration.Fixed>
{
    public sealed class Fixed : PrecompiledSqlPregenerationQueryRelationalFixture
    {
        protected override ITestStoreFactory TestStoreFactory => StoreFactory.Instance;

        public override PrecompiledQueryTestHelpers PrecompiledQueryTestHelpers { get; } = new QueryCompilation();
    }
}

public sealed class AdHocPrecompiled(NonSharedFixture fixture, ITestOutputHelper output)
    : AdHocPrecompiledQueryRelationalTestBase(fixture, output)
{
    protected override ITestStoreFactory NonSharedTestStoreFactory => StoreFactory.Instance;

    protected override PrecompiledQueryTestHelpers PrecompiledQueryTestHelpers { get; } = new QueryCompilation();
}
