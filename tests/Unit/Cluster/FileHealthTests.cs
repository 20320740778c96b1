using DistDb.Node.Cluster.Health;
using DistDb.Node.Database;
using DistDb.Node.Raft;
using DistDb.Tests.Support;

namespace DistDb.Tests.Unit.Cluster;

/// <summary>The permissions for a file in each state and after each event.</summary>
public sealed class FileHealthTests
{
    private static readonly FileMark _mark = new(Id: 1, Index: 7, IsOfRejection: false, "A write has differed.");

    private static readonly Dictionary<string, Func<FileHealth, FileHealth>> _events = new()
    {
        ["found equal"] = h => h.FoundEqual(),
        ["stopped"] = h => h.Stopped("The disk is bad.", DateTimeOffset.UnixEpoch),
        ["condemned"] = h => h.Condemned("The disk is bad.", DateTimeOffset.UnixEpoch),
        ["set aside"] = h => h.SetAside("quarantine"),
        ["found outdated"] = h => h.FoundOutdated("The disk is bad.", DateTimeOffset.UnixEpoch),
        ["installed"] = h => h.Installed(),
    };

    /// <summary>The events that lead to each state.</summary>
    private static readonly Dictionary<string, string> _ways = new()
    {
        ["Good"] = "found equal",
        ["Stopped"] = "stopped",
        ["Condemned"] = "condemned",
        ["Missing"] = "condemned, set aside",
        ["Outdated"] = "found outdated",
    };

    /// <summary>The table in docs/architecture.md: state, event, next state.</summary>
    public static TheoryData<string, string, string> Transitions
    {
        get
        {
            var table = File.ReadLines(Repository.PathOf("docs/architecture.md"))
                .SkipWhile(line => !line.StartsWith("| file |", StringComparison.Ordinal))
                .TakeWhile(line => line.StartsWith('|'))
                .Select(line => line.Split('|')[1..^1].Select(cell => cell.Trim().Trim('`')).ToArray())
                .ToList();
            var data = new TheoryData<string, string, string>();
            foreach (var row in table.Skip(2))
            {
                for (var column = 1; column <= _events.Count; column++)
                {
                    data.Add(row[0], table[0][column], row[column]);
                }
            }

            return data;
        }
    }

    [Theory]
    [MemberData(nameof(Transitions))]
    public void Each_event_leads_to_the_documented_state(string state, string happened, string expected)
    {
        var apply = () => _events[happened](After(_ways[state]));
        if (expected == "-")
        {
            apply.Should().Throw<InvariantViolationException>();
            return;
        }

        var next = apply();
        next.State.ToString().Should().Be(expected);
        next.Reason.Should().Be(next.State == ContentState.Good ? null : "The disk is bad.");
    }

    [Fact]
    public void A_file_is_beyond_repair_after_three_bad_copies_in_a_row()
    {
        const string Repair = "condemned, set aside, installed";
        After($"{Repair}, {Repair}, condemned").IsBeyondRepair.Should().BeFalse();
        After($"{Repair}, {Repair}, {Repair}").IsBeyondRepair.Should().BeFalse();
        After($"{Repair}, {Repair}, {Repair}, condemned").IsBeyondRepair.Should().BeTrue();
        After($"{Repair}, {Repair}, found equal, {Repair}, condemned").IsBeyondRepair.Should().BeFalse();
        After($"{Repair}, {Repair}, condemned, set aside").Installed(isOfConfirmed: false).RepairCount.Should().Be(2);
        const string CatchUp = "found outdated, installed";
        After($"{CatchUp}, {CatchUp}, {CatchUp}, condemned").IsBeyondRepair.Should().BeFalse();

        // A tenant can cause any number of marks.
        After($"{Repair}, {Repair}, {Repair}").Marked(_mark, default).Condemned("", default).IsBeyondRepair.Should().BeFalse();
    }

    [Fact]
    public void The_documented_state_table_is_complete()
    {
        _ways.Keys.Should().Contain(Enum.GetNames<ContentState>());
        Transitions.Should().HaveCount(_ways.Count * _events.Count);
    }

    [Theory]
    [InlineData(nameof(ContentState.Good), true)]
    [InlineData(nameof(ContentState.Stopped), false)]
    [InlineData(nameof(ContentState.Condemned), false)]
    [InlineData(nameof(ContentState.Missing), false)]
    [InlineData(nameof(ContentState.Outdated), false)]
    public void The_state_determines_the_permissions_and_a_mark_leaves_only_local_reads(string state, bool isUsable)
    {
        var health = After(_ways[state]);
        (health.CanRead, health.CanServe, health.IsSound).Should().Be((isUsable, isUsable, isUsable));

        var marked = health.Marked(_mark, DateTimeOffset.UnixEpoch);
        (marked.CanRead, marked.CanServe, marked.IsSound, marked.Trouble).Should().Be((isUsable, false, false, health.Trouble));
        marked.Marked(null, DateTimeOffset.UnixEpoch).Should().Be(health);
    }

    [Fact]
    public void A_copy_keeps_its_mark() => After("found outdated").Marked(_mark, default).Installed().Mark.Should().Be(_mark);

    [Fact]
    public void The_first_reason_for_a_replacement_is_kept()
    {
        var health = After("condemned").Condemned("Another.", DateTimeOffset.UtcNow);
        (health.Reason, health.Since).Should().Be(("The disk is bad.", DateTimeOffset.UnixEpoch));
    }

    private static FileHealth After(string events) =>
        events.Split(", ").Aggregate(new FileHealth(), (health, name) => _events[name](health));
}
