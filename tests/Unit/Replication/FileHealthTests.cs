using DistDb.Node.Replication.Integrity;
using DistDb.Tests.Support;

namespace DistDb.Tests.Unit.Replication;

/// <summary>The permissions for a file in each state and after each event.</summary>
public sealed class FileHealthTests
{
    private static readonly Dictionary<string, Func<FileHealth, FileHealth>> _events = new()
    {
        ["found equal"] = h => h.FoundEqual(),
        ["found different"] = h => h.FoundDifferent(),
        ["must be replaced"] = h => h.MustBeReplaced("The disk is bad.", DateTimeOffset.UnixEpoch),
        ["replaced"] = h => h.Replaced(),
    };

    /// <summary>The table in docs/architecture.md: state, event, next state.</summary>
    public static TheoryData<string, string, string> Transitions
    {
        get
        {
            var table = File.ReadLines(Repository.PathOf("docs/architecture.md"))
                .SkipWhile(line => !line.StartsWith("| state |", StringComparison.Ordinal))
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
        var next = _events[happened](In(Enum.Parse<ContentState>(state)));
        next.State.Should().Be(Enum.Parse<ContentState>(expected));
        next.Reason.Should().Be(next.State == ContentState.BeingReplaced ? "The disk is bad." : null);
    }

    [Fact]
    public void A_file_is_beyond_repair_after_three_bad_copies_in_a_row()
    {
        const string Repair = "must be replaced, replaced";
        After($"{Repair}, {Repair}, must be replaced").IsBeyondRepair.Should().BeFalse();
        After($"{Repair}, {Repair}, {Repair}").IsBeyondRepair.Should().BeFalse();
        After($"{Repair}, {Repair}, {Repair}, must be replaced").IsBeyondRepair.Should().BeTrue();
        After($"{Repair}, {Repair}, found equal, {Repair}, must be replaced").IsBeyondRepair.Should().BeFalse();
        After($"{Repair}, {Repair}, must be replaced").Replaced(isOfConfirmed: false).RepairCount.Should().Be(2);
        After("replaced, replaced, replaced, must be replaced").IsBeyondRepair.Should().BeFalse();

        static FileHealth After(string events) => events.Split(", ").Aggregate(new FileHealth(), (health, name) => _events[name](health));
    }

    [Fact]
    public void The_documented_state_table_is_complete() =>
        Transitions.Should().HaveCount(Enum.GetValues<ContentState>().Length * _events.Count);

    [Theory]
    [InlineData(nameof(ContentState.Good), true, true, true)]
    [InlineData(nameof(ContentState.Outvoted), true, false, false)]
    [InlineData(nameof(ContentState.BeingReplaced), false, false, false)]
    public void The_state_determines_the_permissions(string state, bool canServe, bool isTrusted, bool isSound)
    {
        var health = In(Enum.Parse<ContentState>(state));
        (health.CanServe, health.IsTrusted, health.IsSound).Should().Be((canServe, isTrusted, isSound));
        (health.Disputed(true).CanServe, health.Disputed(true).IsTrusted).Should().Be((canServe, false));

        var diverged = health.Diverged(new(new(7), 1, "", DateTimeOffset.UnixEpoch, IsOfCommit: false, "main"));
        (diverged.CanServe, diverged.IsTrusted, diverged.IsSound).Should().Be((false, false, false));
        diverged.DivergenceEnded().Should().Be(health);
    }

    [Fact]
    public void The_first_reason_for_a_replacement_is_kept()
    {
        var health = In(ContentState.BeingReplaced).MustBeReplaced("Another.", DateTimeOffset.UtcNow);
        (health.Reason, health.Since).Should().Be(("The disk is bad.", DateTimeOffset.UnixEpoch));
    }

    private static FileHealth In(ContentState state) =>
        state switch
        {
            ContentState.Good => new FileHealth(),
            ContentState.Outvoted => new FileHealth().FoundDifferent(),
            _ => _events["must be replaced"](new FileHealth()),
        };
}
