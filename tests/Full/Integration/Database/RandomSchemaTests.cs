using DistDb.Node.Database.Comparison;
using DistDb.Node.Database.Writes;
using DistDb.Tests.Support;
using DistDb.Tests.Support.Sql;

namespace DistDb.Tests.Integration.Database;

/// <summary>With any schema, writes can be recorded and replayed, and the content can be compared.</summary>
[Trait("Suite", "large")]
public sealed class RandomSchemaTests(ITestOutputHelper output)
{
    [Fact]
    public void Random_schemas_are_replicated_identically()
    {
        var acceptedCount = 0;
        int[] seeds = [0, .. TestSize.Seeds(small: 1, large: 29)];
        foreach (var seed in seeds)
        {
            using var leader = new TestDatabase { ChangesBytesMax = 1 << 20 };
            using var replica = new TestDatabase();
            foreach (var sql in RandomSchema.Create(seed))
            {
                var because = $"seed {seed}: {(sql.Length > 300 ? sql[..300] + "..." : sql)}";
                var command = leader.Command(TestDatabase.Sql(sql));
                var entry = leader.NextEntry();
                switch (leader.Execute(command, entry: entry))
                {
                    case WriteOutcome.Succeeded done:
                        acceptedCount++;
                        replica.Writer.Begin(entry);
                        replica.Writer.Invoking(w => w.Replay(new(command, done.Effect), 0, collectRows: false)).Should().NotThrow(because);
                        replica.Writer.Commit();
                        break;
                    case WriteOutcome.Failed { Failure: var failure }:
                        output.WriteLine($"{because}\n    {failure.Detail[..Math.Min(200, failure.Detail.Length)]}");
                        failure.Detail.Should().NotContain("cannot record", because);
                        break;
                }
            }

            leader.Restart();
            replica.Restart();
            var digest = Digest(leader);
            digest.Damage.Should().BeNull($"seed {seed}");
            Digest(replica).Tables.Except(digest.Tables).Select(t => t.Name).Should().BeEmpty($"seed {seed}");
        }

        acceptedCount.Should().BeGreaterThan(seeds.Length * 15);
    }

    private static DatabaseDigest Digest(TestDatabase database)
    {
        using var content = PinnedDatabase.Open("main", database.Path, database.Writer.AppliedIndex);
        return content.Digest();
    }
}
