using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.ChangeTracking;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.ValueGeneration;

namespace DistDb.EfCoreTests;

/// <summary>Configures the parts of the tests' models that EF leaves to the provider.</summary>
internal static class SqliteModel
{
    /// <summary>Generates the keys of owned collections in the client, because SQLite generates only keys with one column.</summary>
    public static void GenerateOwnedKeys(ModelBuilder modelBuilder)
    {
        foreach (var type in modelBuilder.Model.GetEntityTypes().Where(type => type.IsOwned()))
        {
            if (
                type.FindPrimaryKey()?.Properties is [_, .., { ValueGenerated: ValueGenerated.OnAdd } generated]
                && !generated.IsForeignKey()
            )
            {
                generated.SetValueGeneratorFactory((_, _) => new Counter());
            }
        }
    }

    /// <summary>Sets the defaults that the tests expect in the join tables of many-to-many relationships.</summary>
    public static void GeneratePayloads(ModelBuilder modelBuilder)
    {
        foreach (var type in modelBuilder.Model.GetEntityTypes())
        {
            if (type.Name.Contains("OneSelfPayload", StringComparison.Ordinal))
            {
                type.GetProperty("Payload").SetDefaultValueSql("CURRENT_TIMESTAMP");
            }
            else if (type.Name.Contains("OneToThreePayloadFull", StringComparison.Ordinal))
            {
                type.GetProperty("Payload").SetDefaultValue("Generated");
            }
        }
    }

    private sealed class Counter : ValueGenerator<int>
    {
        private int _last;

        public override bool GeneratesTemporaryValues => false;

        public override int Next(EntityEntry entry) => Interlocked.Increment(ref _last);
    }
}
