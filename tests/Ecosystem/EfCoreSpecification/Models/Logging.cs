using System.Reflection;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Sqlite.Diagnostics.Internal;
using Microsoft.EntityFrameworkCore.TestUtilities;
using Microsoft.Extensions.DependencyInjection;

namespace DistDb.EfCoreTests.Models;

/// <summary>The relational base class needs the types of one provider, so it cannot compare two.</summary>
public sealed class Logging : LoggingTestBase
{
    private static readonly Assembly _provider = Store.DesignTimeServices.GetType().Assembly;

    protected override string ProviderName => "Microsoft.EntityFrameworkCore.Sqlite";

    protected override string ProviderVersion =>
        _provider.GetCustomAttribute<AssemblyInformationalVersionAttribute>()!.InformationalVersion;

    protected override TestLogger CreateTestLogger() => new TestLogger<SqliteLoggingDefinitions>();

    protected override DbContextOptionsBuilder CreateOptionsBuilder(IServiceCollection services) =>
        Store.Use(new()).UseInternalServiceProvider(Store.AddProvider(services).BuildServiceProvider());
}
