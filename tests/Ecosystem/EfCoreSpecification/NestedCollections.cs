using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.TestModels.JsonQuery;

namespace DistDb.EfCoreTests;

/// <summary>Removes collections of collections from the model for JSON columns, because no relational provider supports them.</summary>
internal static class NestedCollections
{
    public static void Ignore(ModelBuilder modelBuilder) =>
        modelBuilder.Entity<JsonEntityAllTypes>(entity =>
        {
            foreach (var name in NamesIn(typeof(JsonEntityAllTypes)))
            {
                entity.Ignore(name);
            }

            foreach (var name in NamesIn(typeof(JsonOwnedAllTypes)))
            {
                entity.OwnsOne(e => e.Reference, owned => owned.Ignore(name));
                entity.OwnsMany(e => e.Collection, owned => owned.Ignore(name));
            }
        });

    private static IEnumerable<string> NamesIn(Type type) =>
        type.GetProperties().Select(p => p.Name).Where(name => name.EndsWith("CollectionCollection", StringComparison.Ordinal));
}
