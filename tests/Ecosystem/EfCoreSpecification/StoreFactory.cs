using Microsoft.EntityFrameworkCore.TestUtilities;
using Microsoft.Extensions.DependencyInjection;

namespace DistDb.EfCoreTests;

/// <summary>Creates a <see cref="Store"/> for each fixture.</summary>
internal sealed class StoreFactory : RelationalTestStoreFactory
{
    public static StoreFactory Instance { get; } = new();

    public override TestStore Create(string storeName) => new Store(storeName, isShared: false);

    public override TestStore GetOrCreate(string storeName) => new Store(storeName, isShared: true);

    public override IServiceCollection AddProviderServices(IServiceCollection serviceCollection) => Store.AddProvider(serviceCollection);
}
