using DistDb.Node.Engine;

namespace DistDb.Tests.Unit.Engine;

/// <summary>The memory of requests and transactions.</summary>
public sealed class MemoryBudgetTests
{
    [Fact]
    public void Small_request_works_while_the_budget_is_used_up()
    {
        var budget = new MemoryBudget(800, freeBytes: 10);
        using (var large = budget.Open())
        using (var small = budget.Open())
        {
            large.TryGrow(810).Should().BeTrue();
            small.TryGrow(10).Should().BeTrue();
            small.TryGrow(1).Should().BeFalse();
            large.Shrink(805);
            budget.Taken.Should().Be(0);
            small.TryResize(110).Should().BeTrue();
            budget.Taken.Should().Be(100);
        }

        budget.Taken.Should().Be(0);
    }

    [Fact]
    public void Reads_leave_memory_to_writes()
    {
        var budget = new MemoryBudget(800);
        using var read = budget.Open();
        using var write = budget.Open();
        read.TryGrowForRead(700).Should().BeTrue();
        read.TryGrowForRead(1).Should().BeFalse();
        write.TryGrow(100).Should().BeTrue();
    }

    [Fact]
    public void Single_value_cannot_exceed_the_share_of_a_token()
    {
        using var memory = new MemoryBudget(800).Open("token");
        memory.TryGrowForRead(401).Should().BeFalse();
        memory.TryGrow(401).Should().BeFalse();
        memory.TryGrow(400).Should().BeTrue();
    }
}
