using DistDb.Node.Database.Writes;
using DistDb.Node.Engine;
using DistDb.Tests.Support;
using DistDb.Tests.Support.Sql;

namespace DistDb.Tests.Integration.Database;

/// <summary>Replaying the leader's log always produces the same content, regardless of time, time zone and interruptions.</summary>
public sealed class ReplicaEqualityTests(ITestOutputHelper output)
{
    private const int Writes = 4000;

    /// <summary>Low enough that old changes are deleted.</summary>
    private const long ChangesBytesMax = 256 << 10;

    public static TheoryData<int> Seeds => [.. TestSize.Of<int[]>(small: [1], large: [1, 20240229, TestSize.Seed + 2])];

    [Theory]
    [MemberData(nameof(Seeds))]
    public async Task Replicas_have_the_same_content_as_the_leader(int seed)
    {
        using var leader = new TestDatabase();
        var folder = Path.GetDirectoryName(leader.Path)!;
        var log = Path.Combine(folder, "log");
        var counts = Lead(leader.Writer, seed, log);
        output.WriteLine($"seed {seed}: {counts}");
        counts.Failed.Should().BeGreaterThan(Writes / 40);
        counts.Lost.Should().BeGreaterThan(5);
        counts.Duplicate.Should().BeGreaterThan(5);
        counts.Succeeded.Should().BeGreaterThan(Writes / 2);

        // One replica runs without interruption. The other one is killed once and then restarted repeatedly, in other time zones.
        var steady = Path.Combine(folder, "steady.db");
        var restless = Path.Combine(folder, "restless.db");
        await ReplayProcess.RunAndKillAsync(log, restless, "Pacific/Apia", leader.Writer.AppliedIndex / 2);
        await Task.WhenAll(
            ReplayProcess.RunAsync(log, steady, "America/New_York"),
            ReplayProcess.RunAsync(log, restless, "Asia/Kathmandu", "--group", "3")
        );

        var expected = ContentHash.Of(leader.Path);
        ContentHash.Of(steady).Should().Be(expected);
        ContentHash.Of(restless).Should().Be(expected);
        var changes = ContentHash.OfChanges(leader.Path);
        ContentHash.OfChanges(steady).Should().Be(changes);
        ContentHash.OfChanges(restless).Should().Be(changes);

        // Check that the hash detects a single changed row.
        using (var replica = DatabaseWriter.Open(steady, new()))
        {
            replica.Begin(new(replica.AppliedIndex + 1, replica.AppliedTimeMs, 0));
            replica
                .Execute(
                    leader.Command(
                        TestDatabase.Sql("UPDATE audit SET dice = coalesce(dice, 0) + 1 WHERE id = (SELECT max(id) FROM audit)")
                    ),
                    0,
                    new(false),
                    Timeout.InfiniteTimeSpan
                )
                .Should()
                .BeOfType<WriteOutcome.Succeeded>();
            replica.Commit();
        }

        ContentHash.Of(steady).Should().NotBe(expected);
    }

    private static Counts Lead(DatabaseWriter writer, int seed, string log)
    {
        var random = new Random(seed);
        using var writes = new Workload(seed).Writes().Take(Writes).GetEnumerator();
        using var file = File.Create(log);
        var counts = new Counts();
        var timeMs = TestDatabase.StartMs;
        while (true)
        {
            timeMs += random.Next(1, 5_000_000);
            var context = new EntryContext(writer.AppliedIndex + 1, timeMs, (ulong)random.NextInt64(), ChangesBytesMax);
            LeaderEntry entry = new(writer, context);
            var size = random.Next(1, 40);
            for (var i = 0; i < size && writes.MoveNext(); i++)
            {
                switch (entry.Execute(writes.Current))
                {
                    case WriteOutcome.Succeeded:
                        counts.Succeeded++;
                        break;
                    case WriteOutcome.Duplicate:
                        counts.Duplicate++;
                        break;
                    case WriteOutcome.Failed:
                        counts.Failed++;
                        break;
                }
            }

            counts.Lost += entry.LostCount;
            if (entry.Writes.Count == 0)
            {
                writer.Rollback();
                if (counts.Total >= Writes)
                {
                    return counts;
                }

                continue;
            }

            writer.Commit();
            LogFile.Append(
                file,
                new(context.TimeMs, context.Seed, entry.Writes) { ChangesBytesMax = ChangesBytesMax, Protocol = context.Protocol }
            );
        }
    }

    private sealed record Counts
    {
        public int Succeeded { get; set; }

        public int Failed { get; set; }

        public int Duplicate { get; set; }

        public int Lost { get; set; }

        public int Total => Succeeded + Failed + Duplicate;
    }
}
