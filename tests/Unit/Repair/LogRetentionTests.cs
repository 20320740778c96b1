using DistDb.Node.Cluster;
using DistDb.Node.Raft;
using DistDb.Node.Repair;
using DistDb.Node.Transport;

namespace DistDb.Tests.Unit.Repair;

/// <summary>How much of the log is kept (docs/design/integrity.md).</summary>
public sealed class LogRetentionTests
{
    [Theory]
    [InlineData("90 80 20", 80)] // an absent voter does not hold the log
    [InlineData("90 80 ?", 80)]
    [InlineData("90 ? ?", 0)] // after a start
    [InlineData("90 80* 20", 20)] // only the absent voter could replace the first
    [InlineData("90 80* ?", 0)]
    [InlineData("90 80 20*", 80)]
    [InlineData("90* 80* 70*", 70)] // a database that no node has does not hold the log
    [InlineData("90 80 70 60* 20", 70)]
    [InlineData("90*", 90)]
    public void Entries_are_kept_until_a_majority_with_all_databases_has_them_or_every_voter(string voters, long dispensable)
    {
        // Each voter's last entry, with a star if it lacks a database.
        static Holdings? Parse(string voter) =>
            long.TryParse(voter.TrimEnd('*'), out var last) ? new(new(last), new(last), voter.Count('*')) : null;

        MemberHoldings.FindDispensable([.. voters.Split(' ').Select(Parse)]).Should().Be(new LogIndex(dispensable));
    }

    [Theory]
    [InlineData(1, 100_000, 16)]
    [InlineData(2000, 100_000, 200)]
    [InlineData(2000, 800, 100)]
    [InlineData(2000, -5, 16)]
    [InlineData(500_000, 100_000, 1024)]
    public void The_tail_is_a_tenth_of_the_data_if_the_disk_has_room(long dataMiB, long roomMiB, long tailMiB) =>
        new LogOptions().TailBytesFor(dataMiB << 20, roomMiB << 20, scale: bytes => bytes).Should().Be(tailMiB << 20);
}
