using DistDb.Node.Commands;
using DistDb.Node.Lanes;
using DistDb.Node.Transport;

namespace DistDb.Tests.Unit.Lanes;

/// <summary>Writes that overtake their predecessor on the way to the leader.</summary>
public sealed class EarlyWritesTests
{
    private readonly EarlyWrites _early = new(TimeProvider.System);

    [Fact]
    public void Writes_are_released_in_order_until_one_is_still_early()
    {
        foreach (var sequence in (int[])[5, 3, 2, 3, 6])
        {
            _early.Add(Write(sequence));
        }

        Release(upTo: 3).Should().Equal(2, 3);
        Release(upTo: 9).Should().Equal(5, 6);
        _early.Contains(1).Should().BeFalse();
    }

    [Fact]
    public void Writes_are_dropped_at_their_deadline()
    {
        _early.Add(Write(2) with { RemainingMs = 0 });
        Release(upTo: 0).Should().BeEmpty();
        _early.Contains(1).Should().BeFalse();
    }

    [Fact]
    public void Writes_of_an_earlier_process_are_dropped()
    {
        _early.Add(Write(2));
        _early.Add(Write(3, incarnation: 2));
        Release(upTo: 9).Should().Equal(3);
    }

    private static ForwardedWrite Write(long sequence, ulong incarnation = 1) =>
        new(new(1), 1, int.MaxValue, 0, new WriteCommand { Id = new(1, incarnation, sequence) });

    private List<long> Release(long upTo)
    {
        List<long> released = [];
        _early.Release(1, "main", write =>
        {
            if (write.Command.Id.Sequence > upTo)
            {
                return false;
            }

            released.Add(write.Command.Id.Sequence);
            return true;
        });
        return released;
    }
}
