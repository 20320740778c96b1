using DistDb.Node.Commands;
using DistDb.Node.Lanes;

namespace DistDb.Tests.Unit.Lanes;

public sealed class DuplicateFilterTests
{
    private static readonly Failure _verdict = new(FailureCode.Constraint, "no");

    private readonly DuplicateFilter _duplicates = new();

    [Fact]
    public void Only_the_first_copy_of_a_write_is_new()
    {
        Arrive(1).Should().Be(DuplicateFilter.Arrival.New);
        Arrive(1).Should().Be(DuplicateFilter.Arrival.Known);
        Arrive(3).Should().Be(DuplicateFilter.Arrival.New);
        Arrive(2).Should().Be(DuplicateFilter.Arrival.New);
        Arrive(2).Should().Be(DuplicateFilter.Arrival.Known);
    }

    [Fact]
    public void Writes_are_tracked_separately_for_each_node_and_process()
    {
        _duplicates.Arrive(new(1, 7, 1), 1, out _).Should().Be(DuplicateFilter.Arrival.New);
        _duplicates.Arrive(new(1, 8, 1), 1, out _).Should().Be(DuplicateFilter.Arrival.New);
        _duplicates.Arrive(new(2, 7, 1), 1, out _).Should().Be(DuplicateFilter.Arrival.New);
        _duplicates.Arrive(new(1, 7, 1), 1, out _).Should().Be(DuplicateFilter.Arrival.Known);
    }

    [Fact]
    public void Rejections_are_repeated_until_the_origin_needs_no_response()
    {
        Arrive(1);
        _duplicates.Refuse(Id(1), _verdict);
        _duplicates.Arrive(Id(1), 1, out var verdict).Should().Be(DuplicateFilter.Arrival.Refused);
        verdict.Should().Be(_verdict);
        Arrive(2, oldest: 2).Should().Be(DuplicateFilter.Arrival.New);
        Arrive(1).Should().Be(DuplicateFilter.Arrival.Known);
    }

    [Fact]
    public void Writes_abandoned_by_their_origin_are_never_accepted()
    {
        Arrive(10, oldest: 10);
        Arrive(9).Should().Be(DuplicateFilter.Arrival.Known, "the window began behind it");
        Arrive(20, oldest: 15);
        Arrive(12, oldest: 12).Should().Be(DuplicateFilter.Arrival.Known);
        _duplicates.Refuse(Id(12), _verdict);
        Arrive(12, oldest: 12).Should().Be(DuplicateFilter.Arrival.Known);
        Arrive(15, oldest: 12).Should().Be(DuplicateFilter.Arrival.New);
    }

    [Fact]
    public void Removed_writes_are_accepted_again()
    {
        Arrive(1);
        _duplicates.Forget(Id(1));
        Arrive(1).Should().Be(DuplicateFilter.Arrival.New);
    }

    [Fact]
    public void Reordered_and_duplicate_writes_are_accepted_once()
    {
        var random = new Random(5);
        var copies = Enumerable.Range(1, 500).SelectMany(i => Enumerable.Repeat(i, 1 + random.Next(3))).ToArray();
        random.Shuffle(copies);
        var taken = copies.Where(i => Arrive(i) == DuplicateFilter.Arrival.New).ToArray();
        taken.Should().OnlyHaveUniqueItems().And.HaveCount(500);
    }

    private static WriteId Id(long sequence) => new(1, 7, sequence);

    private DuplicateFilter.Arrival Arrive(long sequence, long oldest = 1) => _duplicates.Arrive(Id(sequence), oldest, out _);
}
